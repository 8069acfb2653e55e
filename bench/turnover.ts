import type { PlacementOption } from '../src/core/ring/traits.ts';
import { Simulation, type SimulatedPeer } from '../src/simulation/index.ts';
import { table } from './table.ts';

const PEOPLE = 8;
const SLOT_COUNT = 16;
const KEYS = Array.from({ length: 8 }, (_, i) => `key-${i}`);
const NETWORK = { latency: { type: 'uniform', minMs: 40, maxMs: 60 } } as const;

/** Until then the first people arrive, and their probation ends. */
const WARM_UP_MS = 100_000;
const RUN_MS = 600_000;
/** The mean time between two departures. */
const TURNOVER_MS = 60_000;
const PROBE_MS = 500;
/** A key counts as blocked if a read takes longer. */
const PATIENCE_MS = 1_000;

type Run = {
  readonly seed: number;
  readonly placement: PlacementOption;
  readonly crashShare: number;
};

/** The share of time for which a key is blocked, as a guest sees it that reads the keys in turn. */
export function blockedShare({ seed, placement, crashShare }: Run, runMs = RUN_MS): number {
  const options = { seed, slotCount: SLOT_COUNT, network: NETWORK, hasCodec: false };
  const sim = new Simulation({ ...options, hasOneNetwork: true });
  // Both placements get the same departures.
  const random = sim.random.fork();
  const arrive = (): SimulatedPeer => sim.addPeer({ role: 'auto', placement });
  const people = Array.from({ length: PEOPLE }, () => {
    sim.run(2_000);
    return arrive();
  });
  const guest = sim.addPeer({ role: 'guest', placement });
  sim.run(WARM_UP_MS - sim.nowMs);

  const turnOver = (): void => {
    const at = random.below(PEOPLE);
    const leaving = people.splice(at, 1, arrive());
    for (const tab of leaving) sim[random.next() < crashShare ? 'crash' : 'close'](tab);
    sim.after(random.exponential(TURNOVER_MS), turnOver);
  };
  sim.after(random.exponential(TURNOVER_MS), turnOver);

  const probeCount = Math.floor(runMs / PROBE_MS);
  let servedCount = 0;
  for (let probe = 0; probe < probeCount; probe++) {
    const untilMs = sim.nowMs + PATIENCE_MS;
    const read = { type: 'get', key: KEYS[probe % KEYS.length] ?? '', isLocal: false } as const;
    sim.call(
      guest,
      read,
      ({ type }) => (servedCount += Number(type === 'value' && sim.nowMs <= untilMs)),
      PATIENCE_MS,
    );
    sim.run(PROBE_MS);
  }
  sim.run(PATIENCE_MS);
  return 1 - servedCount / probeCount;
}

/** A run that is blocked for more than this share has lost a majority for good. */
const STUCK_SHARE = 0.05;

export function measure(seedCount: number): string {
  const percent = (shares: readonly number[]): string =>
    shares.length === 0
      ? ''
      : `${((100 * shares.reduce((a, b) => a + b, 0)) / shares.length).toFixed(2)} %`;
  const rows = [0, 0.3].flatMap(crashShare =>
    (['auto', 'spread'] as const).map(placement => {
      const shares = Array.from({ length: seedCount }, (_, i) =>
        blockedShare({ seed: i + 1, placement, crashShare }),
      );
      const others = shares.filter(share => share <= STUCK_SHARE);
      const name = placement === 'auto' ? 'compact' : 'spread';
      return [
        `${100 * crashShare} %`,
        name,
        percent(shares),
        `${seedCount - others.length} of ${seedCount}`,
        percent(others),
      ];
    }),
  );
  return table(
    [
      'without a goodbye',
      'placement',
      'time blocked',
      'runs above 5 %',
      'time blocked in the others',
    ],
    rows,
  );
}
