import * as v from 'valibot';
import type { PeerId } from '../../../../index.ts';
import type { Ref, Space } from '../../../objects/index.ts';
import type { Kit } from '../../kit.ts';
import type { Order, Sample } from '../../loop/definition.ts';
import { sumOf } from '../../numbers.ts';
import { isOnRing, numberField } from '../shared.ts';
import { PROBED_PEERS_MAX, type TabProbe } from '../tab-probe.ts';
import { keyOf, Traces, type Trace } from './traces.ts';
import { callers, TAKEOVER_ROUND_TRIPS, whatIf, type Choice, type Site } from './what-if.ts';
import { byLibrary } from '../../../../kit/writes.ts';

export interface PlacementSettings {
  /** The share of an object's delay that a change must save. Default 0.3. */
  readonly gainMin: number;
  /** The price of a move: over the last 20 s, a change must have saved more delay than this. Default 1,000. */
  readonly moveCostMs: number;
  /** A change must save each call at least this much. Default 10. */
  readonly savedMsMin: number;
}

const SETTINGS = v.object({
  gainMin: numberField(0.3, 0.05, 1),
  moveCostMs: numberField(1_000, 1),
  savedMsMin: numberField(10, 0),
});

/** Only the most called objects are examined, if their traces have this many periods and calls. */
const EXAMINED_COUNT_MAX = 4;
const PERIODS_MIN = 5;
const CALLS_MIN = 20;

/** How long measurements of other tabs are used, and how long a tab that refused an object is not asked again. */
const SITES_MS = 15_000;
const REFUSAL_MS = 600_000;

/** A mobile object is judged after this many takeovers, and the judgement stands for this long. */
const TAKEOVERS_JUDGED = 8;
const JUDGEMENT_MS = 10_000;

type Command = { readonly ref: Ref; readonly choice: Choice | { readonly type: 'stationary' } };
type Finding = Sample<Order<Command> | null>;

type Parts = {
  readonly space: Space;
  readonly probe: TabProbe;
  /** Whether a deployment prescribes the object's host. */
  isPrescribed(ref: Ref): Promise<boolean>;
};

const NOTHING: Finding = { value: 0, detail: null };

/** Moves the objects that this tab hosts to where their calls take least time. */
export function startPlacement(kit: Kit, parts: Parts): void {
  const settings = kit.section<PlacementSettings>('placement', SETTINGS);
  const planner = new Planner(kit, parts, settings);
  kit.commandLoop<Order<Command> | null, Command>({
    name: 'placement',
    scope: 'tab',
    domain: 'load',
    everyMs: 1_000,
    label: 'share of an object’s delay that a move would save',
    goal: () => ({ max: settings().gainMin }),
    detect: () => (isOnRing(kit.ring) ? planner.detect() : null),
    analyse: ({ detail }) => detail,
    actuator: {
      name: 'hosts',
      settleMs: 1_000,
      isPlacement: true,
      apply: command => planner.apply(command),
    },
  });
}

/** Values that are dropped after a time. */
class Expiring<T> {
  readonly #entries = new Map<string, { readonly value: T; readonly untilMs: number }>();

