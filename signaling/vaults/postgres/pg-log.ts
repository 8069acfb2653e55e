import { isDeepStrictEqual } from 'node:util';
import { VaultRefusal } from '../../../src/runtime/vault/frames.ts';
import type { Access, Generation, StoredFiles } from '../../../src/runtime/vault/stored-log.ts';
import { Queue } from '../files.ts';
import { blobUsage, type Usage } from '../limits.ts';
import { damaged } from '../records.ts';
import {
  abandoned,
  changedTokens,
  checkFormat,
  checkNotDeleted,
  countIdle,
  NEW_LOG,
  noLog,
  notOpen,
  OTHER_TOKEN,
  refusalAt,
  type Origin,
  type VaultLog,
} from '../storage.ts';
import type { Database, Query } from './database.ts';
import { PgFiles } from './pg-files.ts';
import { APPEND, BLOBS, HAS_RECORD, NEXT_FENCE, OURS, PUT_BLOB, READ } from './statements.ts';
import {
  accessOf,
  commitStaged,
  deleteGeneration,
  deleteGenerations,
  deletePieces,
  RECORD_COST_BYTES,
  recount,
  setAccess,
  type VaultRow,
} from './tables.ts';
import type { Totals } from './totals.ts';

/** One generation as this process has left it. No two generations of a database have the same `id`. */
type Span = { readonly id: string; first: number; last: number };

type Task<Result> = (query: Query, row: VaultRow | undefined) => Promise<Result>;

type ChangeOptions = {
  readonly isFenced: boolean;
  readonly mayCreate?: boolean;
  readonly access?: Access;
};

/**
 * A vault's log in PostgreSQL.
 *
 * Invariant: `open` raises the vault's fence, and every statement about records names it. So of several processes only the
 * one that has opened the vault last can write, read or confirm. A change locks the vault's row first.
 */
export class PgLog implements VaultLog {
  network = '';
  onSuperseded = (): void => {};
  readonly files: StoredFiles;

  readonly #id: string;
  readonly #database: Database;
  readonly #totals: Totals;
  readonly #queue = new Queue();
  /** Blobs and pieces wait here and not for the vault's row, so that an append waits for one of them at most. */
  readonly #blobQueue = new Queue();
  /** As last seen, also if another process has the vault. */
  #row: VaultRow | undefined;
  /** Null if this object has not opened the vault, or has found none. */
  #fence: string | null = null;
  /** Null before `open`, and while the log is gone or damaged. */
  #current: Span | null = null;
  #staged: (Span & Origin) | null = null;

  constructor(id: string, database: Database, totals: Totals) {
    this.#id = id;
    this.#database = database;
    this.#totals = totals;
    this.files = new PgFiles({
      ...{ id, totals, query: database.query },
      locked: task => {
        const { access } = this;
        return this.#blobQueue.run(() => this.#locked(access, task));
      },
    });
  }

