import * as v from 'valibot';
import type { PeerId, Tabring, Value } from '../../../index.ts';
import { fitGroups, NO_GROUPS } from '../aggregation/groups.ts';
import { planQuery, type QueryPlan } from '../aggregation/query-plan.ts';
import type { TabRow } from '../aggregation/tab-row.ts';
import { ManagementError } from '../errors.ts';
import { actuate } from '../loop/decide.ts';
import type { LoopSet } from '../loop/loop-set.ts';
import type { Runtime } from '../loop/runner.ts';
import { fitReports, mergeClaimAnswers, mergeReports, mergeRoundAnswers } from './merges.ts';
import {
  applySchema,
  claimSchema,
  collectSchema,
  HANDLERS,
  roundSchema,
  type ApplyMessage,
  type ClaimAnswer,
  type ClaimMessage,
  type PackedReports,
  type Round,
  type RoundAnswer,
  type Term,
} from './messages.ts';
import type { StandingQueries } from './standing-queries.ts';

const REMEMBERED_MAX = 64;

export interface MemberParts {
  readonly ring: Tabring;
  readonly loops: LoopSet;
  readonly runtime: Runtime;
  readonly row: TabRow;
  readonly queries: StandingQueries;
  isWatched(): boolean;
}

/** What every tab does for the host of the ring loops. It refuses a host once it has heard of a later one. */
export class Member {
  readonly #parts: MemberParts;
  readonly #epochs = new Map<string, number>();
  readonly #applied = new Map<string, Promise<void>>();
  #plans = new Map<string, QueryPlan>();

  constructor(parts: MemberParts) {
    this.#parts = parts;
  }

  /** Adds the handlers. Returns functions that remove them. */
  listen(): (() => void)[] {
    const { ring } = this.#parts;
    const onRound = (round: Value, from: PeerId): RoundAnswer =>
      this.#onRound(v.parse(roundSchema, round, { abortEarly: true }), from);
    const onClaim = (claim: Value): ClaimAnswer =>
      this.#onClaim(v.parse(claimSchema, claim, { abortEarly: true }));
    const onCollect = (message: Value): Promise<PackedReports> => this.#onCollect(message);
    const onApply = (message: Value): Promise<null> =>
      this.apply(v.parse(applySchema, message, { abortEarly: true })).then(() => null);
    return [
      ring.handle(HANDLERS.round, onRound, { merge: mergeRoundAnswers }),
      ring.handle(HANDLERS.claim, onClaim, { merge: mergeClaimAnswers }),
      ring.handle(HANDLERS.collect, onCollect, { merge: mergeReports }),
      ring.handle(HANDLERS.apply, onApply),
    ];
  }

  /** Applies an action of a ring loop, once for each id. */
  async apply({ term, loop, action: { id, effect } }: ApplyMessage): Promise<void> {
    this.#admit(term);
    const { definition } = this.#parts.loops.get(loop);
    const applied = this.#applied.get(id) ?? actuate(definition, effect, { id, epoch: term.epoch });
    remember(this.#applied, id, applied);
    await applied;
  }

  #admit({ birth, epoch }: Term): void {
    const known = this.#epochs.get(birth) ?? 0;
    if (epoch < known) {
      throw new ManagementError('stale-epoch', `epoch ${epoch} was replaced by epoch ${known}`);
    }
    remember(this.#epochs, birth, epoch);
  }

  #onRound(round: Round, host: PeerId): RoundAnswer {
    const { ring, row, queries, runtime } = this.#parts;
    this.#admit(round.term);
    if (host !== ring.id) this.#follow(round);
    runtime.onStatus();
    const wanted = queries.onRound(round, host);
    const known = this.#plans;
    this.#plans = new Map(round.queries.map(({ sql }) => [sql, known.get(sql) ?? planQuery(sql)]));
    const own = round.queries.length > 0 ? row.read() : new Map<string, null>();
    const answers = round.queries.map(
      ({ sql }) => this.#plans.get(sql)?.groupsOf(own) ?? NO_GROUPS,
    );
    return { answers: fitGroups(answers), wanted, isWatched: this.#parts.isWatched() };
  }

  /** Copies what the host knows of the ring loops. */
  #follow({ loops: summaries, goals }: Round): void {
    const { loops } = this.#parts;
    for (const { name, state, reason, sample, journal } of summaries) {
      const loop = loops.find(name);
      if (loop?.definition.of.scope !== 'ring') continue;
      Object.assign(loop, { state, reason });
      if (sample) loop.addSample(sample);
      for (const entry of journal) loop.addEntry(entry);
    }
    const middles = new Map(goals);
    for (const { name, outer } of loops.all) {
      if (outer?.loop.definition.of.scope === 'ring') outer.middle = middles.get(name) ?? null;
    }
  }

  #onClaim({ term, step, claimant, ...times }: ClaimMessage): ClaimAnswer {
    const { ring, runtime } = this.#parts;
    this.#admit(term);
    if (step === 'release') runtime.gate.release(claimant.name);
    if (step === 'settle') runtime.gate.settle(claimant, times.holdMs);
    return {
      blocker: step === 'request' ? runtime.gate.request(claimant, times) : null,
      isMerging: ring.snapshot().merging !== null,
      isMajorityMissing: ring.missing !== null,
    };
  }

  async #onCollect(message: Value): Promise<PackedReports> {
    const { ring, loops } = this.#parts;
    const { loop, question } = v.parse(collectSchema, message, { abortEarly: true });
    const report = (await loops.get(loop).definition.of.report?.(question)) ?? null;
    return fitReports({ reports: report === null ? [] : [[ring.id, report]], isTruncated: false });
  }
}

/** Sets an entry, and forgets the least recently set one if the map is full. */
function remember<T>(map: Map<string, T>, key: string, value: T): void {
  map.delete(key);
  map.set(key, value);
  const [oldest] = map.keys();
  if (map.size > REMEMBERED_MAX && oldest !== undefined) map.delete(oldest);
}