  live(nowMs: number): Map<string, T> {
    for (const [key, { untilMs }] of this.#entries) if (untilMs <= nowMs) this.#entries.delete(key);
    return new Map([...this.#entries].map(([key, { value }]) => [key, value]));
  }

  set(key: string, value: T, untilMs: number): void {
    this.#entries.set(key, { value, untilMs });
  }
}

class Planner {
  readonly #kit: Kit;
  readonly #parts: Parts;
  readonly #settings: () => PlacementSettings;
  readonly #traces = new Traces();
  readonly #sites = new Expiring<(Site | null)[]>();
  readonly #refusals = new Expiring<true>();
  readonly #marks = new Expiring<{ readonly epoch: number; readonly revision: number }>();
  readonly #judgements = new Expiring<Finding>();

  constructor(kit: Kit, parts: Parts, settings: () => PlacementSettings) {
    this.#kit = kit;
    this.#parts = parts;
    this.#settings = settings;
  }

  get #nowMs(): number {
    return this.#kit.ring.environment.now();
  }

  async detect(): Promise<Finding> {
    const traces = this.#traces.record(this.#parts.space.hosted());
    const busiest = traces
      .map(trace => ({ trace, calls: sumOf(callers(trace.periods), ([, calls]) => calls) }))
      .filter(({ trace, calls }) => trace.periods.length >= PERIODS_MIN && calls >= CALLS_MIN)
      .filter(({ trace }) => callers(trace.periods).some(([peer]) => peer !== this.#kit.ring.id))
      .sort((a, b) => b.calls - a.calls);
    const findings: Finding[] = [];
    for (const { trace, calls } of busiest.slice(0, EXAMINED_COUNT_MAX)) {
      findings.push(await this.#examine(trace, calls));
    }
    const restless = traces.filter(({ takeovers }) => takeovers >= TAKEOVERS_JUDGED);
    for (const trace of restless.slice(0, EXAMINED_COUNT_MAX)) await this.#judgeMobility(trace.ref);
    findings.push(...this.#judgements.live(this.#nowMs).values());
    return findings.reduce(
      (best, finding) => (finding.value > best.value ? finding : best),
      NOTHING,
    );
  }

  async apply({ ref, choice }: Command): Promise<void> {
    const { space } = this.#parts;
    this.#traces.forget(ref);
    this.#judgements.set(keyOf(ref), NOTHING, 0);
    if (choice.type !== 'move') {
      return space.setPlacement(ref, choice.type === 'mobile' ? 'mobile' : null, byLibrary());
    }
    try {
      await space.move(ref, choice.peer as PeerId);
    } catch (error) {
      this.#refusals.set(`${ref.type} ${choice.peer}`, true, this.#nowMs + REFUSAL_MS);
      throw error;
    }
  }

  async #examine({ ref, periods }: Trace, calls: number): Promise<Finding> {
    const { moveCostMs, savedMsMin } = this.#settings();
    const refusals = this.#refusals.live(this.#nowMs);
    const [host, ...others] = await this.#sitesOf(callers(periods).map(([peer]) => peer as PeerId));
    const sites = others
      .filter(site => site !== null)
      .map(site => ({
        ...site,
        mayHost: site.mayHost && !refusals.has(`${ref.type} ${site.peer}`),
      }));
    const found = host && whatIf(periods, host, sites);
    if (!found) return NOTHING;
    const { choice, stayMs, thenMs } = found;
    const savedMs = stayMs - thenMs;
    if (savedMs <= moveCostMs || savedMs < savedMsMin * calls) return NOTHING;
    if (await this.#parts.isPrescribed(ref)) return NOTHING;
    const action =
      choice.type === 'move' ? `move it to ${choice.peer}` : 'let it follow its callers';
    const why = `calls of ${keyOf(ref)} would take ${Math.round(savedMs / calls)} ms less: ${action}`;
    const cost = { before: stayMs, after: thenMs, move: moveCostMs };
    return { value: savedMs / stayMs, detail: { command: { ref, choice }, cost, why } };
  }

  /** This tab, and then the most frequent other callers. */
  async #sitesOf(byFrequency: readonly PeerId[]): Promise<(Site | null)[]> {
    const { id } = this.#kit.ring;
    const others = byFrequency.filter(peer => peer !== id).slice(0, PROBED_PEERS_MAX - 1);
    const peers = [id, ...others.sort()];
    const siteOf = async (peer: PeerId): Promise<Site | null> => {
      const facts = await this.#parts.probe.ask(peer, peers);
      if (!facts) return null;
      const known = peers.flatMap((to, i) => {
        const roundTripMs = facts.roundTripsMs[i];
        return typeof roundTripMs === 'number' ? [[to, roundTripMs] as const] : [];
      });
      const roundTripsMs = Object.fromEntries(known);
      return { peer, mayHost: facts.isOffering, lagMs: facts.lagMs, roundTripsMs };
    };
    const cached = this.#sites.live(this.#nowMs).get(peers.join());
    if (cached) return cached;
    const sites = await Promise.all(peers.map(siteOf));
    this.#sites.set(peers.join(), sites, this.#nowMs + SITES_MS);
    return sites;
  }

  /** No host sees all calls of a mobile object, but its head counts commits and takeovers. */
  async #judgeMobility(ref: Ref): Promise<void> {
    const { space } = this.#parts;
    this.#traces.forget(ref);
    if (space.classOf(ref.type)?.placement === 'mobile') return;
    const { placement, epoch, revision } = await space.inspect(ref);
    const mark = this.#marks.live(this.#nowMs).get(keyOf(ref));
    this.#marks.set(keyOf(ref), { epoch, revision }, this.#nowMs + REFUSAL_MS);
    if (placement !== 'mobile' || !mark) return;
    // In round trips: a fixed host would cost at most one for each commit.
    const cost = {
      before: TAKEOVER_ROUND_TRIPS * (epoch - mark.epoch),
      after: revision - mark.revision,
      move: 1,
    };
    if (cost.before - cost.after <= cost.move) return;
    const why = `${keyOf(ref)} changes its host every ${(cost.after / (epoch - mark.epoch)).toFixed(1)} commits: let it stay`;
    const order = { command: { ref, choice: { type: 'stationary' as const } }, cost, why };
    const finding = { value: 1 - cost.after / cost.before, detail: order };
    this.#judgements.set(keyOf(ref), finding, this.#nowMs + JUDGEMENT_MS);
  }
}