  get access(): Access {
    return accessOf(this.#row);
  }

  get exists(): boolean {
    return Boolean(this.#row?.generation);
  }

  get format(): number {
    return this.#row?.format ?? 1;
  }

  get noRoom(): string | null {
    return this.#row?.generation || this.#row?.staged ? null : this.#totals.noRoom;
  }

  get dataBytesMax(): number {
    return this.#totals.dataBytesMax;
  }

  get first(): number {
    return this.#current?.first ?? 1;
  }

  get last(): number {
    return this.#current?.last ?? 0;
  }

  refusalOf(token: Uint8Array): VaultRefusal | null {
    return refusalAt(this.#id, this.access, token);
  }

  refresh(): Promise<string | null> {
    return this.#queue.run(async () => {
      const sql = 'select * from tabring_vaults where id = $1';
      [this.#row] = await this.#database.query<VaultRow>(sql, this.#id);
      checkFormat(this.format);
      return this.#row?.network ?? null;
    });
  }

  open(format: number): Promise<void> {
    return this.#queue.run(async () => {
      // A commit opens the log again. That must not hide from the runner that another process has had the vault.
      const found = await this.#change({ isFenced: this.#staged !== null }, async (query, row) => {
        if (!row) return undefined;
        checkFormat(row.format);
        if (row.staged !== this.#staged?.id) await deleteGeneration(query, row, row.staged);
        const [span] = await query<
          { id: string | null } & Record<'first' | 'last' | 'count', string>
        >(
          `with vault as (
            update tabring_vaults set fence = ${NEXT_FENCE},
              format = greatest(format, case when generation is not null then $2::int end) where key = $1
          ) select $3::bigint as id, min(number) as first, max(number) as last, count(*)
          from tabring_records where vault = $1 and generation = $3`,
          ...[row.key, format, row.generation],
        );
        return span;
      });
      this.#current = null;
      if (!found?.id) return;
      const [first, last] = [Number(found.first), Number(found.last)];
      if (Number(found.count) !== last - first + 1) throw damaged('records are missing');
      this.#current = { id: found.id, first, last };
    });
  }

  async confirm(): Promise<void> {
    if (await this.#isOurs()) return;
    // A call that was under way may have made the difference.
    await this.#queue.run(async () => {
      if (!(await this.#isOurs())) throw this.#superseded();
    });
  }

  read(from: number): Promise<Uint8Array[]> {
    return this.#queue.run(() => this.#read(this.#opened(), from));
  }

  append(record: Uint8Array): Promise<void> {
    return this.#queue.run(() => this.#append(this.#opened(), record));
  }

  trim(first: number): Promise<void> {
    return this.#queue.run(() => this.#trim(this.#opened(), first));
  }

  putBlob(name: string, bytes: Uint8Array): Promise<void> {
    return this.#putBlob(null, name, bytes);
  }

  getBlob(name: string): Promise<Uint8Array | null> {
    return this.#getBlob(null, name);
  }

  listBlobs(): Promise<string[]> {
    return this.#listBlobs(null);
  }

  deleteBlobs(names: readonly string[]): Promise<void> {
    return this.#queue.run(() => this.#deleteBlobs(this.#opened(), names));
  }

  replace(record: Uint8Array, options: { isEnd: boolean; format: number }): Promise<void> {
    return this.#queue.run(async () => {
      if (!options.isEnd) await this.#checkRoom(usageOf(record));
      const id = await this.#begin(async (query, row, generation) => {
        const sql = 'insert into tabring_records values ($1, $2, 1, $3)';
        await query(sql, row.key, generation, record);
        await commitStaged(query, row, options);
      });
      this.#current = { id, first: 1, last: 1 };
    });
  }

  stage(origin = NEW_LOG): Promise<Generation> {
    return this.#queue.run(async () => {
      const span = { ...origin, id: await this.#begin(async () => {}), last: origin.first - 1 };
      this.#staged = span;
      const run = <Result>(task: () => Promise<Result>): Promise<Result> =>
        this.#queue.run(() =>
          span === this.#staged || span === this.#current ? task() : Promise.reject(abandoned()),
        );
      return {
        get first() {
          return span.first;
        },
        get last() {
          return span.last;
        },
        read: from => run(() => this.#read(span, from)),
        append: record => run(() => this.#append(span, record)),
        trim: first => run(() => this.#trim(span, first)),
        putBlob: (name, bytes) => this.#putBlob(span.id, name, bytes),
        getBlob: name => this.#getBlob(span.id, name),
        listBlobs: () => this.#listBlobs(span.id),
        deleteBlobs: names => run(() => this.#deleteBlobs(span, names)),
      };
    });
  }

  commit(added?: readonly Uint8Array[]): Promise<void> {
    return this.#queue.run(async () => {
      const staged = this.#staged;
      if (!staged) throw abandoned();
      await this.#changeSpan(staged, async (query, row) => {
        if (added) {
          await deleteGenerations(query, row, staged.id);
          const tokens = changedTokens(this.#id, accessOf(row), added);
          await setAccess(query, row, { tokens, isDeleted: false });
        }
        await commitStaged(query, row, staged);
      });
      [this.#current, this.#staged] = [staged, null];
    });
  }

  abandon(): Promise<void> {
    return this.#queue.run(async () => {
      const staged = this.#staged;
      this.#staged = null;
      if (!staged) return;
      await this.#changeSpan(staged, (query, row) => deleteGeneration(query, row, row.staged));
    });
  }

  delete(): Promise<void> {
    return this.inherit({ tokens: [], isDeleted: true });
  }

  inherit(next: Access): Promise<void> {
    const { access } = this;
    return this.#queue.run(() =>
      this.#change({ isFenced: false, mayCreate: true, access }, async (query, row) => {
        if (!row) throw noLog();
        await this.#erase(query, row);
        await setAccess(query, row, next);
      }),
    );
  }

  async touch(): Promise<void> {
    const sql = 'update tabring_vaults set idle_days = null where id = $1';
    if (typeof this.#row?.idle_days === 'number') await this.#database.query(sql, this.#id);
  }

  age(today: number, daysMax: number): Promise<boolean> {
    // This takes no fence, because another process may serve the vault.
    return this.#locked(null, async (query, row) => {
      if (!row?.generation) return false;
      const idle = row.idle_days === null ? null : { days: row.idle_days, day: row.idle_day };
      const { days, day } = countIdle(idle, today);
      const sql = 'update tabring_vaults set idle_days = $2, idle_day = $3 where key = $1';
      await query(sql, row.key, days, day);
      if (days <= daysMax) return false;
      await this.#erase(query, row);
      this.#take(await recount(query, row));
      return true;
    });
  }

  async #erase(query: Query, row: VaultRow): Promise<void> {
    this.#current = this.#staged = null;
    await deleteGenerations(query, row, null);
    await deletePieces(query, row);
  }

  /** Stages a generation in place of any other, and creates the vault if necessary. Resolves with its id. */
  #begin(fill: (query: Query, row: VaultRow, id: string) => Promise<void>): Promise<string> {
    this.#staged = null;
    return this.#change({ isFenced: true, mayCreate: true }, async (query, row) => {
      if (!row) throw noLog();
      checkNotDeleted(accessOf(row));
      if (!row.generation && !row.staged && row.tokens.length > 0) await this.#totals.admit(query);
      await deleteGeneration(query, row, row.staged);
      const [{ staged } = { staged: '' }] = await query<{ staged: string }>(
        `update tabring_vaults set staged = nextval('tabring_generations'), written_at = now()
        where key = $1 returning staged`,
        row.key,
      );
      await fill(query, row, staged);
      return staged;
    });
  }

  async #read({ id }: Span, from: number): Promise<Uint8Array[]> {
    type Row = { number: string; bytes: Buffer };
    const rows = await this.#database.query<Row>(READ, this.#id, this.#fence, id, from);
    const records = rows.filter((row, i) => Number(row.number) === from + i).map(row => row.bytes);
    if (records.length > 0) return records;
    throw (await this.#isOurs()) ? damaged(`record ${from} is missing`) : this.#superseded();
  }

  async #append(span: Span, record: Uint8Array): Promise<void> {
    const usage = usageOf(record);
    await this.#checkRoom(usage);
    const values = [...this.#valuesOf(span), span.last + 1, record, usage.bytes, usage.cost];
    const [row] = await this.#database.query<VaultRow>(APPEND, ...values);
    if (!row) throw this.#superseded();
    this.#take(row);
    span.last += 1;
  }

  async #trim(span: Span, first: number): Promise<void> {
    const sql = 'delete from tabring_records where vault = $1 and generation = $2 and number < $3';
    await this.#changeSpan(span, (query, { key }) => query(sql, key, span.id, first));
    span.first = first;
  }

  #putBlob(generation: string | null, name: string, bytes: Uint8Array): Promise<void> {
    const { tokens } = this.access;
    return this.#blobQueue.run(async () => {
      const usage = blobUsage(bytes.length);
      await this.#checkRoom(usage);
      const values = [this.#id, generation, name, bytes, usage.bytes, usage.cost];
      const put = async (): Promise<VaultRow | undefined> =>
        (await this.#database.query<VaultRow>(PUT_BLOB, ...values, this.#fence, tokens))[0];
      // An `open` of this object may have been raising the fence.
      const row = (await put()) ?? (await this.#queue.run(put));
      if (!row) {
        if (this.#fence !== null) await this.confirm();
        throw generation === null ? noLog() : abandoned();
      }
      // This answer may be older than one about the records, so only its size is taken.
      if (this.#row) this.#take({ ...this.#row, bytes: row.bytes, cost: row.cost });
    });
  }

  async #getBlob(generation: string | null, name: string): Promise<Uint8Array | null> {
    const sql = `select b.bytes from ${BLOBS} and name = $3`;
    const [row] = await this.#database.query<{ bytes: Buffer }>(sql, this.#id, generation, name);
    return row?.bytes ?? null;
  }

  async #listBlobs(generation: string | null): Promise<string[]> {
    const sql = `select name from ${BLOBS}`;
    const rows = await this.#database.query<{ name: string }>(sql, this.#id, generation);
    return rows.map(row => row.name);
  }

  #deleteBlobs(span: Span, names: readonly string[]): Promise<void> {
    const sql = 'delete from tabring_blobs where vault = $1 and generation = $2 and name = any($3)';
    return this.#changeSpan(span, (query, { key }) => query(sql, key, span.id, names));
  }

  #changeSpan(span: Span, task: (query: Query, row: VaultRow) => Promise<unknown>): Promise<void> {
    return this.#change({ isFenced: true }, async (query, row) => {
      if (!row || !(await this.#has(query, span))) throw this.#superseded();
      await task(query, row);
    });
  }

  /** Runs a transaction that has locked the vault's row. It fails if the `access` that has admitted the call is outdated. */
  #locked<Result>(access: Access | null, task: Task<Result>): Promise<Result> {
    return this.#database.transaction(async query => {
      const sql = 'select * from tabring_vaults where id = $1 for no key update';
      const [row] = await query<VaultRow>(sql, this.#id);
      if (!access || isDeepStrictEqual(access, accessOf(row))) return task(query, row);
      this.#take(row);
      throw new VaultRefusal('failed', 'the vault has been deleted, or has another token now');
    });
  }

  async #change<Result>(
    { isFenced, mayCreate, access = this.access }: ChangeOptions,
    task: Task<Result>,
  ): Promise<Result> {
    const [result, changed] = await this.#locked(access, async (query, row) => {
      if (isFenced && (row?.fence ?? null) !== this.#fence) throw this.#superseded();
      if (mayCreate) row ??= await this.#create(query);
      return [await task(query, row), row && (await recount(query, row))] as const;
    });
    this.#fence = changed?.fence ?? null;
    this.#take(changed);
    return result;
  }

  async #create(query: Query): Promise<VaultRow> {
    await this.#totals.admit(query);
    const [row] = await query<VaultRow>(
      `insert into tabring_vaults (id, network, fence) select $1, $2, ${NEXT_FENCE}
      from (select 0 as fence) as first on conflict do nothing returning *`,
      ...[this.#id, this.network],
    );
    if (row) return row;
    const own = await query('select from tabring_vaults where id = $1', this.#id);
    throw own.length > 0 ? this.#superseded() : new VaultRefusal('full', OTHER_TOKEN);
  }

  async #isOurs(): Promise<boolean> {
    const { query } = this.#database;
    const span = this.#current ?? this.#staged;
    if (span) return this.#has(query, span);
    const sql = 'select fence from tabring_vaults where id = $1';
    const [row] = await query<VaultRow>(sql, this.#id);
    return (row?.fence ?? null) === this.#fence;
  }

  async #has(query: Query, span: Span): Promise<boolean> {
    const sql = `select from tabring_vaults v where ${OURS} and ${HAS_RECORD}`;
    return (await query(sql, ...this.#valuesOf(span))).length > 0;
  }

  /** The values of `OURS` and `HAS_RECORD`. */
  #valuesOf({ id, first, last }: Span): unknown[] {
    return [this.#id, this.#fence, id, last < first ? null : last];
  }

  #checkRoom(added: Usage): Promise<void> {
    return this.#totals.checkRoom(this.#database.query, Number(this.#row?.cost ?? 0), added);
  }

  #take(row: VaultRow | undefined): void {
    const growth = (name: keyof Usage) => Number(row?.[name] ?? 0) - Number(this.#row?.[name] ?? 0);
    this.#totals.grow({ bytes: growth('bytes'), cost: growth('cost') });
    this.#row = row;
  }

  #opened(): Span {
    if (this.#current) return this.#current;
    throw notOpen();
  }

  #superseded(): VaultRefusal {
    this.#staged = null;
    this.onSuperseded();
    return new VaultRefusal('failed', 'another server has opened or changed the vault');
  }
}

const usageOf = ({ length }: Uint8Array): Usage => ({
  bytes: length,
  cost: length + RECORD_COST_BYTES,
});
