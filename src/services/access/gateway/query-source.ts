import type { Environment } from '../../../index.ts';
import { Deferred } from '../../../kit/waiting.ts';
import type { RowId } from '../../collections/index.ts';
import type { RowPage } from '../../collections/remote/client-side.ts';
import { isTransient, rowKey } from '../../collections/remote/gateway-side.ts';
import type { QueryHead } from '../protocol/frames.ts';
import { Rounds } from '../rounds.ts';
import type { ScopedQuery } from './reads.ts';
import { Source } from './source.ts';

export const RETRY_MS = 1_000;

/** The first rows of a live query. */
export class QuerySource extends Source {
  readonly #environment: Environment;
  readonly #query: ScopedQuery;
  readonly #size: number;
  readonly #key: string;
  readonly #restarts = new Rounds(() => this.#restart());
  #current: { readonly told: Deferred<void>; stop(): void } | null = null;
  #cancelRetry = (): void => {};
  #isStopped = false;

  constructor(environment: Environment, query: ScopedQuery, size: number, key: string) {
    super();
    this.#environment = environment;
    this.#query = query;
    this.#size = size;
    this.#key = key;
  }

  sync(): Promise<void> {
    return this.#restarts.next();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelRetry();
    this.#current?.stop();
    this.#current?.told.reach();
  }

  /** A new observation begins with a new reading. The former one keeps the runs observed until then. */
  async #restart(): Promise<void> {
    if (this.#isStopped) return;
    this.#cancelRetry();
    const former = this.#current;
    const own = (this.#current = { told: new Deferred<void>(), stop: (): void => {} });
    const onPage = (page: RowPage): void => {
      if (this.#current === own) this.#show(page);
      own.told.reach();
    };
    const onError = (error: unknown): void => {
      own.told.reach();
      if (this.#current !== own) return;
      this.fail(error);
      this.#cancelRetry();
      // The observation would not report rows that are the same as before the error.
      if (isTransient(error)) {
        this.#cancelRetry = this.#environment.after(RETRY_MS, () => void this.sync());
      }
    };
    try {
      own.stop = this.#query.observe(this.#size, onPage, onError);
    } catch (error) {
      onError(error);
    }
    await own.told.reached;
    former?.stop();
  }

  #show({ rows, end }: RowPage): void {
    const found = new Map(rows.map(row => [rowKey(row[this.#key] as RowId), row]));
    const gone = [...this.entries.keys()].filter(key => !found.has(key));
    this.change([...found, ...gone.map(key => [key, undefined] as const)], {
      keys: [...found.keys()],
      end,
    } satisfies QueryHead<string>);
  }
}
