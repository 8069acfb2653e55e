import * as v from 'valibot';
import { sharedTime } from '../../../kit/time/index.ts';
import type { PeerId, Value } from '../../../index.ts';
import { hasActivity } from '../../../kit/activity.ts';
import { compareVersions } from '../../../kit/versions.ts';
import { sleep } from '../../../kit/waiting.ts';
import type { Kit } from '../kit.ts';
import type { DetectContext, Order, Sample, Situation } from '../loop/definition.ts';
import { sumOf } from '../numbers.ts';
import { quantitySchema } from '../schemas.ts';
import type { Interruptions } from './interruptions.ts';
import { isServing, numberField, numberIn, shortId, validReports } from './shared.ts';
import { TypedInput } from './typed-input.ts';
import type { Withdrawal } from './withdrawal.ts';

export interface RejuvenationSettings {
  /** A tab that has run for longer is restarted. Default: one day. */
  readonly ageMsMax: number;
  /** A tab that has run for less is never restarted. Default 300,000. */
  readonly ageMsMin: number;
  /** A tab whose heap exceeds this share of its limit is restarted. Only Chromium tells. Default 0.8. */
  readonly heapShareMax: number;
  /** Whether only hidden tabs are restarted. Default true. */
  readonly isHiddenOnly: boolean;
}

const SETTINGS = v.object({
  ageMsMax: numberField(86_400_000, 60_000),
  ageMsMin: numberField(300_000, 0),
  heapShareMax: numberField(0.8, 0.01, 1),
  isHiddenOnly: v.optional(v.boolean(), true),
});

const QUERY = `SELECT version, count(*) AS tabs, sum(isWorn) AS worn, sum(mayRestart) AS able,
  sum(unsettled) AS unsettled FROM tabs GROUP BY version`;

const REPORT = v.object({ reason: v.string(), isOutdated: v.boolean(), ageMs: quantitySchema });

/** `tried`: the tabs that were restarted for `version`. A cache may give them the old page again. */
const MEMORY = v.object({
  version: v.string(),
  tried: v.array(v.string()),
  tabCount: quantitySchema,
  atMs: quantitySchema,
});
const NO_MEMORY = { version: '', tried: [], tabCount: 0, atMs: 0 };
const TRIED_COUNT_MAX = 256;

/** After this time a tab that has not returned from its restart no longer delays the next one. */
const RETURN_MS_MAX = 60_000;

/** How long a tab waits for others to take its replicas. The ring may have no other member. */
const DRAIN_MS_MAX = 20_000;
const DRAIN_POLL_MS = 250;

/** If the page still runs this long after `restart`, it takes objects and replicas again. */
const RESTART_MS_MAX = 30_000;

type Memory = v.InferOutput<typeof MEMORY>;
type Detail = { readonly peer: PeerId; readonly reason: string; readonly memory: Memory } | null;

type Parts = {
  readonly restart: (() => unknown) | undefined;
  readonly version: string | undefined;
  readonly interruptions: Interruptions;
  readonly withdrawal: Withdrawal;
};

/** Restarts worn and outdated tabs, one at a time. */
export function startRejuvenation(kit: Kit, parts: Parts): void {
  const settings = kit.section<RejuvenationSettings>('rejuvenation', SETTINGS);
  const tab = new Tab(kit, parts, settings);
  kit.commandLoop<Detail, null>({
    name: 'rejuvenation',
    scope: 'ring',
    domain: 'replicas',
    mode: parts.restart ? 'on' : 'advise',
    everyMs: 1_000,
    label: 'tabs that need a restart',
    goal: { max: 0 },
    query: QUERY,
    report: newest => tab.report(newest),
    detect: context => detect(context, sharedTime(kit.ring).now()),
    analyse,
    actuator: { name: 'restart', settleMs: 3_000, apply: () => tab.restart() },
  });
  kit.attributes(() => ({ isWorn: tab.wear() ? 1 : 0, mayRestart: tab.mayRestart() ? 1 : 0 }));
}

async function detect(context: DetectContext, nowMs: number): Promise<Sample<Detail>> {
  const { rows } = context.result;
  const sum = (column: string, of = rows): number => sumOf(of, row => numberIn(row, column));
  const versions = rows.flatMap(({ version }) => (typeof version === 'string' ? [version] : []));
  const newest = versions.sort(compareVersions).at(-1) ?? '';
  const outdated = rows.filter(({ version }) => isEarlier(version, newest));
  const current = rows.filter(row => !outdated.includes(row));
  const value = sum('tabs', outdated) + sum('worn', current);
  const last: Memory = v.is(MEMORY, context.memory) ? context.memory : NO_MEMORY;
  const isAwaited = sum('tabs') < last.tabCount && Math.abs(nowMs - last.atMs) < RETURN_MS_MAX;
  if (value === 0 || sum('able') === 0 || sum('unsettled') > 0 || isAwaited) {
    return { value, detail: null };
  }
  const tried = last.version === newest ? last.tried : [];
  const [oldest] = validReports(await context.collect(newest), REPORT)
    .filter(({ peer, isOutdated }) => !isOutdated || !tried.includes(shortId(peer)))
    .sort((a, b) => b.ageMs - a.ageMs);
  if (!oldest) return { value, detail: null };
  const memory = {
    version: newest,
    tried: [...tried, shortId(oldest.peer)].slice(-TRIED_COUNT_MAX),
    tabCount: sum('tabs'),
    atMs: nowMs,
  };
  return { value, detail: { peer: oldest.peer, reason: oldest.reason, memory } };
}

