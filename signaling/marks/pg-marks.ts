import {
  endOf,
  isSingle,
  MARK_COUNT_MAX,
  type Mark,
  type MarkEdit,
} from '../../src/runtime/rendezvous/mark-store.ts';
import { SerialQueue } from '../../src/runtime/serial-queue.ts';
import type { Database, Query } from '../vaults/postgres/database.ts';
import { markOf, storedOf, type StoredMark } from './format.ts';
import type { Marks } from './contract.ts';

/** It does not raise the version of the tables, so a server of 0.9.0 still starts on this database. */
const CREATE = `create table tabring_marks (
    network text primary key,
    mark jsonb not null,
    source text not null,
    is_single bool not null,
    ends_at_ms float8,
    changed_at timestamptz not null default now()
  );
  create index on tabring_marks (ends_at_ms) where ends_at_ms is not null`;

const SAVE = `insert into tabring_marks (network, mark, source, is_single, ends_at_ms) values ($1, $2, $3, $4, $5)
  on conflict (network) do update
  set mark = $2, source = $3, is_single = $4, ends_at_ms = $5, changed_at = now()`;

/** Chooses as `MemoryMarkStore` does. It never takes the new mark, or one that another transaction is changing. */
const EVICT = `delete from tabring_marks where network = (
  select network from tabring_marks
  where network <> $1 and source = (select source from tabring_marks group by source order by count(*) desc limit 1)
  order by is_single desc, changed_at limit 1 for update skip locked)`;

/** The marks in the vaults' database. No process keeps a copy, so all of them decide by the same row. */
export class PgMarks implements Marks {
  readonly isShared = true;
  readonly place = 'the database';
  readonly bytes = 0;
  /** As of the last new mark of this process, or the last `expire`. */
  count = 0;
  readonly #database: Database;
  readonly #countMax: number;
  /** For each network with a call under way. */
  readonly #queues = new Map<string, SerialQueue>();

  private constructor(database: Database, countMax: number) {
    this.#database = database;
    this.#countMax = countMax;
  }

  /** Creates the table if necessary. */
  static async open(database: Database, countMax = MARK_COUNT_MAX): Promise<PgMarks> {
    const marks = new PgMarks(database, countMax);
    await database.transaction(async query => {
      await query(`select pg_advisory_xact_lock(hashtext('tabring_server'))`);
      const found = await query(`select where to_regclass('tabring_marks') is not null`);
      if (found.length === 0) await query(CREATE);
    });
    await marks.expire(Date.now());
    return marks;
  }

  read(network: string): Promise<Mark | null> {
    return this.#inTurn(network, () => select(this.#database.query, network));
  }

  update(network: string, edit: MarkEdit): Promise<Mark | null> {
    return this.#inTurn(network, async () => {
      // Most updates change nothing, and so need no lock.
      const seen = await select(this.#database.query, network);
      if (edit(seen) === seen) return seen;
      return this.#database.transaction(query => this.#change(query, network, edit));
    });
  }

  async expire(nowMs: number): Promise<void> {
    await this.#database.query('delete from tabring_marks where ends_at_ms <= $1', nowMs);
    this.count = await countAll(this.#database.query);
  }

  /** The vaults' health check covers the database. */
  fault(): Promise<null> {
    return Promise.resolve(null);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#queues.values()].map(queue => queue.ended));
  }

  async #change(query: Query, network: string, edit: MarkEdit): Promise<Mark | null> {
    // A row that does not exist yet cannot be locked.
    await query(`select pg_advisory_xact_lock(hashtext('tabring_marks'), hashtext($1))`, network);
    const before = await select(query, network);
    const mark = edit(before);
    if (mark === before) return mark;

    if (mark) {
      const json = JSON.stringify(storedOf(mark));
      await query(SAVE, network, json, mark.source, isSingle(mark), endOf(mark));
    } else {
      await query('delete from tabring_marks where network = $1', network);
    }

    if (!before) {
      this.count = await countAll(query);
      if (this.count > this.#countMax) await query(EVICT, network);
    }
    return mark;
  }

  async #inTurn<Result>(network: string, job: () => Promise<Result>): Promise<Result> {
    const queue = this.#queues.get(network) ?? new SerialQueue();
    this.#queues.set(network, queue);
    try {
      return await queue.take(job);
    } finally {
      if (!queue.isBusy) this.#queues.delete(network);
    }
  }
}

async function select(query: Query, network: string): Promise<Mark | null> {
  const sql = 'select mark from tabring_marks where network = $1';
  const [row] = await query<{ mark: StoredMark }>(sql, network);
  return row ? markOf(row.mark) : null;
}

async function countAll(query: Query): Promise<number> {
  const [row] = await query<{ count: string }>('select count(*) from tabring_marks');
  return Number(row?.count);
}
