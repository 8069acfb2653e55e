import type { Environment } from '../../../../index.ts';
import { codeOf } from '../../../../kit/errors.ts';
import { CollectionError } from '../../model/errors.ts';
import type { PartitionStore } from '../../support/store.ts';
import { remoteOf } from '../remote.ts';
import { commitBatch, type Batch } from './batch.ts';
import type { ActionWork, Catalog } from './catalog.ts';
import { guarded, orphanError } from './dependencies.ts';
import type { Disk } from './disk.ts';
import { OutboxError } from './errors.ts';
import { failureOf } from './failures.ts';
import type { Mirror } from './mirror.ts';
import { Receipts, receiptsName, WRITER_COUNT_MAX } from './receipts.ts';
import { idOf, type Meta, type SavedAction } from './records.ts';

/** A transaction that takes longer conflicts too often, so the next one runs fewer actions. */
const SLOW_MS = 3_000;
const FIRST_COUNT = 8;

const CANCELLED = failureOf(new OutboxError('cancelled', 'the action was cancelled'));

/** One synchronisation: what the disk said at its start, and a signal that fires when this tab loses the lock. */
export interface Round {
  readonly meta: Meta & { readonly lineage: string };
  readonly signal: AbortSignal;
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
    const { environment, mirror } = this.#ports;
    const batch = this.#batchOf(pending, round.meta);
    if (!batch.actions[0]) return [];
    const startMs = environment.now();
    const count = await this.#decide(batch, round).catch((error: unknown) => {
      if (codeOf(error) === 'timeout' || codeOf(error) === 'conflict') this.#adapt(false);
      throw error;
    });
    this.#adapt(count === batch.actions.length && environment.now() - startMs < SLOW_MS);
    // Another user has probably changed these rows. Views must not fall back to older ones until an observer reports it.
    if (count === 0) mirror.suspectRowsOf(batch.actions[0]);
    return batch.actions.slice(0, count);
  }

  async receipts({ browser }: Meta, signal: AbortSignal): Promise<Receipts> {
    const { store, mirror } = this.#ports;
    const page = await (remoteOf(store)?.receipts(mirror.actions[0] ? browser : null, signal) ??
      store.partition(receiptsName(browser)).range({ limit: 1_000, signal }));
    return new Receipts(page);
  }

  /** Only this browser knows which actions were cancelled, or have lost their row. */
  #batchOf(pending: readonly SavedAction[], meta: Round['meta']): Batch<SavedAction> {
    const { browser, lineage, doubted, cancelled } = meta;
    const actions: SavedAction[] = [];
    for (const action of pending.slice(0, this.#countMax)) {
      if (!this.canSend(action, meta)) break;
      const orphaned = orphanError(action, this.#ports.mirror.isRejected);
      const failure = cancelled.includes(idOf(action))
        ? CANCELLED
        : orphaned && failureOf(orphaned);
      if (failure && !actions[0]) return { browser, lineage, doubted, actions: [action], failure };
      if (failure) break;
      actions.push(action);
    }
    return { browser, lineage, doubted, actions, failure: null };
  }

  /** Returns how many actions this call has committed. */
  async #decide(batch: Batch<SavedAction>, { meta, signal }: Round): Promise<number> {
    const { store, catalog, mirror, disk } = this.#ports;
    const end = (actions: readonly SavedAction[]): Promise<void> =>
      disk.markTried(meta, actions, batch.failure !== null);
    const remote = remoteOf(store);
    if (remote) return remote.send(batch, signal, end);
    const works = new Map(batch.actions.map(action => [action, catalog.workOf(action)]));
    const { results } = await commitBatch(batch, {
      ...{ store, signal, end, failureOf },
      receipts: receiptsName(batch.browser),
      begin: async () => {},
      admits: () => {
        checkLineage(store, batch.lineage);
        return true;
      },
      run: async (tx, action) =>
        await guarded(action, works.get(action) as ActionWork, mirror.isRejected)(tx),
    });
    return results.length;
  }

  #adapt(isFast: boolean): void {
    this.#countMax = isFast
      ? Math.min(this.#countMax * 2, WRITER_COUNT_MAX)
      : Math.ceil(this.#countMax / 2);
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
