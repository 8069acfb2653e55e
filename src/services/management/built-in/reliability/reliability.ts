import * as v from 'valibot';
import type { PeerId, Role, Value } from '../../../../index.ts';
import type { Attributes } from '../../aggregation/query-result.ts';
import type { Kit } from '../../kit.ts';
import type { DetectContext, Order, Sample } from '../../loop/definition.ts';
import { quantitySchema } from '../../schemas.ts';
import type { Interruptions } from '../interruptions.ts';
import {
  isOnRing,
  numberField,
  numberIn,
  position,
  repeat,
  shortId,
  validReports,
  whenStopped,
} from '../shared.ts';
import { roleChanges, type RoleChange, type Testimony } from './reputation.ts';
import { Standby } from './standby.ts';
import { OBSERVE_MS, type Witness } from './witness.ts';

export interface ReliabilitySettings {
  /** A stop of a tab's event loop counts as a pause from this length on. Default 1,000. */
  readonly pauseMs: number;
  /** A member with more recent incidents than this becomes a guest. Default 3. */
  readonly incidentsMax: number;
  /** A demoted tab returns after this time without a pause. It doubles with each recent demotion. Default 120,000. */
  readonly returnMs: number;
  /** For this long a tab has no say about others, and is not promoted. Default 60,000. */
  readonly newcomerMs: number;
}

const SETTINGS = v.object({
  pauseMs: numberField(1_000, 500),
  incidentsMax: numberField(3, 1),
  returnMs: numberField(120_000, 1_000),
  newcomerMs: numberField(60_000, 0),
});

/** Tabs report only on this many suspects at a time, and as a list: all reports must fit into 48 KiB. */
const SUSPECT_COUNT_MAX = 3;
const SUSPECTS = v.pipe(v.array(v.string()), v.maxLength(SUSPECT_COUNT_MAX));

const QUERY = `SELECT suspect, count(*) AS tabs FROM tabs WHERE roleNews = 1 GROUP BY suspect`;

const REPORT = v.pipe(
  v.tuple([
    v.string(),
    v.string(),
    position,
    v.boolean(),
    quantitySchema,
    v.picklist(['no', 'demoted', 'ready', 'new']),
    v.record(v.string(), quantitySchema),
  ]),
  v.transform(([browser, role, at, isNewcomer, pauses, standby, incidents]) => ({
    browser,
    role,
    position: at,
    isNewcomer,
    pauses,
    standby,
    incidents,
  })),
);

const COMMAND = v.object({
  type: v.picklist(['demote', 'promote']),
  position: v.nullable(position),
});

type Command = v.InferOutput<typeof COMMAND>;

type Parts = {
  readonly witness: Witness;
  readonly interruptions: Interruptions;
  readonly promoteTo: Role | undefined;
};

/** Makes guests of members that pause or vote late, and promotes waiting guests one at a time. */
export function startReliability(kit: Kit, parts: Parts): void {
  const settings = kit.section<ReliabilitySettings>('reliability', SETTINGS);
  const tab = new Tab(kit, parts, settings);
  kit.commandLoop<RoleChange | undefined, Command>({
    name: 'reliability',
    scope: 'ring',
    domain: 'replicas',
    rank: 'protection',
    everyMs: 1_000,
    label: 'tabs whose role should change',
    goal: { max: 0 },
    query: QUERY,
    report: suspects => tab.report(v.parse(SUSPECTS, suspects, { abortEarly: true })),
    detect: context => detect(context, kit, settings()),
    analyse: ({ detail }) => (detail ? orderOf(detail) : null),
    actuator: {
      name: 'role',
      settleMs: 5_000,
      apply: command => tab.apply(v.parse(COMMAND, command, { abortEarly: true })),
    },
  });
  kit.attributes(() => tab.news());
  repeat(kit, OBSERVE_MS, () => tab.observe());
  whenStopped(kit, 'reliability', () => tab.standby.restore());
}

