import type { PeerId, Tabring } from '../../../index.ts';
import { codeOf } from '../../../kit/errors.ts';
import { Listeners, type Reporter } from '../../../kit/listeners.ts';
import { planQuery, type QueryPlan } from '../aggregation/query-plan.ts';
import type { QueryResult } from '../aggregation/query-result.ts';
import { isExpected, ManagementError } from '../errors.ts';
import { HANDLERS, QUERIES_MAX, type PackedResult, type Round } from './messages.ts';

interface Subscription {
  readonly plan: QueryPlan;
  readonly results: Listeners<[QueryResult]>;
  readonly errors: Listeners<[ManagementError]>;
}

export function unpack({ columns }: QueryPlan, { rows, ...rest }: PackedResult): QueryResult {
  const named = rows.map(row => columns.map((name, at) => [name, row[at] ?? null] as const));
  return { ...rest, rows: named.map(entries => Object.fromEntries(entries)) };
}

/** The queries that this tab wants. A request starts a lease at the host, and each answer to a round renews it. */
export class StandingQueries {
  readonly #ring: Tabring;
  readonly #reporter: Reporter;
  readonly #findHost: () => Promise<PeerId | null>;
  readonly #subscriptions = new Map<string, Subscription>();

  constructor(ring: Tabring, reporter: Reporter, findHost: () => Promise<PeerId | null>) {
    this.#ring = ring;
    this.#reporter = reporter;
    this.#findHost = findHost;
  }

  add(
    sql: string,
    onResult: (result: QueryResult) => void,
    onError: (error: ManagementError) => void,
  ): () => void {
    const known = this.#subscriptions.get(sql);
    if (!known && this.#subscriptions.size === QUERIES_MAX) {
      throw new ManagementError('limit', `a ring has at most ${QUERIES_MAX} standing queries`);
    }
    const subscription = known ?? {
      plan: planQuery(sql),
      results: new Listeners<[QueryResult]>(this.#reporter),
      errors: new Listeners<[ManagementError]>(this.#reporter),
    };
    const stops = [subscription.errors.add(onError), subscription.results.add(onResult)];
    this.#subscriptions.set(sql, subscription);
    if (!known) void this.lease(sql);
    return () => {
      for (const stop of stops) stop();
      const isCurrent = this.#subscriptions.get(sql) === subscription;
      if (isCurrent && subscription.results.size === 0) this.#subscriptions.delete(sql);
    };
  }

  /** Delivers the results of a round. Returns the positions of the queries that this tab wants. */
  onRound({ queries }: Round, host: PeerId): number[] {
    for (const [sql, { plan, results }] of [...this.#subscriptions]) {
      const listed = queries.find(query => query.sql === sql);
      if (!listed) void this.lease(sql, host);
      else if (listed.result) results.emit(unpack(plan, listed.result));
    }
    return queries.flatMap(({ sql }, at) => (this.#subscriptions.has(sql) ? [at] : []));
  }

  /** Asks the host for a round, with one more query unless `sql` is null. Never rejects. */
  async lease(sql: string | null, knownHost?: PeerId): Promise<void> {
    try {
      const host = knownHost ?? (await this.#findHost());
      if (host === null) return;
      const refusal = await this.#ring.request(host, sql, { handler: HANDLERS.lease });
      if (sql === null || typeof refusal !== 'string') return;
      const subscription = this.#subscriptions.get(sql);
      this.#subscriptions.delete(sql);
      subscription?.errors.emit(new ManagementError('limit', refusal));
    } catch (error) {
      // The host is changing. The next one begins with a round, in which this tab asks again.
      const hasNoHost = codeOf(error) === 'no-handler' || codeOf(error) === 'closed';
      if (!hasNoHost && !isExpected(error)) this.#reporter.reportError(error);
    }
  }

  clear(): void {
    this.#subscriptions.clear();
  }
}
