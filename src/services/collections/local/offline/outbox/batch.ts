import type { Transaction, Value } from '../../../../../index.ts';
import { isVaultFull } from '../../../../../kit/errors.ts';
import { asService, WHOLE_ATTEMPT_COUNT } from '../../../../../kit/transactions.ts';
import { sizeOf } from '../../../model/values/value-size.ts';
import { environmentOf } from '../../../support/environment.ts';
import type { PartitionStore, StorePage } from '../../../support/store.ts';
import { isDiskError, isTransient } from '../disk/failures.ts';
import { Receipts, type Counted } from './receipts.ts';
import { reviserOf } from './revisers.ts';
import { idOf, type Failure, type Meta, type SavedAction } from '../disk/records.ts';
import { BATCH_RESULT_BYTES, type Result as Returned } from '../disk/results.ts';
import { checkedAtEnd } from '../../../support/last-checks.ts';
import type { StoredRow } from '../../../model/index-entry.ts';
import { logEdits } from '../../../support/edit-log.ts';
import { checkNow } from '../../../support/unchecked-changes.ts';
import { checkSeen, type CommitState } from './unseen-changes.ts';

/** Actions run one after the other, each with reads of its own. */
const TIMEOUT_MS = 30_000;
/** A transaction that takes longer conflicts too often, so it begins no further action. */
export const SLOW_MS = 3_000;

/** More than a receipt grows by with a new writer. `sizeOf` is not exact, so a quarter of it stays unused. */
const PADDING_BYTES = 512;

/** Where the receipts of an outbox are. */
export interface ReceiptsPlace {
  /** Their partition. */
  readonly name: string;
  /** What stands for them while the partition is empty. */
  recall?(tx: Transaction): Promise<StorePage['entries']>;
  /** Called before the first one is written. */
  enroll?(tx: Transaction): Promise<void>;
}

/** The first actions of an outbox. With `failure`, the first one is to be rejected without running. */
export interface Batch<Item> extends Pick<Meta, 'browser' | 'doubted'> {
  readonly lineage: string;
  /** See `Meta`. Without it, the receipt keeps no results. */
  readonly settled?: number;
  /** The authors of all pending edits knew the outcomes up to this position. Without it, the receipt keeps no `OwnValues`. */
  readonly seenUpTo?: number;
  readonly actions: readonly Item[];
  readonly failure: Failure | null;
}

