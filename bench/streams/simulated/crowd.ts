import { Audience, type Viewer } from './audience.ts';
import { DEADLINE_MS } from './screen.ts';

const GATHER_MS = 10_000;
/** The bytes of 30 frames a second in fewer messages, which halves the cost of a run. */
const FRAME_RATE = 12;
const MEAN_STAY_MS = 120_000;
/** A viewer's pictures count from its first one, or from this long after it has come. */
const JOIN_MS_MAX = 5_000;

/** The figures of one run. */
export interface CrowdResult {
  /** Viewers that did not play 10 s after the last one came. */
  readonly missingAfterJoin: number;
  /** Under churn: the share of base frames that arrived within a second. */
  readonly baseInTime: number;
  /** Under churn: the share of viewers that got 95 % of their pictures within a second. */
  readonly viewersInTime: number;
  /** Under churn: the greatest depth over the best possible one, as the mean and the peak of each second's value. */
  readonly depthRatio: number;
  readonly depthRatioMax: number;
  readonly departures: number;
  /** Viewers that did not play 5 s after half had left. */
  readonly missingAfterExodus: number;
  readonly uploadRatioMax: number;
  readonly queuedMsMax: number;
}

/** The targets that a run has missed. */
export function missedTargets(result: CrowdResult): string[] {
  const met = {
    missingAfterJoin: result.missingAfterJoin === 0,
    baseInTime: result.baseInTime >= 0.98,
    viewersInTime: result.viewersInTime >= 0.95,
    depthRatioMax: result.depthRatioMax <= 2,
    missingAfterExodus: result.missingAfterExodus === 0,
    queuedMsMax: result.queuedMsMax <= 2_000,
  };
  const names = Object.keys(met) as (keyof typeof met)[];
  return names.filter(name => !met[name]).map(name => `${name} is ${result[name]}`);
}

/** All viewers join within 10 s. Then they come and go for a while. Then half leave at once. */
export function runCrowd(seed: number, count: number, churnMs = 30_000): CrowdResult {
  const audience = new Audience(seed, { frameRate: FRAME_RATE });
  const missing = (): number => audience.viewers.size - audience.playing().length;
  audience.gather(count, GATHER_MS);
  audience.run(10_000);
  const missingAfterJoin = missing();
  const churned = churn(audience, churnMs);
  const half = audience.random.sample([...audience.viewers], count / 2);
  for (const [i, viewer] of half.entries()) audience.remove(viewer, i % 2 ? 'close' : 'crash');
  audience.run(5_000);
  const [{ uploadRatioMax }, { queuedMsMax }] = [audience, audience.internet];
  return {
    missingAfterJoin,
    ...churned,
    missingAfterExodus: missing(),
    uploadRatioMax,
    queuedMsMax,
  };
}

type ChurnResult = Pick<
  CrowdResult,
  'baseInTime' | 'viewersInTime' | 'depthRatio' | 'depthRatioMax' | 'departures'
>;

/** Each viewer that leaves is replaced by a new one. Half of them crash. */
function churn(audience: Audience, durationMs: number): ChurnResult {
  const { random, viewers, nowMs: startMs } = audience;
  const sums = { expected: 0, inTime: 0, viewers: 0, viewersInTime: 0, departures: 0 };
  const account = ({ screen, joinedAtMs }: Viewer): void => {
    const playsAtMs = Math.min(screen.firstPictureAtMs ?? Infinity, joinedAtMs + JOIN_MS_MAX);
    const [fromMs, toMs] = [Math.max(startMs, playsAtMs), audience.nowMs - DEADLINE_MS];
    if (toMs <= fromMs) return;
    // The frames of the last second may still be on their way, and count neither way.
    const expected = audience.baseTimesMs.filter(ms => ms >= fromMs && ms <= toMs).length;
    sums.expected += expected;
    sums.inTime += screen.baseInTimeUntil(toMs);
    sums.viewers++;
    if (screen.latePictures < 0.05 * screen.pictures) sums.viewersInTime++;
  };
  const replaceOne = (): void => {
    if (audience.nowMs >= startMs + durationMs) return;
    const viewer = random.pick([...viewers]);
    account(viewer);
    audience.remove(viewer, sums.departures++ % 2 ? 'close' : 'crash');
    audience.join();
    audience.internet.clock.after(random.exponential(MEAN_STAY_MS / viewers.size), replaceOne);
  };
  audience.resetScreens();
  replaceOne();
  const ratios: number[] = [];
  while (audience.nowMs < startMs + durationMs) {
    audience.run(1_000);
    ratios.push(audience.depth / audience.bestDepth);
  }
  for (const viewer of viewers) account(viewer);
  return {
    baseInTime: sums.inTime / sums.expected,
    viewersInTime: sums.viewersInTime / sums.viewers,
    depthRatio: ratios.reduce((sum, ratio) => sum + ratio) / ratios.length,
    depthRatioMax: Math.max(...ratios),
    departures: sums.departures,
  };
}

/** The moves and changes of level in each period of a run in which no viewer comes or goes. */
export function runSteady(seed: number, count: number, periodsMs: readonly number[]): number[] {
  const audience = new Audience(seed, { frameRate: FRAME_RATE });
  // One viewer in twenty states a budget that its line does not have.
  for (let i = 0; i < count / 20; i++) {
    const setup = { uploadKbps: 2_200, uplinkKbps: audience.random.between(900, 1_800) };
    audience.internet.clock.after(audience.random.between(0, GATHER_MS), () =>
      audience.join(setup),
    );
  }
  audience.gather(count - count / 20, GATHER_MS);
  return periodsMs.map(periodMs => {
    const before = audience.moves + audience.levelChanges;
    audience.run(periodMs);
    return audience.moves + audience.levelChanges - before;
  });
}
