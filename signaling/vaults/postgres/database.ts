import pg from 'pg';
import { VaultRefusal } from '../../../src/runtime/vault/frames.ts';

/** Runs one statement. `bigint` columns arrive as text. */
export type Query = <Row = object>(text: string, ...values: unknown[]) => Promise<Row[]>;

/**
 * An expression that makes the commit of its transaction wait for the disk, whatever the database's default is. A setting
 * of the session would not pass a pooler.
 */
export const SYNCHRONOUS = `case current_setting('synchronous_commit')
  when 'off' then set_config('synchronous_commit', 'on', true) end`;

/** A process that is paused in a transaction must not keep its locks. */
const BEGIN = `begin isolation level read committed;
  set local idle_in_transaction_session_timeout = '5s'; select ${SYNCHRONOUS}`;

const DISK_FULL = '53100';

/** The codes that an operator meets without a fault of this server. */
const CAUSES: Partial<Record<string, string>> = {
  [DISK_FULL]: 'its disk is full',
  '25006': 'it is read-only',
};

const READ_ONLY =
  'The database is read-only. The address must name a primary, and a role that may write.';

const UNVERIFIED =
  "The database's certificate cannot be verified. Get the certificate of its authority from your host, " +
  'and end the address with ?sslmode=verify-full&sslrootcert=FILE. The address must have the name that is in the certificate.';

function adviceFor(code: string): string {
  if (/CERT|^UNABLE_TO_/.test(code)) return `. ${UNVERIFIED}`;
  return code === '25006' ? `. ${READ_ONLY}` : '';
}

/** A full disk may still take a trial write, so it fails the health check for this long. */
const FULL_MS = 30_000;

/** The connections to PostgreSQL. Calls reject with a `VaultRefusal`, and no error contains the address. */
export class Database {
  readonly #pool: pg.Pool;
  readonly #onError: (error: Error) => void;
  #reported = '';
  #fullAtMs = -Infinity;

  constructor(connectionString: string, onError: (error: Error) => void) {
    // Such an address has a part of its password where errors expect the name of a host or a database.
    if (/^\w+:\/\/[^/?#]*[/?#].*@/s.test(connectionString)) {
      throw new Error('the address must have @ / ? and # in its values as %40 %2F %3F and %23');
    }
    this.#onError = onError;
    this.#pool = new pg.Pool({
      connectionString,
      fallback_application_name: 'tabring-signaling',
      connectionTimeoutMillis: 10_000,
      query_timeout: 30_000,
      keepAlive: true,
    });
    // The pool drops a broken connection, and a statement under way gets the error too.
    this.#pool.on('error', () => {}).on('connect', client => client.on('error', () => {}));
  }

  get isFull(): boolean {
    return performance.now() - this.#fullAtMs < FULL_MS;
  }

  readonly query: Query = (text, ...values) => this.#use(query => query(text, ...values));

  /** All statements of the task see one moment. It locks no row. */
  snapshot<Result>(task: (query: Query) => Promise<Result>): Promise<Result> {
    return this.transaction(task, 'begin isolation level repeatable read, read only');
  }

  transaction<Result>(task: (query: Query) => Promise<Result>, begin = BEGIN): Promise<Result> {
    return this.#use(async query => {
      await query(begin);
      const result = await task(query).catch(async (error: unknown) => {
        if (error instanceof VaultRefusal) await query('rollback');
        throw error;
      });
      await query('commit');
      this.#reported = '';
      return result;
    });
  }

  close(): Promise<void> {
    return this.#pool.end();
  }

  async #use<Result>(task: (query: Query) => Promise<Result>): Promise<Result> {
    let client: pg.PoolClient | undefined;
    let isBroken = false;
    try {
      const own = await this.#pool.connect();
      client = own;
      return await task(async (text, ...values) => (await own.query(text, values)).rows);
    } catch (error) {
      if (error instanceof VaultRefusal) throw error;
      isBroken = true;
      throw this.#refusalFor(error as NodeJS.ErrnoException);
    } finally {
      client?.release(isBroken);
    }
  }

  /** Tabs get only the code and its meaning. The operator gets the message once, but not the error, whose fields may hold the address. */
  #refusalFor({ code = 'no connection', message }: NodeJS.ErrnoException): VaultRefusal {
    if (code === DISK_FULL) this.#fullAtMs = performance.now();
    const cause = new Error(`PostgreSQL: ${message || code}${adviceFor(code)}`);
    if (this.#reported !== code) this.#onError(cause);
    this.#reported = code;
    const why = CAUSES[code] ? `${CAUSES[code]} (${code})` : code;
    const refusal = new VaultRefusal('failed', `the server cannot use its database: ${why}`);
    return Object.assign(refusal, { cause });
  }
}