function isEarlier(version: unknown, newest: string): boolean {
  return typeof version === 'string' && compareVersions(version, newest) < 0;
}

function analyse({ detail }: Situation<Detail>): Order<null> | null {
  if (!detail) return null;
  const { peer: tab, memory, reason } = detail;
  return { tab, command: null, memory, why: `${reason}: restart the tab` };
}

/** The part of the loop that runs in every tab. */
class Tab {
  readonly #kit: Kit;
  readonly #parts: Parts;
  readonly #settings: () => RejuvenationSettings;
  readonly #startMs: number;
  readonly #typedInput: TypedInput;
  #hasStoreFailed = false;

  constructor(kit: Kit, parts: Parts, settings: () => RejuvenationSettings) {
    const { ring } = kit;
    this.#kit = kit;
    this.#parts = parts;
    this.#settings = settings;
    this.#startMs = ring.environment.now();
    this.#typedInput = new TypedInput(kit.signal);
    const stop = ring.on('problem', ({ error }) => {
      this.#hasStoreFailed ||= error.code === 'store-failed';
    });
    kit.onClose(stop);
  }

  get #ageMs(): number {
    return this.#kit.ring.environment.now() - this.#startMs;
  }

  /** Why the tab needs a restart, whatever its version; null if it needs none. */
  wear(): string | null {
    const { ageMsMax, heapShareMax } = this.#settings();
    if (this.#hasStoreFailed) return 'its storage has failed';
    if (heapShare() > heapShareMax) return `its heap is ${Math.round(100 * heapShare())} % full`;
    return this.#ageMs > ageMsMax
      ? `it has run for ${Math.round(this.#ageMs / 60_000)} minutes`
      : null;
  }

  /** Advice is also given for tabs that have no `restart`. */
  mayRestart(): boolean {
    const { ageMsMin, isHiddenOnly } = this.#settings();
    const isAble =
      this.#parts.restart !== undefined || this.#kit.modeOf('rejuvenation') === 'advise';
    const isUnseen = !isHiddenOnly || typeof document === 'undefined' || document.hidden;
    return isAble && this.#ageMs >= ageMsMin && isUnseen && !this.#isInUse();
  }

  /** Whether a restart would lose typed input, or break a broadcast or a transfer. */
  #isInUse(): boolean {
    const { ring } = this.#kit;
    return this.#typedInput.exists || hasActivity(ring) || Boolean(ring.snapshot().pipes?.length);
  }

  report(newest: Value): Value {
    const { version } = this.#parts;
    const wear = this.wear();
    const isOutdated = wear === null && typeof newest === 'string' && isEarlier(version, newest);
    const reason = isOutdated ? `it runs version ${version}, and ${newest} is out` : wear;
    const isReady = this.mayRestart() && isServing(this.#kit.ring);
    return reason !== null && isReady
      ? { reason, isOutdated, ageMs: Math.round(this.#ageMs) }
      : null;
  }

  restart(): void {
    this.#parts.interruptions.start('rejuvenation', () => this.#handOverAndRestart());
  }

  async #handOverAndRestart(): Promise<void> {
    const { ring, signal } = this.#kit;
    const { restart, withdrawal } = this.#parts;
    const { role, environment } = ring;
    const mustDrain = role !== 'guest' && this.#isNeededForMajority();
    try {
      if (mustDrain) ring.setRole('guest');
      await withdrawal.begin('rejuvenation');
      const endMs = environment.now() + (mustDrain ? DRAIN_MS_MAX : 0);
      const isDrained = (): boolean =>
        isServing(ring) && ring.snapshot().replicas.activeCells === 0;
      while (!signal.aborted && environment.now() < endMs && !isDrained()) {
        await sleep(environment, DRAIN_POLL_MS, signal);
      }
      // The user may have returned to the tab in the meantime, or a transfer may have begun.
      if (!signal.aborted && this.mayRestart()) await restart?.();
    } finally {
      const resume = (): void => {
        if (ring.status === 'left') return;
        if (mustDrain && ring.role === 'guest') ring.setRole(role);
        withdrawal.end('rejuvenation');
      };
      sleep(environment, RESTART_MS_MAX, signal)
        .then(resume)
        .catch(error => this.#kit.fail('rejuvenation', error));
    }
  }

  /** Whether some keys would wait for this tab during its restart, as in a ring with fewer tabs than replicas. */
  #isNeededForMajority(): boolean {
    const { status, successors, replicas } = this.#kit.ring.snapshot();
    const holdsHalf = this.#kit
      .metrics()
      .slots.some(({ positions }) => 2 * positions.length >= replicas.degree);
    return status === 'joined' && (holdsHalf || successors.length + 1 < replicas.degree);
  }
}

function heapShare(): number {
  const { memory } = performance as {
    memory?: { usedJSHeapSize: number; jsHeapSizeLimit: number };
  };
  return memory ? memory.usedJSHeapSize / memory.jsHeapSizeLimit : 0;
}
