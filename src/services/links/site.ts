import type { Environment, ForgetOptions, JoinOptions, Tabring } from '../../index.ts';

/** The edits of one group on this device that are not committed. */
export interface Counts {
  /** The number of offline edits that this device has not sent. After a refused `leave` or `forget`, also of files that only it has. */
  readonly unsent: number;
  /** The number of edits that were rejected, and not dismissed. */
  readonly rejected: number;
}

export interface Place {
  readonly network: string;
  readonly secret: string;
}

/** The calls that need the code of a ring. */
export interface Rings {
  join(options: JoinOptions): Promise<Tabring>;
  forget(options: ForgetOptions): Promise<void>;
  /** Counts the unsent edits, and the files and batches of text that only this browser has. */
  pending(place: Place): Promise<number>;
  secretOf(bits: Uint8Array): string;
  /** The `storagePrefix` that a ring with this secret has. */
  idOf(place: Place): Promise<string>;
}

/** What a list needs of its page. Tests supply simulated devices. */
export interface Site {
  readonly environment: Pick<Environment, 'wallMs' | 'after' | 'randomBytes' | 'reportError'>;
  /** Both calls throw if the storage is blocked or full. */
  readonly storage: Pick<Storage, 'getItem' | 'setItem'>;
  /** Calls back when another list of this browser may have written the key. Returns an unsubscribe function. */
  onStored(key: string, listener: () => void): () => void;
  /** Calls back when the page is shown again, or comes online. Returns an unsubscribe function. */
  onReturn(listener: () => void): () => void;
  /** Calls back with the counts of the ring's outbox, until the ring or `signal` ends. */
  watchCounts(ring: Tabring, signal: AbortSignal, listener: (counts: Counts) => void): void;
  /** Loads their code with the first call. */
  rings(): Promise<Rings>;
}
