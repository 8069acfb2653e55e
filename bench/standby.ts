import type { Tabring } from '../src/index.ts';
import { Simulation } from '../src/simulation/index.ts';

const BROWSER_COUNT = 12;
const PUT_COUNT = 200;

/** Long enough for the placement to settle, and for the first copies. */
const SETTLE_MS = 40_000;

type Case = {
  readonly latencyMs: number;
  readonly valueBytes: number;
  readonly uplinkKbps?: number;
};

const CASES: readonly Case[] = [
  { latencyMs: 1, valueBytes: 100 },
  { latencyMs: 1, valueBytes: 10_000 },
  { latencyMs: 25, valueBytes: 100 },
  { latencyMs: 25, valueBytes: 100, uplinkKbps: 10_000 },
  { latencyMs: 25, valueBytes: 10_000, uplinkKbps: 10_000 },
];

/** The mean time of a put, while an owner and a browser that is none write one value after the other. */
function meanPutMs(
  { latencyMs, valueBytes, uplinkKbps }: Case,
  hasCopies: boolean,
): Promise<number> {
  const sim = new Simulation({
    seed: 1,
    slotCount: 16,
    network: { latency: { type: 'uniform', minMs: 0.9 * latencyMs, maxMs: 1.1 * latencyMs } },
    // The simulator models either processors or lines.
    ...(uplinkKbps === undefined && { processors: { peersPerMachine: 1 } }),
    config: { replicas: hasCopies ? {} : { standbyBytesMax: 0 } },
  });
  return sim.drive(async () => {
    const rings: Tabring[] = [];
    while (rings.length < BROWSER_COUNT) {
      rings.push(await sim.join({ network: 'standby', role: 'member' }));
      await sim.sleep(300);
    }
    const writers = rings.filter((_, i) => i === 1 || i === BROWSER_COUNT - 1);
    await writers[0]?.put('first', true);
    await sim.sleep(SETTLE_MS);
    if (uplinkKbps) for (const ring of rings) sim.setBandwidth(ring, { uplinkKbps });
    let totalMs = 0;
    const write = async (ring: Tabring): Promise<void> => {
      const fromMs = sim.nowMs;
      for (let i = 0; i < PUT_COUNT; i++) await ring.put(`${ring.id} ${i}`, 'x'.repeat(valueBytes));
      totalMs += sim.nowMs - fromMs;
    };
    await Promise.all(writers.map(write));
    const copyCount = rings.filter(ring => ring.snapshot().standby?.isCurrent).length;
    if (copyCount !== (hasCopies ? BROWSER_COUNT - 4 : 0)) {
      throw new Error(`${copyCount} browsers have a current standby copy`);
    }
    return totalMs / (writers.length * PUT_COUNT);
  });
}

/** What eight standby copies add to the time of a put among twelve simulated browsers. */
export async function measure(): Promise<string> {
  const rows = [
    '| one way | limit | value | without | with | slower by |',
    '|---|---|---|---|---|---|',
  ];
  for (const one of CASES) {
    const [withoutMs, withMs] = [await meanPutMs(one, false), await meanPutMs(one, true)];
    const cells = [
      `${one.latencyMs} ms`,
      one.uplinkKbps ? `uplinks of ${one.uplinkKbps / 1_000} Mbit/s` : 'processors',
      `${one.valueBytes.toLocaleString('en')} bytes`,
      `${withoutMs.toFixed(1)} ms`,
      `${withMs.toFixed(1)} ms`,
      `${(100 * (withMs / withoutMs - 1)).toFixed(1)} %`,
    ];
    rows.push(`| ${cells.join(' | ')} |`);
  }
  return rows.join('\n');
}
