import {
  RowCopy,
  type LatestVersion,
  type RowSource,
  type SourcePorts,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import { AccessError } from '../errors.ts';
import type { Update } from '../protocol/frames.ts';
import type { Connection } from './connection.ts';
import { applyUpdate } from './entries.ts';

/** A first copy can have 32 MiB. A link that is silent ends sooner by itself. */
const SYNC_MS = 300_000;
const KEY_COUNT_MAX = 200;

/** The rows of an offline collection that the user may read. The gateway sends each change by itself. */
export class RemoteCopy extends RowCopy implements RowSource {
  /** A client's writes reach the copy before their answer does. */
  readonly hasOwnWrites = false;
  readonly #connection: Connection;
  readonly #subscription: ReturnType<Connection['subscribe']>;
  /** The rows as of the latest update. */
  readonly #latest = new Map<string, StoredRow>();
  readonly #touched = new Set<string>();
  /** The keys to read again; null for all. */
  #suspects: Set<string> | null = new Set();
  /** Whether this link has sent rows, or an error. */
  #isAnswered = false;
  #error: Error | null = null;

  constructor(connection: Connection, name: string, { onStale, onLatest }: SourcePorts) {
    super();
    this.#connection = connection;
    const settle = (error: Error | null): void => {
      this.#isAnswered = true;
      this.#error = error;
      onStale();
    };
    this.#subscription = connection.subscribe(
      { type: 'copy', collection: name },
      {
        onAnswer: answer => {
          const { head } = answer.value as Update;
          if (head) onLatest?.(head as LatestVersion);
          for (const key of applyUpdate(this.#latest, answer)) this.#touched.add(key);
          settle(null);
        },
        onError: error => settle(explained(error, name)),
        onLost: () => (this.#isAnswered = false),
      },
    );
  }

  get isComplete(): boolean {
    return this.#isAnswered && this.#touched.size === 0 && this.#suspects?.size === 0;
  }

  /** A client opens no collection. A reading tells whether it may have the rows. */
  open(): Promise<void> {
    return this.refresh();
  }

  suspect(keys?: readonly string[]): void {
    for (const key of keys ?? []) this.#suspects?.add(key);
    if (!keys || (this.#suspects?.size ?? 0) > KEY_COUNT_MAX) this.#suspects = null;
  }

  async refresh(): Promise<void> {
    await this.#connection.reach();
    if (!this.#isAnswered || this.#suspects?.size !== 0) await this.#sync();
    if (!this.#isAnswered) {
      throw new AccessError('busy', 'the gateway has no room for another offline copy');
    }
    if (this.#error) throw this.#error;
    this.apply(Array.from(this.#touched, key => [key, this.#latest.get(key)]));
    this.#touched.clear();
  }

  stop(): void {
    this.#subscription.stop();
  }

  /** If the link ends meanwhile, the next one begins with a fresh reading anyway. */
  async #sync(): Promise<void> {
    const keys = this.#isAnswered ? this.#suspects && [...this.#suspects] : [];
    this.#suspects = new Set();
    await this.#connection
      .callOnce({ type: 'sync', subscription: this.#subscription.id, keys }, { timeoutMs: SYNC_MS })
      .catch((error: unknown) => {
        this.#suspects = null;
        throw error;
      });
  }
}

function explained(error: Error, name: string): Error {
  if (!(error instanceof AccessError) || error.code !== 'denied') return error;
  return new AccessError(
    'denied',
    `an offline copy of ${name} needs a rule that lets this user read it, without list: false`,
  );
}
