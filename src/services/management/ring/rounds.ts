import * as v from 'valibot';
import type { Reporter } from '../../../kit/listeners.ts';
import { onAbort, sleep } from '../../../kit/waiting.ts';
import { sizeOf } from '../../collections/sql/index.ts';
import { TabringError, type Tabring } from '../../../index.ts';
import { BYTES_MAX, countsThatFit, NO_GROUPS } from '../aggregation/groups.ts';
import { planQuery, type QueryPlan } from '../aggregation/query-plan.ts';
import type { QueryResult } from '../aggregation/query-result.ts';
import type { LoopSet } from '../loop/loop-set.ts';
import {
  ASK_TIMEOUT_MS,
  coverageOf,
  HANDLERS,
  QUERIES_MAX,
  roundAnswerSchema,
  type LoopSummary,
  type PackedResult,
  type Round,
  type Term,
} from './messages.ts';
import { unpack } from './standing-queries.ts';

export const BUSY_PERIOD_MS = 2_000;
const CALM_PERIOD_MS = 30_000;
/** The period while a tab waits for its first result. */
const PROMPT_PERIOD_MS = 250;
/** A lease ends after so many rounds in which no tab has wanted it. */
const UNWANTED_ROUNDS_MAX = 3;
const TEXTS_BYTES_MAX = 16 * 1024;
const SUMMARIES_BYTES_MAX = 12 * 1024;

interface Evaluated {
  readonly askedMs: number;
  readonly result: PackedResult;
}

interface Lease {
  readonly plan: QueryPlan;
  unwantedRounds: number;
}

/** The host's side of aggregation: one `ask` a period evaluates all queries, and carries the last results. */
export class Rounds {
  readonly #ring: Tabring;
  readonly #loops: LoopSet;
  readonly #term: Term;
  readonly #signal: AbortSignal;
  readonly #leases = new Map<string, Lease>();
  readonly #loopPlans = new Map<string, QueryPlan>();
  readonly #waiting = new Set<{ readonly isUrgent: boolean; readonly wake: () => void }>();
  #evaluated = new Map<string, Evaluated>();
  #isWatched = false;
  #isPrompt = false;
  #nap = new AbortController();

