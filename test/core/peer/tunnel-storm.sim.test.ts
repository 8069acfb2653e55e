import { expect } from 'chai';
import { Random, type Simulation } from '../../../src/simulation/index.ts';
import { runOverlay } from '../../simulation/workloads/overlay-run.ts';
import { isLong, long, seedsTo } from '../../support/scale.ts';

const STORM_MS = 12_000;
const WORKLOADS = ['append', 'bank', 'set', 'range'] as const;

type Counts = { tunnels: number; direct: number; endedByServer: number };

/** The ends of tunnels, except those of the tunnels to this peer. */
function tunnelCount(sim: Simulation, except?: string): number {
  const links = sim.livePeers.flatMap(({ id, peer }) =>
    id === except ? [] : [...(peer?.links.openLinks ?? [])],
  );
  return links.filter(([other, { kind }]) => kind === 'tunnel' && other !== except).length;
}

/** Three browsers lose WebRTC, and two of them get it back. The server restarts twice meanwhile. Returns the third one's peer. */
function changeRoutes(sim: Simulation, random: Random, counts: Counts): string {
  const hosts = random.sample([...sim.hosts.values()], 3);
  for (const [index, host] of hosts.entries()) {
    const fromMs = index === 0 ? 0 : random.between(0, 4_000);
    sim.after(fromMs, () => sim.blockWebRtc(host));
    if (index > 0) sim.after(fromMs + random.between(1_000, 7_000), () => sim.unblockWebRtc(host));
  }
  for (const atMs of [random.between(3_500, 5_000), random.between(9_000, 11_000)]) {
    sim.after(atMs, () => {
      counts.endedByServer += tunnelCount(sim);
      sim.stopSignaling();
      sim.after(random.between(50, 900), () => sim.startSignaling());
    });
  }
  const kinds = new Map<string, string>();
  sim.onStep.push(({ id, peer }) => {
    for (const [other, { kind }] of peer?.links.openLinks ?? []) {
      const former = kinds.get(id + other);
      if (kind === 'tunnel' && former !== kind) counts.tunnels += 1;
      if (kind === 'simulated' && former === 'tunnel') counts.direct += 1;
      kinds.set(id + other, kind);
    }
  });
  return hosts[0]!.id;
}

/**
 * Goal: tunnels are as good as direct links. Method: storms with transactions, crashes and pauses, while routes change
 * and the server restarts. The history must be strictly serializable. Afterwards the ring must be perfect and all
 * transactions must commit, although one browser never gets WebRTC back. All other links must end up direct.
 */
describe('tunnels, with changing routes and restarts of the server', () => {
  const counts = { tunnels: 0, direct: 0, endedByServer: 0 };
  after(() => {
    expect(counts.endedByServer, 'tunnels that the server has ended').to.be.above(0);
    expect(counts.direct, 'tunnels that direct links have replaced').to.be.above(0);
  });

  // Seed 1 has spread placement, and seed 4 the default one.
  for (const seed of isLong ? seedsTo(100) : [1, 4]) {
    const test = seed === 4 ? it : long(it);

    test(`lose no data, and let transactions commit (seed ${seed})`, () => {
      counts.tunnels = 0;
      let storm!: { sim: Simulation; blocked: string };
      const { found, work } = runOverlay({
        seed,
        nodes: 4 + (seed % 3),
        durationMs: STORM_MS,
        faults: seed % 3 === 0 ? [] : ['crash', 'pause'],
        workload: WORKLOADS[seed % WORKLOADS.length]!,
        placement: seed % 8 < 4 ? 'spread' : 'auto',
        slotCount: 2,
        hasCodec: false,
        network: { linkFailureMs: 5_000 },
        onStorm: sim => (storm = { sim, blocked: changeRoutes(sim, new Random(seed), counts) }),
      });
      expect(found).to.deep.equal([]);
      expect(work['transactionsCommitted']).to.be.above(0);
      expect(counts.tunnels, 'tunnels that opened').to.be.above(0);
      expect(
        storm.sim.runUntil(() => tunnelCount(storm.sim, storm.blocked) === 0, 60_000),
      ).to.equal(true);
    });
  }
});
