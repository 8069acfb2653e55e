import * as v from 'valibot';
import { isSameValue } from '../../../../../kit/same-value.ts';
import { CollectionError } from '../../../model/errors.ts';
import type { Caller } from './contract.ts';
import type { Device, DiskTransaction } from './device.ts';
import {
  dropTable,
  pagesKey,
  readTable,
  superseded,
  tableNames,
  tableOf,
  writeTable,
  type LatestPort,
  type TableNews,
  type TableWrite,
} from './disk-tables.ts';
import { OutboxError } from './errors.ts';
import { putJoin, putReading, readJoins, type Joins, type Reading } from './joins.ts';
import {
  actionKey,
  listRejected,
  listResults,
  readActions,
  readRejected,
  rejectedKey,
  resultKey,
  type LastActions,
} from './lists.ts';
import {
  idOf,
  metaSchema,
  pagesSchema,
  parseRecord,
  rejectionSchema,
  type Action,
  type Meta,
  type PagesRecord,
  type Rejection,
  type Retry,
  type SavedAction,
  type SavedPage,
} from './records.ts';
import type { Result } from './results.ts';
import { withdrawalOf, type Revise } from './revision.ts';
import { hasLostRights } from './rights.ts';
import {
  NONE_WAITING,
  putWaiting,
  readWaiting,
  takeWaiting,
  waitingList,
  type Waiting,
} from './waiting.ts';

const DISMISSED_COUNT_MAX = 256;
/** A result waits for its tab, which may be frozen, while this many later actions are settled: a full outbox. */
const RESULT_AGE_MAX = 10_000;

const META = 'meta';
const RIGHTS = 'rights';

/** What a tab has read so far. */
export interface Known {
  readonly meta: Meta | null;
  readonly rejected: readonly Rejection[];
  readonly waiting: Waiting;
  /** The revision of each open table; -1 if it has not been read. */
  readonly revisions: ReadonlyMap<string, number>;
}

/** The difference between the disk at one moment and what a tab knows. */
export interface News extends LastActions {
  readonly meta: Meta;
  /** All rejections; the known array if they have not changed. */
  readonly rejected: readonly Rejection[];
  readonly waiting: Waiting;
  /** Of the newly settled actions that another tab has sent. */
  readonly results: readonly Result[];
  readonly tables: ReadonlyMap<string, TableNews>;
  readonly joins: Joins;
}

/** The result of one synchronisation with the ring. */
export interface Settlement {
  readonly lineage: string;
  readonly contactMs: number;
  /** The first actions of the outbox, which are committed or rejected. */
  readonly actions: readonly SavedAction[];
  readonly rejections: readonly Rejection[];
  readonly results: readonly Result[];
  readonly tables: ReadonlyMap<string, TableWrite>;
  /** All copies that were read, with their revisions after this write. */
  readonly reading: Reading;
}

/** The outbox and the local copies on disk. Each method is one transaction. */
export class Disk {
  readonly #device: Device;
  readonly #latest: LatestPort;

  constructor(device: Device, latest: LatestPort) {
    this.#device = device;
    this.#latest = latest;
  }

