import type { Transaction } from '../../../../index.ts';
import { asService } from '../../../../kit/transactions.ts';
import type { PartitionStore, StorePage } from '../../support/store.ts';
import { isDiskError, isTransient } from './failures.ts';
import { Receipts, type Counted } from './receipts.ts';
import type { Failure, Meta } from './records.ts';
import { checkedAtEnd } from '../../support/last-checks.ts';

/** Actions run one after the other, each with reads of its own. */
const TIMEOUT_MS = 30_000;

/** The first actions of an outbox. With `failure`, the first one is to be rejected without running. */
export interface Batch<Item> extends Pick<Meta, 'browser' | 'doubted'> {
  readonly lineage: string;
  readonly actions: readonly Item[];
  readonly failure: Failure | null;
}

/** What differs between a peer's own outbox and a gateway. `Caller` is what an attempt has read about the writer. */
export interface BatchPorts<Item, Caller, Result> {
  readonly store: PartitionStore;
  readonly signal: AbortSignal;
  /** The partition with the receipts. */
  readonly receipts: string;
  /** Begins an attempt that may run these actions, while the receipts are read. */
  begin(tx: Transaction, actions: readonly Item[]): Promise<Caller>;
  /** Called if there is something to decide. With false, nothing is written. */
  admits(caller: Caller): boolean;
  run(tx: Transaction, action: Item, caller: Caller): Promise<Result>;
  /** The last step of an attempt that decides these actions. */
  end?(actions: readonly Item[]): Promise<void>;
  /** The form in which an action's error is stored. */
  failureOf(error: unknown): Failure;
}

export interface BatchOutcome<Caller, Result> {
  readonly caller: Caller;
  readonly isDenied: boolean;
  readonly receipts: StorePage['entries'];
  /** One for each action that this call has committed. */
  readonly results: readonly Result[];
}

/**
 * Commits the first actions of a batch that have not run yet, or the rejection of the first one, together with the
 * receipt. Rejects only if nothing was decided, or the outcome is unknown.
 */
export async function commitBatch<Item extends Counted, Caller, Result>(
  { lineage, doubted, ...batch }: Batch<Item>,
  ports: BatchPorts<Item, Caller, Result>,
): Promise<BatchOutcome<Caller, Result>> {
  let { actions, failure } = batch;
  /** The actions that have returned in the last attempt; null if it has run none. */
  let doneCount = null as number | null;
  const attempt = async (tx: Transaction): Promise<BatchOutcome<Caller, Result>> => {
    doneCount = null;
    const partition = tx.partition(ports.receipts);
    const [caller, page] = await Promise.all([
      ports.begin(tx, failure ? [] : actions),
      partition.range({ limit: 1_000 }),
    ]);
    const receipts = new Receipts(page);
    const end = actions.findIndex(action => receipts.verdictOf(action, doubted) !== 'open');
    const open = actions.slice(0, end < 0 ? undefined : end).slice(0, failure ? 1 : undefined);
    const isDenied = open.length > 0 && !ports.admits(caller);
    const results: Result[] = [];
    if (isDenied || open.length === 0) return { caller, isDenied, results, receipts: page.entries };
    const receipt = receipts.after(lineage, open, failure);
    partition.put(lineage, receipt); // First, so that it has room in the transaction.
    for (const action of failure ? [] : open) {
      doneCount = results.length;
      doneCount = results.push(await checkedAtEnd(tx, () => ports.run(tx, action, caller)));
    }
    await ports.end?.(open);
    const others = page.entries.filter(([key]) => key !== lineage);
    return { caller, isDenied, results, receipts: [...others, [lineage, receipt]] };
  };
  const options = { signal: ports.signal, timeoutMs: TIMEOUT_MS };
  for (;;) {
    try {
      return await asService(ports.store).transaction(tx => attempt(tx as Transaction), options);
    } catch (error) {
      if (isTransient(error) || isDiskError(error) || doneCount === null) throw error;
      // Only an action that fails alone is rejected: the others may have filled the transaction.
      if (actions.length === 1) failure = ports.failureOf(error);
      else actions = actions.slice(0, doneCount < actions.length ? Math.max(doneCount, 1) : 1);
    }
  }
}