/** What differs between a peer's own outbox and a gateway. `Caller` is what an attempt has read about the writer. */
export interface BatchPorts<Item, Caller, Result> {
  readonly store: PartitionStore;
  readonly signal: AbortSignal;
  readonly receipts: ReceiptsPlace;
  /** Begins an attempt that may run these actions, while the receipts are read. */
  begin(tx: Transaction, actions: readonly Item[]): Promise<Caller>;
  /** Called if there is something to decide. With false, nothing is written. */
  admits(caller: Caller): boolean;
  /** `keep` takes the packed result of a named action. */
  run(
    tx: Transaction,
    action: Item,
    caller: Caller,
    keep: (result: Value) => void,
  ): Promise<Result>;
  /** Whether the writer may read a row of this collection. Default: it may. */
  isVisible?(caller: Caller, collection: string, row: StoredRow): boolean;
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
 * receipt. It commits fewer actions if they are slow or keep conflicting.
 * Rejects only if nothing was decided, or the outcome is unknown.
 */
export async function commitBatch<
  Item extends Counted &
    Partial<Pick<SavedAction, 'kind' | 'group' | 'name' | 'args' | 'expected'>>,
  Caller,
  Result,
>(
  { lineage, doubted, settled, seenUpTo, ...batch }: Batch<Item>,
  ports: BatchPorts<Item, Caller, Result>,
): Promise<BatchOutcome<Caller, Result>> {
  let { actions, failure } = batch;
  /** The actions that have returned in the last attempt; null if it has run none. */
  let doneCount = null as number | null;
  let attemptCount = 0;
  let vault: 'has room' | 'full' | 'padding' | 'padded' = 'has room';
  /** By how much the last attempt would have grown the receipt. */
  let growthBytes = 0;
  /** Whether the attempt needs no room: it stores a rejection, or a row that leads to a deletion. */
  const passes = (): boolean =>
    failure !== null || actions.every(one => reviserOf(ports.store, one)?.makesRoom(one.args));
  const clock = environmentOf(ports.store);
  const beganMs = clock.wallMs();
  const attempt = async (tx: Transaction): Promise<BatchOutcome<Caller, Result>> => {
    doneCount = null;
    if (++attemptCount > WHOLE_ATTEMPT_COUNT) {
      actions = actions.slice(0, Math.ceil(actions.length / 2));
    }
    const partition = tx.partition(ports.receipts.name);
    const [caller, page] = await Promise.all([
      ports.begin(tx, failure ? [] : actions),
      partition.range({ limit: 1_000 }),
    ]);
    const isFirst = page.entries.length === 0;
    const entries = (isFirst && (await ports.receipts.recall?.(tx))) || page.entries;
    const receipts = new Receipts({ entries, next: null });
    const end = actions.findIndex(action => receipts.verdictOf(action, doubted) !== 'open');
    const open = actions.slice(0, end < 0 ? undefined : end).slice(0, failure ? 1 : undefined);
    const isDenied = open.length > 0 && !ports.admits(caller);
    const results: Result[] = [];
    if (isDenied || open.length === 0) return { caller, isDenied, results, receipts: entries };
    // First, so that the receipt has room in the transaction.
    if (isFirst) await ports.receipts.enroll?.(tx);
    const isPadding = vault === 'padding';
    const own = receipts.ownValues(lineage, seenUpTo ?? Infinity);
    const first = isPadding
      ? receipts.after(lineage, [], null, { settled, own: own.entries })
      : receipts.after(lineage, open, failure, { own: own.entries });
    // In a full vault a receipt may not grow. With padding it need not, so an action that adds no data commits.
    if (isPadding || (vault !== 'has room' && passes())) {
      const padding = new Uint8Array(Math.max(0, growthBytes) + PADDING_BYTES);
      partition.put(lineage, { ...first, padding });
      partition.delete('-'); // Only a transaction that deletes a key may grow. No lineage has this id.
    } else partition.put(lineage, first);
    if (isPadding) return { caller, isDenied, results, receipts: entries };
    const endMs = clock.now() + SLOW_MS;
    const returned: Returned[] = [];
    const isVisible: CommitState['isVisible'] = ({ context }, row) =>
      ports.isVisible?.(caller, context.name, row) ?? true;
    for (const action of failure ? [] : open) {
      const keep = (value: Value): void =>
        void returned.push({ id: idOf(action), position: action.position, value });
      doneCount = results.length;
      const log = logEdits(tx);
      const result = await checkedAtEnd(tx, () => ports.run(tx, action, caller, keep));
      if (action.expected) {
        const state = { own: own.before(action.position), beganMs, isVisible };
        await checkSeen(action.expected, log, state);
      }
      await checkNow(tx);
      if (seenUpTo !== undefined) own.add(action, log.written);
      doneCount = results.push(result);
      if (clock.now() > endMs || sizeOf(returned) > BATCH_RESULT_BYTES) break;
    }
    const decided = failure ? open : open.slice(0, results.length);
    const receipt = receipts.after(lineage, decided, failure, {
      results: returned,
      settled,
      own: own.entries,
    });
    const differs = decided.length < open.length || receipt.results !== undefined || own.hasNews;
    if (differs) partition.put(lineage, receipt);
    growthBytes = sizeOf(receipt) - sizeOf(entries.find(([key]) => key === lineage)?.[1] ?? null);
    await ports.end?.(decided);
    const others = entries.filter(([key]) => key !== lineage);
    return { caller, isDenied, results, receipts: [...others, [lineage, receipt]] };
  };
  const options = { signal: ports.signal, timeoutMs: TIMEOUT_MS };
  for (;;) {
    attemptCount = 0;
    try {
      const outcome = await asService(ports.store).transaction(
        tx => attempt(tx as Transaction),
        options,
      );
      if (vault !== 'padding') return outcome;
      vault = 'padded';
    } catch (error) {
      // If the action waited for room, so would the deletions behind it.
      if (isVaultFull(error) && vault !== 'padding' && (vault === 'has room' || !passes())) {
        const lacksPadding: boolean =
          !passes() && vault !== 'padded' && growthBytes > -PADDING_BYTES / 4;
        if (!lacksPadding && actions.length === 1 && !passes()) failure = ports.failureOf(error);
        vault = lacksPadding ? 'padding' : 'full';
        actions = actions.slice(0, 1);
        continue;
      }
      if (isTransient(error) || isDiskError(error) || doneCount === null) throw error;
      // Only an action that fails alone is rejected: the others may have filled the transaction.
      if (actions.length === 1) failure = ports.failureOf(error);
      else actions = actions.slice(0, doneCount < actions.length ? Math.max(doneCount, 1) : 1);
    }
  }
}