  /** Null if the database is empty. */
  read(known: Known): Promise<News | null> {
    return this.#device.transact('readonly', async tx => {
      const record = await tx.get(META);
      if (record === undefined) return null;
      const meta = parseRecord(metaSchema, record);
      // After the site's data was cleared, nothing that the tab knows is valid.
      const before = known.meta?.browser === meta.browser ? known.meta : null;
      const hasSettled = before && before.settled < meta.settled;
      const tables = new Map<string, TableNews>();
      // Each request that waits for another one costs a round trip to the browser's storage.
      const [actions, rejected, results, waiting, joins] = await Promise.all([
        readActions(tx, meta, before),
        readRejected(tx, meta, { ...known, meta: before }),
        hasSettled ? listResults(tx, before.settled + 1, meta.settled + 1) : [],
        readWaiting(tx, before ? known.waiting : NONE_WAITING),
        readJoins(tx),
        ...Array.from(known.revisions, async ([name, revision]) => {
          const news = await readTable(tx, name, before ? revision : -1);
          if (news) tables.set(name, news);
          this.#latest(name, news?.latest);
        }),
      ]);
      return { meta, ...actions, rejected, waiting, results, tables, joins };
    });
  }

  /** The saved pages of a table that are up to date. */
  readPages(name: string): Promise<readonly SavedPage[]> {
    return this.#device.transact('readonly', async tx => {
      const [record, { latest }] = await Promise.all([pagesOf(tx, name), tableOf(tx, name)]);
      this.#latest(name, latest);
      return record?.pages ?? [];
    });
  }

  /** Adds pages to those of other tabs, unless the rows or actions have changed since they were made. */
  savePages(name: string, { stamp, pages }: PagesRecord, countMax: number): Promise<void> {
    return this.#device.transact('readwrite', async tx => {
      const before = await pagesOf(tx, name);
      if (before?.stamp !== stamp) return;
      const others = before.pages.filter(other => pages.every(page => page.name !== other.name));
      tx.put(pagesKey(name), { stamp, pages: [...pages, ...others].slice(0, countMax) });
    });
  }

  /** Does nothing if another tab was faster. */
  create(browser: string): Promise<void> {
    return this.#device.transact('readwrite', async tx => {
      if ((await tx.get(META)) !== undefined) return;
      const positions = { last: 0, settled: 0, tried: 0, doubted: 0, rejectedRevision: 0 };
      const lists = { cancelled: [], dismissed: [] };
      tx.put(META, {
        browser,
        ...positions,
        ...lists,
        lineage: null,
        lastContactMs: null,
      } satisfies Meta);
    });
  }

  /** Returns the record that has the position of the last of those that do not wait. */
  append(actions: readonly Action[]): Promise<Meta> {
    return this.#change((tx, meta) => putNew(tx, meta, actions));
  }

  /** Moves waiting actions to the end of the outbox. Returns how many of them no other tab has moved. */
  async release(actions: readonly SavedAction[], { isCancelled = false } = {}): Promise<number> {
    let count = 0;
    await this.#change(async (tx, meta) => {
      const taken = await takeWaiting(tx, actions);
      const cancelled = [...meta.cancelled, ...(isCancelled ? taken.map(idOf) : [])];
      count = taken.length;
      return { ...putActions(tx, meta, taken), cancelled };
    });
    return count;
  }

  /**
   * Notes that a commit of these actions, or of their rejection, is about to be sent. Rejects with `aborted` if it would
   * commit a cancelled action. Other tabs need not hear of it.
   */
  async markTried(
    known: Meta,
    actions: readonly SavedAction[],
    isRejection: boolean,
  ): Promise<void> {
    await this.#change(
      (_tx, meta) => {
        checkUnchanged(meta, known);
        if (!isRejection && actions.some(action => meta.cancelled.includes(idOf(action)))) {
          throw new CollectionError('aborted', 'an action was cancelled before its commit');
        }
        return { tried: Math.max(meta.tried, actions.at(-1)?.position ?? 0) };
      },
      { isAnnounced: false },
    );
  }

  /** Moves on to another lineage. Unless it has all data of the former one, commits that were sent there are in doubt. */
  async adopt(
    known: Meta,
    lineage: string,
    { isMerged }: { readonly isMerged: boolean },
  ): Promise<void> {
    await this.#change((_tx, meta) => {
      checkUnchanged(meta, known);
      return { lineage, doubted: isMerged ? meta.doubted : meta.tried };
    });
  }

  /** Writes rows and removes the actions whose commits they include, so that no tab sees one without the other. */
  settle(known: Meta, settlement: Settlement, revise?: Revise): Promise<Meta> {
    const { actions, rejections, results, tables, lineage, contactMs } = settlement;
    return this.#change(async (tx, meta) => {
      checkUnchanged(meta, known);
      for (const [name, table] of tables) await writeTable(tx, name, lineage, table, this.#latest);
      await putReading(tx, settlement.reading);
      for (const { position } of actions) tx.delete(actionKey(position));
      const listed = rejections.filter(one => !meta.cancelled.includes(withdrawalOf(one.action)));
      for (const rejection of listed) await putRejection(tx, rejection);
      const oldEnd = results.length > 0 ? meta.settled - RESULT_AGE_MAX : 0;
      for (const old of oldEnd > 0 ? await listResults(tx, 0, oldEnd) : []) {
        tx.delete(resultKey(old.position));
      }
      for (const result of results) tx.put(resultKey(result.position), result);
      const ids = new Set([...actions.map(idOf), ...actions.map(withdrawalOf)]);
      const settled = {
        ...meta,
        settled: actions.at(-1)?.position ?? meta.settled,
        cancelled: meta.cancelled.filter(id => !ids.has(id)),
        rejectedRevision: meta.rejectedRevision + listed.length,
        lastContactMs: contactMs,
      };
      return revise ? revise(tx, settled) : settled;
    });
  }

  /** Writes the first rows of a table. Rejects with `aborted` if they may lack a commit of this browser. */
  async seed(name: string, lineage: string, table: TableWrite): Promise<void> {
    await this.#change(async (tx, { tried }) => {
      if (tried > 0) throw superseded();
      await writeTable(tx, name, lineage, table, this.#latest);
      return {};
    });
  }

  /** Rewrites pending and rejected actions. */
  async revise(revise: Revise): Promise<void> {
    await this.#change(revise);
  }

  /** Notes that a live function reads these copies. */
  async noteJoin(names: readonly string[], atMs: number): Promise<void> {
    await this.#change(tx => putJoin(tx, [...names], atMs).then(() => ({})));
  }

  /** Deletes the copy of a table, and its saved pages. */
  async drop(name: string): Promise<void> {
    await this.#change(async tx => {
      await dropTable(tx, name);
      return {};
    });
  }

  /** Notes the rights of a client's user. If it has lost any, this deletes the copies that are not `current`. */
  async followRights(user: Caller, current: readonly string[]): Promise<void> {
    const isLost = await this.#device.transact('readwrite', async tx => {
      const stored = await tx.get(RIGHTS);
      if (!isSameValue(stored, user)) tx.put(RIGHTS, user);
      if (!hasLostRights(stored, user)) return false;
      for (const name of await tableNames(tx)) {
        if (!current.includes(name)) await dropTable(tx, name);
      }
      return true;
    });
    if (isLost) this.#device.announce();
  }

  /** Returns whether the action can no longer commit. */
  async cancel(action: SavedAction): Promise<boolean> {
    const { tried, settled } = await this.#change((_tx, meta) =>
      action.position > meta.settled
        ? { cancelled: [...new Set([...meta.cancelled, idOf(action)])] }
        : {},
    );
    return action.position > Math.max(tried, settled);
  }

  /** Notes that a page has heard of these rejections, and returns those that were news. Other tabs need not hear of it. */
  markTold(rejections: readonly Rejection[]): Promise<Rejection[]> {
    return this.#device.transact('readwrite', async tx => {
      const stored = await Promise.all(rejections.map(({ action }) => readRejection(tx, action)));
      const untold = stored.flatMap(one => (one && !one.isTold ? one : []));
      for (const one of untold) tx.put(rejectedKey(one.action.position), { ...one, isTold: true });
      return untold;
    });
  }

  async dismiss(action: SavedAction): Promise<void> {
    await this.#change((tx, meta) => deleteRejected(tx, meta, [action]));
  }

  /** Replaces rejected actions by pending ones. `select` runs in the transaction, so two tabs never queue one twice. */
  async requeue(
    select: (rejections: readonly Rejection[], meta: Meta) => readonly Retry[],
  ): Promise<void> {
    await this.#change(async (tx, meta) => {
      const retries = select(await listRejected(tx, 0), meta);
      const rejected = retries.map(retry => retry.rejected);
      const actions = retries.map(({ action }) => action);
      return { ...deleteRejected(tx, meta, rejected), ...(await putNew(tx, meta, actions)) };
    });
  }

  async #change(
    work: (tx: DiskTransaction, meta: Meta) => Partial<Meta> | Promise<Partial<Meta>>,
    { isAnnounced = true } = {},
  ): Promise<Meta> {
    const changed = await this.#device.transact('readwrite', async tx => {
      const record = await tx.get(META);
      if (record === undefined) {
        throw new OutboxError('store-failed', 'the outbox was deleted while this tab was open');
      }
      const before = parseRecord(metaSchema, record);
      const meta = { ...before, ...(await work(tx, before)) };
      tx.put(META, meta);
      return meta;
    });
    if (isAnnounced) this.#device.announce();
    return changed;
  }
}

