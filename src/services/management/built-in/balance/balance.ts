import * as v from 'valibot';
import { idOf, SPACE, type PeerId } from '../../../../index.ts';
import type { Kit } from '../../kit.ts';
import type { DetectContext, Order, Sample, Situation } from '../../loop/definition.ts';
import { sumOf } from '../../numbers.ts';
import type { Interruptions } from '../interruptions.ts';
import { numberField, numberIn, position, validReports } from '../shared.ts';
import { SLOT_COUNT } from './circle.ts';
import { planRelocation, type BalanceSituation } from './plan.ts';
import { placementRoleOf, REPORT, reportOf, type SlotReport } from './report.ts';
import { SlotLoads } from './slot-loads.ts';

export interface BalanceSettings {
  /** The largest load of a member, as a multiple of the mean. Default 1.4. */
  readonly spreadMax: number;
  /** A move must lower the sum of squared loads by more than this; the mean load is 1. Default 0.05. */
  readonly moveCost: number;
  /** No tab moves until the set of members has been the same for this long. Default 30,000. */
  readonly quietMs: number;
  /** Bytes count as load only if a member holds this many on average. Default 65,536. */
  readonly bytesMin: number;
  /** Requests count as load only if a member serves this many on average. Default 20. */
  readonly requestsPerSecondMin: number;
}

const SETTINGS = v.object({
  spreadMax: numberField(1.4, 1.05, 100),
  moveCost: numberField(0.05, 0.01, 100),
  quietMs: numberField(30_000, 0),
  bytesMin: numberField(65_536, 1),
  requestsPerSecondMin: numberField(20, 1),
});

const QUERY = `SELECT count(*) AS members, sum(balanceTag) AS tags, sum(unsettled) AS unsettled,
  max(balanceBytes) AS bytesMax, avg(balanceBytes) AS bytesMean,
  max(balanceRate) AS rateMax, avg(balanceRate) AS rateMean FROM tabs WHERE role = 'member'`;

const COMMAND = v.object({ position });

/** Null while the loop must not plan. */
type Detail = BalanceSituation | null;

/** Moves one tab at a time to another position, until no member has much more load than the mean. */
export function startBalance(kit: Kit, interruptions: Interruptions): void {
  const { ring } = kit;
  const settings = kit.section<BalanceSettings>('balance', SETTINGS);
  const loads = new SlotLoads();
  kit.attributes(() => {
    const snapshot = ring.snapshot();
    // The empty peers of siblings must not lower the mean.
    if (placementRoleOf(snapshot) !== snapshot.role) return {};
    const slots = kit.modeOf('balance') === 'off' ? [] : loads.read(kit.metrics());
    return {
      balanceTag: idOf(ring.id) % 2 ** 30,
      balanceBytes: sumOf(slots, slot => slot.bytes * slot.positions.length),
      balanceRate: sumOf(slots, slot => slot.requestsPerSecond * slot.positions.length),
    };
  });
  kit.commandLoop<Detail, { position: number }>({
    name: 'balance',
    scope: 'ring',
    domain: 'replicas',
    rank: 'balance',
    everyMs: 1_000,
    label: 'largest load of a member, as a multiple of the mean',
    goal: () => ({ max: settings().spreadMax }),
    query: QUERY,
    report: () => reportOf(kit, loads.read(kit.metrics())),
    detect: detectorOf(kit, settings),
    analyse: situation => analyse(situation, settings()),
    actuator: {
      name: 'position',
      settleMs: 5_000,
      isPlacement: true,
      apply(command) {
        const target = v.parse(COMMAND, command, { abortEarly: true }).position;
        if (target !== ring.position) interruptions.start('balance', () => ring.relocate(target));
      },
    },
  });
}

function detectorOf(
  { ring }: Kit,
  settings: () => BalanceSettings,
): (context: DetectContext) => Promise<Sample<Detail>> {
  /** A checksum of the members' ids, and when it was first seen. */
  let seen = { tags: -1, sinceMs: 0 };
  return async context => {
    const { spreadMax, quietMs, bytesMin, requestsPerSecondMin } = settings();
    const of = (column: string): number => numberIn(context.result.rows[0], column);
    const nowMs = ring.environment.now();
    if (of('tags') !== seen.tags) seen = { tags: of('tags'), sinceMs: nowMs };
    // Compact placement puts all load on a few owners on purpose, and no position changes that.
    if (ring.snapshot().placement === 'compact') return { value: 1, detail: null };
    const counts = {
      bytes: of('bytesMean') >= bytesMin,
      rate: of('rateMean') >= requestsPerSecondMin,
    };
    const value = Math.max(
      1,
      counts.bytes ? of('bytesMax') / of('bytesMean') : 0,
      counts.rate ? of('rateMax') / of('rateMean') : 0,
    );
    const isQuiet = nowMs - seen.sinceMs >= quietMs && of('unsettled') === 0;
    if (value <= spreadMax || !isQuiet) return { value, detail: null };
    const collected = await context.collect();
    const reports = validReports(collected, REPORT);
    // A plan needs the position of every member. Always-on peers own replicas by a rule that ignores positions.
    const isComplete = collected.unanswered === 0 && reports.length === collected.reports.length;
    if (!isComplete || reports.some(({ role }) => role === 'always-on' || role === 'adopter')) {
      return { value, detail: null };
    }
    const members = reports.filter(({ role }) => role === 'member');
    const slots = reports.flatMap(report => report.slots);
    const weights = weightsOf(slots, counts);
    return { value, detail: { members, weights, degree: ring.snapshot().replicas.degree } };
  };
}

/** Each slot's share of the bytes or of the requests, whichever is larger. */
function weightsOf(
  slots: readonly SlotReport[],
  counts: { readonly bytes: boolean; readonly rate: boolean },
): number[] {
  const allBytes = (counts.bytes && sumOf(slots, ([, bytes]) => bytes)) || Infinity;
  const allRates = (counts.rate && sumOf(slots, ([, , rate]) => rate)) || Infinity;
  const bySlot = new Map(
    slots.map(([slot, bytes, rate]) => [slot, Math.max(bytes / allBytes, rate / allRates)]),
  );
  return Array.from({ length: SLOT_COUNT }, (_, slot) => bySlot.get(slot) ?? 0);
}

function analyse(
  { value, goal, detail }: Situation<Detail>,
  { spreadMax, moveCost }: BalanceSettings,
): Order<{ position: number }> | null {
  const move = detail && planRelocation(detail, { spreadMax: goal.max ?? spreadMax, moveCost });
  if (!move) return null;
  const place = `${((100 * move.position) / SPACE).toFixed(1)} % of the ring`;
  return {
    tab: move.peer as PeerId,
    command: { position: move.position },
    cost: move.cost,
    why: `a member has ${value.toFixed(2)} times the mean load: move a tab to ${place} (1 of ${move.moveCount} planned moves)`,
  };
}
