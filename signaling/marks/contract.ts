import type { MarkStore } from '../../src/runtime/rendezvous/mark-store.ts';

/** A `MarkStore` as the server runs it. */
export interface Marks extends MarkStore {
  /** For the operator: `the database`, or the path of a file. Null if they are only in memory. */
  readonly place: string | null;
  readonly count: number;
  /** The memory that they take in this process. */
  readonly bytes: number;
  /** Why they cannot be written; null if they can. */
  fault(): Promise<string | null>;
  /** Resolves when the writes under way have ended. */
  close(): Promise<void>;
}
