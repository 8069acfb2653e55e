import * as v from 'valibot';
import type { Files } from '../../services/files/index.ts';
import type { CallOptions, Tabring, Transaction } from '../../index.ts';
import { BackupError } from './errors.ts';
import type { Keys } from './keys.ts';

/** A pin takes two of a transaction's 256 keys. */
const PINS_AT_ONCE = 100;
/** A save that has not ended after this time belongs to a closed tab. */
const ABANDONED_MS = 2 * 86_400_000;

const SnapshotRecord = v.object({
  id: v.string(),
  /** Only a `saved` snapshot is listed. The other states let any tab release the pins of an interrupted call. */
  state: v.picklist(['saving', 'saved', 'forgotten']),
  label: v.string(),
  savedAt: v.number(),
  fileCount: v.number(),
  size: v.number(),
  addedBytes: v.number(),
  index: v.string(),
  /** The id and size of each file that the snapshot needs, including its index. */
  stored: v.array(v.tuple([v.string(), v.number()])),
});
export type SnapshotRecord = v.InferOutput<typeof SnapshotRecord>;

export const partitionOf = (account: string): string => `tabring/backup/${account}`;
const sortKeyOf = (id: string): string => `snapshot/${id}`;
const pinOf = (id: string): string => `backup/${id}`;

/**
 * The snapshots of an account, one sealed row each. Every snapshot pins all of its files under its own name, so
 * forgetting one never releases a pack that another one uses.
 */
export class Records {
  readonly #files: Files;
  readonly #ring: Tabring;
  readonly #keys: Keys;
  readonly #partition: string;

  constructor(files: Files, account: string, keys: Keys) {
    this.#files = files;
    this.#ring = files.ring;
    this.#keys = keys;
    this.#partition = partitionOf(account);
  }

  /** The records in all states, the newest first. */
  async all(call: CallOptions): Promise<SnapshotRecord[]> {
    const partition = this.#ring.partition(this.#partition);
    const records: SnapshotRecord[] = [];
    for (let after: string | null | undefined; after !== null;) {
      const range = { prefix: sortKeyOf(''), ...(after !== undefined && { after }) };
      const page = await partition.range({ ...range, ...call });
      for (const [sortKey, sealed] of page.entries) {
        const record = await this.#open(sortKey, sealed);
        if (record) records.push(record);
      }
      after = page.next;
    }
    return records.sort((a, b) => b.savedAt - a.savedAt);
  }

  async saved(id: string, call: CallOptions): Promise<SnapshotRecord> {
    const sealed = await this.#ring.partition(this.#partition).get(sortKeyOf(id), call);
    const record = await this.#open(sortKeyOf(id), sealed);
    if (record?.state !== 'saved') throw missing(id);
    return record;
  }

  /** Stores a record in the state `saving`, and pins its files. */
  async begin(record: SnapshotRecord, call: CallOptions): Promise<void> {
    const { id, stored } = record;
    const sealed = await this.#keys.sealRecord(record);
    await this.#ring.partition(this.#partition).put(sortKeyOf(id), sealed, call);
    await this.#inBatches(stored, call, async (tx, fileIds) => {
      if ((await this.#read(tx, id))?.state !== 'saving') throw missing(id);
      await Promise.all(fileIds.map(file => this.#files.in(tx).pin(file, pinOf(id))));
    });
  }

  async finish(id: string, call: CallOptions): Promise<void> {
    if (!(await this.#advance(id, 'saving', 'saved', call))) throw missing(id);
  }

  /** Releases a snapshot's files and deletes its record. Returns false if it is not in the state `from`. */
  async forget(id: string, from: SnapshotRecord['state'], call: CallOptions): Promise<boolean> {
    const record = await this.#advance(id, from, 'forgotten', call);
    if (!record) return false;
    await this.#inBatches(record.stored, call, async (tx, fileIds) => {
      await Promise.all(fileIds.map(file => this.#files.in(tx).unpin(file, pinOf(id))));
    });
    await this.#ring.partition(this.#partition).delete(sortKeyOf(id), call);
    return true;
  }

  /** Completes the interrupted calls of any tab, and returns the saved snapshots, the newest first. */
  async tidy(call: CallOptions): Promise<SnapshotRecord[]> {
    const records = await this.all(call);
    for (const { id, state, savedAt } of records) {
      const isOld = this.#ring.environment.wallMs() - savedAt > ABANDONED_MS;
      if (state === 'forgotten' || (state === 'saving' && isOld)) {
        await this.forget(id, state, call);
      }
    }
    return records.filter(({ state }) => state === 'saved');
  }

  #advance(
    id: string,
    from: SnapshotRecord['state'],
    state: SnapshotRecord['state'],
    call: CallOptions,
  ): Promise<SnapshotRecord | null> {
    return this.#ring.transaction(async tx => {
      const record = await this.#read(tx, id);
      if (record?.state !== from) return null;
      const sealed = await this.#keys.sealRecord({ ...record, state });
      tx.partition(this.#partition).put(sortKeyOf(id), sealed);
      return record;
    }, call);
  }

  async #inBatches(
    stored: SnapshotRecord['stored'],
    call: CallOptions,
    work: (tx: Transaction, fileIds: readonly string[]) => Promise<void>,
  ): Promise<void> {
    for (let at = 0; at < stored.length; at += PINS_AT_ONCE) {
      const fileIds = stored.slice(at, at + PINS_AT_ONCE).map(([file]) => file);
      await this.#ring.transaction(tx => work(tx, fileIds), call);
    }
  }

  async #read(tx: Transaction, id: string): Promise<SnapshotRecord | null> {
    return this.#open(sortKeyOf(id), await tx.partition(this.#partition).get(sortKeyOf(id)));
  }

  async #open(sortKey: string, sealed: unknown): Promise<SnapshotRecord | null> {
    const record = await this.#keys.openRecord(sealed);
    return v.is(SnapshotRecord, record) && sortKeyOf(record.id) === sortKey ? record : null;
  }
}

export function missing(id: string): BackupError {
  return new BackupError('not-found', `the snapshot ${id} does not exist, or has been forgotten`);
}
