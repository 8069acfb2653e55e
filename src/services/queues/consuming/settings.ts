import type { Semaphore } from '../../../kit/semaphore.ts';
import type { SharedTime } from '../../../kit/time/index.ts';
import type { Priority, Tabring } from '../../../index.ts';
import type { Definition } from '../definition.ts';
import type { Sender } from '../sending/sender.ts';
import type { Message } from '../types.ts';

/** What the lanes of one consumer share. */
export interface Settings {
  readonly ring: Tabring;
  readonly time: SharedTime;
  readonly sender: Sender;
  readonly definition: Definition;
  readonly attempts: number;
  readonly retryDelayMs: number;
  /** Null if a handler may take any time. */
  readonly timeoutMs: number | null;
  readonly priority: Priority;
  /** Handlers that run at once; null for handlers that run in transactions. */
  readonly concurrency: number | null;
  /** Lets one lane at a time run a message that may kill the tab, so that the right one is blamed. */
  readonly trials: Semaphore;
  /** Other lineages that are known to be wholly merged. */
  readonly merged: Set<string>;
  /** Never throws. Null if the application does not handle failures. */
  readonly onFailure: ((error: unknown, message: Message) => void) | null;
  /** Never throws. */
  onError(error: unknown): void;
}