async function detect(
  context: DetectContext,
  { ring }: Kit,
  { incidentsMax }: ReliabilitySettings,
): Promise<Sample<RoleChange | undefined>> {
  const { rows } = context.result;
  if (rows.length === 0) return { value: 0, detail: undefined };
  const suspects = rows
    .toSorted((a, b) => numberIn(b, 'tabs') - numberIn(a, 'tabs'))
    .flatMap(({ suspect }) => (typeof suspect === 'string' ? [suspect] : []));
  const all = validReports(await context.collect(suspects.slice(0, SUSPECT_COUNT_MAX)), REPORT);
  const changes = roleChanges(all, { degree: ring.snapshot().replicas.degree, incidentsMax });
  return { value: changes.length, detail: changes[0] };
}

function orderOf(change: RoleChange): Order<Command> {
  const tab = change.peer as PeerId;
  if (change.type === 'demote') {
    const seen = change.isOwn
      ? `has paused ${change.incidents} times`
      : `was late or silent ${change.incidents} times`;
    return {
      tab,
      command: { type: 'demote', position: null },
      why: `the tab ${seen}: make it a guest`,
    };
  }
  const reason = change.isNeeded
    ? 'there are fewer members than replicas'
    : 'the guest has waited without a pause';
  return {
    tab,
    command: { type: 'promote', position: change.position },
    why: `${reason}: let it hold replicas`,
  };
}

/** The part of the loop that runs in every tab. */
class Tab {
  readonly standby: Standby;
  readonly #kit: Kit;
  readonly #parts: Parts;
  readonly #settings: () => ReliabilitySettings;
  readonly #startMs: number;

  constructor(kit: Kit, parts: Parts, settings: () => ReliabilitySettings) {
    this.standby = new Standby(kit.ring, parts.promoteTo);
    this.#kit = kit;
    this.#parts = parts;
    this.#settings = settings;
    this.#startMs = kit.ring.environment.now();
  }

  observe(): void {
    const { ring } = this.#kit;
    if (this.#kit.modeOf('reliability') === 'off' || !isOnRing(ring)) return;
    this.#parts.witness.observe(this.#kit.metrics(), this.#settings().pauseMs);
    // A shrinking ring may soon be unable to run ring loops, so this does not wait for a command.
    const { successors, replicas } = ring.snapshot();
    if (successors.length < replicas.degree) this.standby.restore();
  }

  /** Whether the loop has a reason to ask all tabs for their reports, and the peer about which this tab complains. */
  news(): Attributes {
    const { incidentsMax } = this.#settings();
    const { pauses, incidents, standby, isNewcomer } = this.#testimony();
    const complaints = Object.entries(incidents).filter(
      ([, count]) => count > incidentsMax && !isNewcomer,
    );
    const [suspect = null] = complaints.sort((a, b) => b[1] - a[1])[0] ?? [];
    return {
      suspect,
      roleNews: standby !== 'no' || pauses > incidentsMax || suspect !== null ? 1 : 0,
    };
  }

  report(suspects: readonly string[]): Value {
    const { ring } = this.#kit;
    const { pauses, incidents, standby, isNewcomer } = this.#testimony();
    const asked = Object.fromEntries(
      Object.entries(incidents).filter(([peer]) => suspects.includes(peer)),
    );
    const browser = shortId(this.#kit.metrics().browser ?? '');
    const { role = 'guest' } = ring.snapshot();
    return [
      browser,
      ring.role === 'host' ? 'host' : role,
      ring.position,
      isNewcomer,
      pauses,
      standby,
      asked,
    ];
  }

  #testimony(): Pick<Testimony, 'pauses' | 'incidents' | 'standby' | 'isNewcomer'> {
    const { witness } = this.#parts;
    const { newcomerMs, returnMs } = this.#settings();
    const nowMs = this.#kit.ring.environment.now();
    const isNewcomer = nowMs - this.#startMs < newcomerMs;
    const standby = this.standby.state({ isNewcomer, calmSinceMs: witness.lastPauseMs }, returnMs);
    return {
      isNewcomer,
      standby,
      pauses: witness.pauses(nowMs),
      incidents: witness.incidents(nowMs),
    };
  }

  apply({ type, position: target }: Command): void {
    if (type === 'demote') return this.standby.demote();
    // In compact placement, the position does not decide which replicas a tab gets.
    const isCompact = this.#kit.ring.snapshot().placement === 'compact';
    if (target === null || isCompact) return this.standby.promote();
    this.#parts.interruptions.start('reliability', async () => {
      await this.#kit.ring.relocate(target);
      this.standby.promote();
    });
  }
}