  constructor(ring: Tabring, loops: LoopSet, term: Term, signal: AbortSignal) {
    this.#ring = ring;
    this.#loops = loops;
    this.#term = term;
    this.#signal = signal;
    onAbort(signal, () => this.#nap.abort());
  }

  async run(reporter: Reporter): Promise<void> {
    const { environment } = this.#ring;
    while (!this.#signal.aborted) {
      const askedMs = environment.now();
      this.#isPrompt = false;
      await this.#round(askedMs).catch((error: unknown) => {
        // The ring is changing, or an answer is not valid. The next round is the retry.
        if (!(error instanceof TabringError || v.isValiError(error))) reporter.reportError(error);
      });
      for (const { wake } of this.#waiting) wake();
      while (!this.#signal.aborted && environment.now() < askedMs + this.#periodMs) {
        this.#nap = new AbortController();
        const leftMs = askedMs + this.#periodMs - environment.now();
        await sleep(environment, Math.ceil(leftMs), this.#nap.signal);
      }
    }
    for (const { wake } of this.#waiting) wake();
  }

  /** Starts the next round soon. */
  prompt(): void {
    this.#isPrompt = true;
    this.#nap.abort();
  }

  /** Starts or renews a lease. Returns the reason for a refusal, or null. */
  lease(sql: string): string | null {
    if (!this.#leases.has(sql)) {
      if (this.#leases.size === QUERIES_MAX) {
        return `a ring has at most ${QUERIES_MAX} standing queries`;
      }
      if (sizeOf([sql, ...this.#leases.keys()]) > TEXTS_BYTES_MAX) {
        return 'the texts of all standing queries must not exceed 16 KiB';
      }
    }
    this.#leases.set(sql, { plan: planQuery(sql), unwantedRounds: 0 });
    this.prompt();
    return null;
  }

  /** The result of a loop's query from a round that began after `afterMs`. */
  async resultAfter(
    sql: string,
    afterMs: number,
    isUrgent: boolean,
  ): Promise<[QueryResult, number]> {
    const plan = this.#planOfLoop(sql);
    for (;;) {
      this.#signal.throwIfAborted();
      const { askedMs = -Infinity, result } = this.#evaluated.get(sql) ?? {};
      if (result && askedMs > afterMs) {
        const ageMs = this.#ring.environment.now() - askedMs;
        return [unpack(plan, { ...result, ageMs }), askedMs];
      }
      await new Promise<void>(resolve => {
        const wake = (): void => resolve(void this.#waiting.delete(waiter));
        const waiter = { isUrgent, wake };
        this.#waiting.add(waiter);
        this.#nap.abort();
      });
    }
  }

  get #periodMs(): number {
    if (this.#isPrompt) return PROMPT_PERIOD_MS;
    const isUrgent = [...this.#waiting].some(waiter => waiter.isUrgent);
    return isUrgent || this.#isWatched || this.#leases.size > 0 ? BUSY_PERIOD_MS : CALM_PERIOD_MS;
  }

  async #round(askedMs: number): Promise<void> {
    const plans = [...this.#plans()];
    const options = { handler: HANDLERS.round, timeoutMs: ASK_TIMEOUT_MS, signal: this.#signal };
    const asked = await this.#ring.ask(this.#question(plans.map(([sql]) => sql)), options);
    const { answers, wanted, isWatched } = v.parse(roundAnswerSchema, asked.answer, {
      abortEarly: true,
    });
    this.#isWatched = isWatched;
    const evaluated = new Map<string, Evaluated>();
    for (const [at, [sql, plan]] of plans.entries()) {
      const groups = answers[at] ?? NO_GROUPS;
      const rest = { ...coverageOf(asked), ageMs: 0, isTruncated: groups.cut !== null };
      evaluated.set(sql, { askedMs, result: { rows: plan.rowsOf(groups), ...rest } });
      const lease = this.#leases.get(sql);
      if (!lease) continue;
      this.#isPrompt ||= !this.#evaluated.has(sql);
      lease.unwantedRounds = wanted.includes(at) ? 0 : lease.unwantedRounds + 1;
      if (lease.unwantedRounds === UNWANTED_ROUNDS_MAX) this.#leases.delete(sql);
    }
    this.#evaluated = evaluated;
  }

  #plans(): Map<string, QueryPlan> {
    const plans = new Map([...this.#leases].map(([sql, { plan }]) => [sql, plan]));
    for (const { mode, definition } of this.#loops.ofRing) {
      const { query } = definition.of;
      if (query !== undefined && mode !== 'off') plans.set(query, this.#planOfLoop(query));
    }
    return plans;
  }

  #planOfLoop(sql: string): QueryPlan {
    const plan = this.#loopPlans.get(sql) ?? planQuery(sql);
    this.#loopPlans.set(sql, plan);
    return plan;
  }

  #question(texts: readonly string[]): Round {
    const nowMs = this.#ring.environment.now();
    // The results of the loops' queries stay in the host.
    const last = texts.map(sql => (this.#leases.has(sql) ? this.#evaluated.get(sql) : undefined));
    const allRows = last.map(each => each?.result.rows ?? []);
    const counts = countsThatFit(allRows, BYTES_MAX - sizeOf(texts) - 100 * texts.length);
    const queries = texts.map((sql, at) => {
      const { result, askedMs = 0 } = last[at] ?? {};
      if (!result) return { sql, result: null };
      const rows = result.rows.slice(0, counts[at]);
      const isTruncated = result.isTruncated || rows.length < result.rows.length;
      return { sql, result: { ...result, rows, isTruncated, ageMs: nowMs - askedMs } };
    });
    const goals = this.#loops.all.flatMap(({ name, outer }): Round['goals'] =>
      outer?.loop.definition.of.scope === 'ring' && outer.middle !== null
        ? [[name, outer.middle]]
        : [],
    );
    return { term: this.#term, queries, loops: this.#summaries(3), goals };
  }

  #summaries(entryCount: number): LoopSummary[] {
    const summaries = this.#loops.ofRing.map(({ name, state, reason, samples, journal }) => ({
      name,
      state,
      reason,
      sample: samples.at(-1) ?? null,
      journal: journal.slice(Math.max(0, journal.length - entryCount)),
    }));
    const isSmall = entryCount === 0 || sizeOf(summaries) <= SUMMARIES_BYTES_MAX;
    return isSmall ? summaries : this.#summaries(entryCount - 1);
  }
}