/** Changes with a table's rows and with the pending actions. */
export function stampOf({ browser, last, settled, cancelled }: Meta, revision: number): string {
  return JSON.stringify([browser, last, settled, cancelled, revision]);
}

/** The present stamp, and the pages that have it. Null if the database is empty, or if actions wait: no stamp names them. */
async function pagesOf(tx: DiskTransaction, name: string): Promise<PagesRecord | null> {
  const [meta, { revision }, record, waiting] = await Promise.all([
    tx.get(META),
    tableOf(tx, name),
    tx.get(pagesKey(name)),
    waitingList(tx),
  ]);
  if (meta === undefined || waiting.count > 0) return null;
  const stamp = stampOf(parseRecord(metaSchema, meta), revision);
  return v.is(pagesSchema, record) && record.stamp === stamp ? record : { stamp, pages: [] };
}

async function putNew(
  tx: DiskTransaction,
  meta: Meta,
  actions: readonly Action[],
): Promise<Partial<Meta>> {
  await putWaiting(
    tx,
    actions.filter(({ files }) => files),
  );
  return putActions(
    tx,
    meta,
    actions.filter(({ files }) => !files),
  );
}

function putActions(
  tx: DiskTransaction,
  { last }: Meta,
  actions: readonly Action[],
): Partial<Meta> {
  for (const [at, action] of actions.entries()) {
    const position = last + at + 1;
    tx.put(actionKey(position), { ...action, position });
  }
  return { last: last + actions.length };
}

