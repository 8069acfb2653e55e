import { base64url } from 'jose';
import * as v from 'valibot';
import type { FileId, Files } from '../../services/files/index.ts';
import type { CallOptions, Tabring, Transaction } from '../../index.ts';
import { sharedTime } from '../../kit/time/index.ts';
import { asService } from '../../kit/transactions.ts';
import { waitOf } from '../../kit/waiting.ts';
import { BackupError } from './errors.ts';
import type { Keys } from './keys.ts';

/** A pin takes two of a transaction's 256 keys. */
const PINS_AT_ONCE = 100;
const RECORDS_AT_ONCE = 16;
/** A save that has not ended after this time belongs to a closed tab. */
const ABANDONED_MS = 2 * 86_400_000;

const SnapshotRecord = v.object({
  id: v.string(),
  /** Only a `saved` snapshot is listed. The other states let any tab release the pins of an interrupted call. */
  state: v.picklist(['saving', 'saved', 'forgotten']),
  label: v.string(),
  savedAt: v.number(),
  /** Like `savedAt`, but after that of every earlier snapshot, whatever the clocks were. */
  order: v.optional(v.number()),
  fileCount: v.number(),
  size: v.number(),
  addedBytes: v.number(),
  skippedCount: v.optional(v.number()),
  /** A part is one pack of a running or interrupted save. Its state is `saving`, and its index lists the pack's chunks. */
  isPart: v.optional(v.boolean()),
  index: v.string(),
  /** The id and size of each file that the snapshot needs, including its index. */
  stored: v.array(v.tuple([v.string(), v.number()])),
});
export type SnapshotRecord = v.InferOutput<typeof SnapshotRecord>;

export const partitionOf = (account: string): string => `tabring/backup/${account}`;
const sortKeyOf = (id: string): string => `snapshot/${id}`;
export const pinOf = (id: string): string => `backup/${id}`;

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

  newId(): string {
    return base64url.encode(this.#ring.environment.randomBytes(new Uint8Array(12)));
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
    return records.sort((a, b) => orderOf(b) - orderOf(a));
  }

  async saved(id: string, call: CallOptions): Promise<SnapshotRecord> {
    const sealed = await this.#ring.partition(this.#partition).get(sortKeyOf(id), call);
    const record = await this.#open(sortKeyOf(id), sealed);
    if (record?.state !== 'saved') throw missing(id);
    return record;
  }

  /** Whether there is a record with this id, in any state. */
  has(id: string): Promise<boolean> {
    return asService(this.#ring).transaction(async tx => (await this.#read(tx, id)) !== null);
  }

  /** Stores a record in the state `saving`, and pins its files. */
  async begin(record: SnapshotRecord, call: CallOptions): Promise<void> {
    const { id, stored } = record;
    const sealed = await this.#keys.sealRecord(record);
    await this.#ring.partition(this.#partition).put(sortKeyOf(id), sealed, call);
    await this.#inBatches(idsOf(stored), call, async (tx, fileIds) => {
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
    await this.release(id, idsOf(record.stored), call);
    await this.#ring.partition(this.#partition).delete(sortKeyOf(id), call);
    return true;
  }

  /** Forgets these unfinished records, a few at a time. */
  async forgetAll(records: readonly SnapshotRecord[], call: CallOptions): Promise<void> {
    for (let at = 0; at < records.length; at += RECORDS_AT_ONCE) {
      const batch = records.slice(at, at + RECORDS_AT_ONCE);
      await Promise.all(batch.map(({ id }) => this.forget(id, 'saving', call)));
    }
  }

  /** Removes the pins of a snapshot from these files, and frees those that have no other pin. */
  async release(id: string, ids: readonly FileId[], call: CallOptions): Promise<void> {
    await this.#inBatches(ids, call, async (tx, fileIds) => {
      await Promise.all(fileIds.map(file => this.#files.in(tx).unpin(file, pinOf(id))));
    });
    await this.#files.free(ids, waitOf(call));
  }

  /** Completes the interrupted calls of any tab. Returns the saved snapshots and the parts, the newest first. */
  async tidy(call: CallOptions): Promise<SnapshotRecord[]> {
    const records = await this.all(call);
    const cutoff = sharedTime(this.#ring).cutoff(ABANDONED_MS);
    const remaining: SnapshotRecord[] = [];
    for (const record of records) {
      const { id, state, savedAt, isPart } = record;
      const isOld = savedAt <= cutoff;
      if (state === 'forgotten' || (state === 'saving' && isOld)) {
        await this.forget(id, state, call);
      } else if (state === 'saved' || isPart) remaining.push(record);
    }
    return remaining;
  }

  #advance(
    id: string,
    from: SnapshotRecord['state'],
    state: SnapshotRecord['state'],
    call: CallOptions,
  ): Promise<SnapshotRecord | null> {
    return asService(this.#ring).transaction(async tx => {
      const record = await this.#read(tx, id);
      if (record?.state !== from) return null;
      const sealed = await this.#keys.sealRecord({ ...record, state });
      tx.partition(this.#partition).put(sortKeyOf(id), sealed);
      return record;
    }, call);
  }

  async #inBatches(
    ids: readonly FileId[],
    call: CallOptions,
    work: (tx: Transaction, fileIds: readonly string[]) => Promise<void>,
  ): Promise<void> {
    for (let at = 0; at < ids.length; at += PINS_AT_ONCE) {
      const fileIds = ids.slice(at, at + PINS_AT_ONCE);
      await asService(this.#ring).transaction(tx => work(tx, fileIds), call);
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

export function orderOf({ order, savedAt }: SnapshotRecord): number {
  return order ?? savedAt;
}

function idsOf(stored: SnapshotRecord['stored']): FileId[] {
  return stored.map(([id]) => id);
}

export function missing(id: string): BackupError {
  return new BackupError('not-found', `the snapshot ${id} does not exist, or has been forgotten`);
}
