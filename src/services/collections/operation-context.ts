import type { Layout } from './layout.ts';
import type { RowValidator } from './schema/row-validator.ts';
import type { StoreCallOptions, StoreTransaction } from './store.ts';

/** What changes of rows need of their collection. */
export interface OperationContext {
  /** The name of the collection, for messages. */
  readonly name: string;
  readonly layout: Layout;
  readonly validator: RowValidator;
  /** The field that is the key of the rows. */
  readonly key: string;
  /** Resolves when the collection is there. */
  open(): Promise<void>;
  /** Resolves when the rows of merged networks have been taken over. */
  awaitMerges(options?: StoreCallOptions): Promise<unknown>;
  /** The same inside a transaction. It also waits for `reading`, the transaction's first reads of this collection. */
  guard(tx: StoreTransaction, reading: Promise<unknown>, options?: StoreCallOptions): Promise<void>;
  /** Hears of what is about to be written. */
  onWrite(key: string): void;
}