async function readRejection(
  tx: DiskTransaction,
  { position }: SavedAction,
): Promise<Rejection | undefined> {
  const record = await tx.get(rejectedKey(position));
  return record === undefined ? undefined : parseRecord(rejectionSchema, record);
}

/** A rejection that later edits have joined replaces its former record, of which a page may have heard. */
async function putRejection(tx: DiskTransaction, rejection: Rejection): Promise<void> {
  const { action, lastJoined } = rejection;
  const former = lastJoined === undefined ? undefined : await readRejection(tx, action);
  tx.put(rejectedKey(action.position), { ...rejection, ...(former?.isTold && { isTold: true }) });
}

function deleteRejected(
  tx: DiskTransaction,
  { dismissed, rejectedRevision }: Meta,
  actions: readonly SavedAction[],
): Partial<Meta> {
  for (const { position } of actions) tx.delete(rejectedKey(position));
  const countMax = Math.max(DISMISSED_COUNT_MAX, actions.length);
  return {
    dismissed: [...dismissed, ...actions.map(idOf)].slice(-countMax),
    rejectedRevision: rejectedRevision + 1,
  };
}

/** Refuses the write of a tab that has lost the lock without noticing. */
function checkUnchanged(meta: Meta, known: Meta): void {
  const fields = ['browser', 'lineage', 'settled', 'doubted'] as const;
  if (fields.some(field => meta[field] !== known[field])) throw superseded();
}
