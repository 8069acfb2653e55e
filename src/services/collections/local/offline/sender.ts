import type { Environment, Transaction } from '../../../../index.ts';
import { codeOf } from '../../../../kit/errors.ts';
import { asService } from '../../../../kit/transactions.ts';
import { CollectionError } from '../../model/errors.ts';
import { remotes, type Remote } from '../contract.ts';
import type { PartitionStore } from '../../support/store.ts';
import type { ActionWork, Catalog } from './catalog.ts';
import { guarded, orphanError } from './dependencies.ts';
import type { Disk } from './disk.ts';
import { OutboxError } from './errors.ts';
import { failureOf, isTransient } from './failures.ts';
import type { Mirror } from './mirror.ts';
import { Receipts, receiptsName, WRITER_COUNT_MAX } from './receipts.ts';
import { idOf, type Failure, type Meta, type SavedAction } from './records.ts';

/** Actions run one after the other, each with reads of its own. */
const TIMEOUT_MS = 30_000;
/** A transaction that takes longer conflicts too often, so the next one runs fewer actions. */
const SLOW_MS = 3_000;
const FIRST_COUNT = 8;

const CANCELLED = failureOf(new OutboxError('cancelled', 'the action was cancelled'));

/** One synchronisation: what the disk said at its start, and a signal that fires when this tab loses the lock. */
export interface Round {
  readonly meta: Meta & { readonly lineage: string };
  readonly signal: AbortSignal;
}

interface Runnable {
  readonly action: SavedAction;
  readonly work: ActionWork;
}

export interface SenderPorts {
  readonly store: PartitionStore;
  readonly environment: Environment;
  readonly disk: Disk;
  readonly catalog: Catalog;
  readonly mirror: Mirror;
}

/** Commits the first actions of the outbox, or their rejection, together with the receipt. */
export class Sender {
  readonly #ports: SenderPorts;
  #countMax = FIRST_COUNT;

  constructor(ports: SenderPorts) {
    this.#ports = ports;
  }

  /** Whether this page can decide the action. */
  canSend(action: SavedAction, { cancelled }: Meta): boolean {
    return cancelled.includes(idOf(action)) || this.#ports.catalog.workOf(action) !== null;
  }

  /** Returns the actions that this call has committed. Rejects only with transient errors. */
  async send(pending: readonly SavedAction[], round: Round): Promise<readonly SavedAction[]> {
    const [first] = pending;
    const remote = remotes.get(this.#ports.store);
    if (remote) return first ? this.#forward(remote, first, pending, round) : [];
    if (first && round.meta.cancelled.includes(idOf(first))) {
      return this.#reject(first, CANCELLED, round);
    }
    let batch = this.#batchOf(pending, round.meta);
    while (batch[0]) {
      const startMs = this.#ports.environment.now();
      const progress = { count: 0 };
      try {
        const committed = await this.#commit(batch, round, progress);
        this.#adapt(this.#ports.environment.now() - startMs < SLOW_MS);
        return committed;
      } catch (error) {
        if (codeOf(error) === 'timeout' || codeOf(error) === 'conflict') this.#adapt(false);
        if (isTransient(error)) throw error;
        if (batch.length === 1) return this.#reject(batch[0].action, failureOf(error), round);
        // Only an action that fails alone is rejected: the others may have filled the transaction.
        batch = batch.slice(0, progress.count < batch.length ? Math.max(progress.count, 1) : 1);
      }
    }
    return [];
  }

  /** The other side runs the actions. Only this browser knows which ones were cancelled or have lost their row. */
  async #forward(
    remote: Remote,
    first: SavedAction,
    pending: readonly SavedAction[],
    { meta, signal }: Round,
  ): Promise<readonly SavedAction[]> {
    const { mirror, disk } = this.#ports;
    const orphaned = orphanError(first, mirror.isRejected);
    const failure = meta.cancelled.includes(idOf(first))
      ? CANCELLED
      : orphaned && failureOf(orphaned);
    const known = this.#batchOf(pending, meta).map(({ action }) => action);
    const end = known.findIndex(action => orphanError(action, mirror.isRejected));
    const actions = failure ? [first] : known.slice(0, end < 0 ? undefined : end);
    const last = actions.at(-1);
    if (!last) return [];
    await disk.markTried(meta, last.position);
    const { browser, lineage, doubted } = meta;
    const count = await remote.send({ browser, lineage, doubted, actions, failure }, signal);
    this.#adapt(count === actions.length);
    if (count === 0) mirror.suspectRowsOf(first);
    return actions.slice(0, count);
  }

  #batchOf(pending: readonly SavedAction[], { cancelled }: Meta): Runnable[] {
    const batch: Runnable[] = [];
    for (const action of pending.slice(0, this.#countMax)) {
      const work = this.#ports.catalog.workOf(action);
      if (!work || cancelled.includes(idOf(action))) break;
      batch.push({ action, work: guarded(action, work, this.#ports.mirror.isRejected) });
    }
    return batch;
  }

  #adapt(isFast: boolean): void {
    this.#countMax = isFast
      ? Math.min(this.#countMax * 2, WRITER_COUNT_MAX)
      : Math.ceil(this.#countMax / 2);
  }

  /** `progress` counts the actions that have returned in the last attempt. */
  #commit(
    batch: readonly Runnable[],
    round: Round,
    progress: { count: number },
  ): Promise<readonly SavedAction[]> {
    const actions = batch.map(({ action }) => action);
    return this.#decide(actions, null, round, async (tx, count) => {
      progress.count = 0;
      for (const { work } of batch.slice(0, count)) {
        await work(tx);
        progress.count += 1;
      }
    });
  }

  async #reject(
    action: SavedAction,
    failure: Failure,
    round: Round,
  ): Promise<readonly SavedAction[]> {
    await this.#decide([action], failure, round, async () => {});
    // Another user has probably changed these rows. Views must not fall back to older ones until an observer reports it.
    this.#ports.mirror.suspectRowsOf(action);
    return [];
  }

  /** Runs `work` for the actions from the first on that have not run yet, and returns these. */
  #decide(
    actions: readonly SavedAction[],
    failure: Failure | null,
    { meta, signal }: Round,
    work: (tx: Transaction, count: number) => Promise<void>,
  ): Promise<readonly SavedAction[]> {
    return asService(this.#ports.store).transaction(
      async tx => {
        const partition = tx.partition(receiptsName(meta.browser));
        const receipts = new Receipts(await partition.range({ limit: 1_000 }));
        checkLineage(this.#ports.store, meta.lineage);
        const end = actions.findIndex(
          action => receipts.verdictOf(action, meta.doubted) !== 'open',
        );
        const open = end < 0 ? actions : actions.slice(0, end);
        const last = open.at(-1);
        if (!last) return [];
        // First, so that the receipt has room in the transaction.
        partition.put(meta.lineage, receipts.after(meta.lineage, open, failure));
        await work(tx as Transaction, open.length);
        await this.#ports.disk.markTried(meta, last.position);
        return open;
      },
      { signal, timeoutMs: TIMEOUT_MS },
    );
  }
}

export function lineageOf(store: PartitionStore): string {
  return store.lineage?.id ?? 'only';
}

/** Called after a read, which has waited until the tab is on a ring. */
export function checkLineage(store: PartitionStore, lineage: string): void {
  if (lineageOf(store) !== lineage) {
    throw new CollectionError('aborted', 'the tab has moved to another lineage');
  }
}
