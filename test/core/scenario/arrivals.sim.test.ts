import { expect } from 'chai';
import type { PlacementOption, Role, Tabring } from '../../../src/index.ts';
import { REPLICA_CONFIG } from '../../../src/core/replication/replica-contract.ts';
import { slotsOf } from '../../../src/core/replication/views/slot-runs.ts';
import { cellFaults } from '../../../scripts/lab/simulation/replica-checks.ts';
import { Simulation, type SimulationOptions } from '../../../src/simulation/index.ts';
import { long, seedsTo } from '../../support/scale.ts';

const { quietMs, postponeMsMax, movingSlotsMax } = REPLICA_CONFIG;
const KEYS = Array.from({ length: 100 }, (_, i) => `key ${i}`);

type Options = Partial<SimulationOptions> & {
  readonly count: number;
  readonly placement?: PlacementOption;
};

/** A ring of members that has stored `KEYS`, and whose placement is balanced. */
class Meeting {
  readonly sim: Simulation;
  readonly rings: Tabring[] = [];
  /** The first phases of view changes since the ring was balanced. */
  readonly prepares: { atMs: number; by: string; slots: number[] }[] = [];

  readonly #placement: PlacementOption;

  private constructor({ placement = 'auto', ...options }: Omit<Options, 'count'>) {
    this.#placement = placement;
    this.sim = new Simulation({ seed: 1, slotCount: 16, hasCodec: false, ...options });
  }

  static hold(
    { count, ...options }: Options,
    story: (meeting: Meeting) => Promise<void>,
  ): Promise<void> {
    const meeting = new Meeting(options);
    return meeting.sim.drive(async () => {
      await meeting.#begin(count);
      await story(meeting);
    });
  }

  async #begin(count: number): Promise<void> {
    const { sim } = this;
    const host = await this.join();
    await Promise.all(KEYS.map(key => host.put(key, key)));
    while (this.rings.length < count) await this.join();
    await sim.sleep(postponeMsMax + 5_000);
    expect(cellFaults(sim)).to.deep.equal([]);
    sim.onSend.push(({ id }, message) => {
      if (message.type !== 'route.forward' || message.payload.type !== 'view.prepare') return;
      const slots = message.payload.groups.flatMap(group => [...slotsOf(group.slots)]);
      if (id === message.payload.ballot.peer) {
        this.prepares.push({ atMs: sim.nowMs, by: id, slots });
      }
    });
  }

  async join(role: Role = 'member'): Promise<Tabring> {
    const ring = await this.sim.join({ network: 'meeting', role, placement: this.#placement });
    this.rings.push(ring);
    return ring;
  }

  /** A member arrives in every second, so membership is never quiet. */
  async keepArriving(forMs: number): Promise<void> {
    for (const endMs = this.sim.nowMs + forMs; this.sim.nowMs < endMs;) {
      await Promise.all([this.join(), this.sim.sleep(1_000)]);
    }
  }

  get epochMax(): number {
    const slots = this.sim.livePeers.flatMap(({ peer }) => [...(peer?.keeper?.slots() ?? [])]);
    return Math.max(...slots.map(({ view }) => view.epoch));
  }
}

const cellsOf = (ring: Tabring): number => ring.snapshot().replicas.activeCells;

describe('members that join together', () => {
  const network = { latency: { type: 'uniform', minMs: 20, maxMs: 60 } } as const;
  const cases = seedsTo(10).flatMap(seed => [
    { seed, placement: 'spread', ownerCount: 13 } as const,
    { seed, placement: 'auto', ownerCount: 6 } as const,
  ]);
  for (const { seed, placement, ownerCount } of cases) {
    const test = placement === 'auto' ? it : long(it);

    test(`lose no write, and have their share of the replicas 20 s later (${placement}, seed ${seed})`, () =>
      Meeting.hold({ count: 1, seed, placement, slotCount: 1_024, network }, async meeting => {
        const { sim, rings } = meeting;
        const endMs = sim.nowMs + 20_000;
        const work = async (ring: Tabring): Promise<void> => {
          for (let i = 0; sim.nowMs < endMs; i++) {
            await ring.put(`${ring.id} ${i}`, i);
            await sim.sleep(500);
          }
        };
        const arrive = async (index: number): Promise<void> => {
          await sim.sleep(80 * index);
          await work(await meeting.join());
        };
        const checkBalance = async (): Promise<void> => {
          await sim.sleep(20_000);
          expect(cellFaults(sim)).to.deep.equal([]);
          expect(rings.filter(ring => cellsOf(ring) > 0)).to.have.length(ownerCount);
        };
        const arrivals = Array.from({ length: 12 }, (_, index) => arrive(index));
        await Promise.all([checkBalance(), work(rings[0]!), ...arrivals]);
        // The founding, a copy in each of five further browsers, and one move for each of the six cells.
        expect(meeting.epochMax).to.be.at.most(12);
        expect(await Promise.all(KEYS.map(key => rings[12]!.get(key)))).to.deep.equal(KEYS);
      }));
  }
});

describe('a move that only improves the balance', () => {
  /** Each replica is in a browser of its own, so a newcomer makes no slot safer. */
  const SEPARATE = { count: 6, placement: 'spread' } as const;

  it('starts only after membership has been unchanged for quietMs', () =>
    Meeting.hold(SEPARATE, async meeting => {
      const { sim, prepares } = meeting;
      const arrivedMs = new Map<string, number>();
      for (let i = 0; i < 3; i++) {
        const [nowMs, [ring]] = [sim.nowMs, await Promise.all([meeting.join(), sim.sleep(1_000)])];
        arrivedMs.set(ring.id, nowMs);
      }
      const last = meeting.rings.at(-1)!;
      await sim.sleep(quietMs);
      expect(prepares).not.to.have.length(0);
      for (const { atMs, by } of prepares) {
        // A peer notices only the arrivals of its own candidates.
        const { candidates } = sim.livePeers.find(({ id }) => id === by)!.peer!.roster;
        const noticed = [by, ...candidates.map(({ ref }) => ref.peer)];
        const lastMs = Math.max(...noticed.map(id => arrivedMs.get(id) ?? -Infinity));
        expect(atMs).to.be.at.least(Math.max(lastMs, Math.min(...arrivedMs.values())) + quietMs);
      }
      await sim.sleep(3_000);
      expect(cellsOf(last)).to.be.above(0);
    }));

  it('is not postponed for ever by further arrivals', () =>
    Meeting.hold(SEPARATE, async meeting => {
      const firstMs = meeting.sim.nowMs;
      await meeting.keepArriving(postponeMsMax + 1_000);
      expect(meeting.prepares[0]?.atMs).to.be.below(firstMs + postponeMsMax + 1_000);
    }));

  it('takes a few slots at a time, whose items it has copied before', () =>
    Meeting.hold({ ...SEPARATE, slotCount: 1_024 }, async meeting => {
      const { sim, prepares } = meeting;
      const newcomer = await meeting.join();
      const keeper = sim.livePeers.find(({ id }) => id === newcomer.id)!.peer!.keeper!;
      const lacking = new Set<string>();
      sim.onSend.push(() => {
        const slots = new Set(prepares.at(-1)?.by === newcomer.id ? prepares.at(-1)?.slots : []);
        for (const key of KEYS) {
          if (slots.has(keeper.placement.slotOf(key)) && !keeper.items.get(key)) lacking.add(key);
        }
      });
      await sim.sleep(10_000);
      expect(cellsOf(newcomer)).to.be.above(2 * movingSlotsMax);
      expect(cellFaults(sim)).to.deep.equal([]);
      expect(Math.max(...prepares.map(({ slots }) => slots.length))).to.be.at.most(movingSlotsMax);
      expect([...lacking]).to.deep.equal([]);
    }));

  it('freezes no slot while its copy fails', () => {
    let isLosing = false;
    const tamper: SimulationOptions['tamper'] = (_host, _to, message) => {
      const isPull = message.type === 'route.forward' && message.payload.type === 'replica.pull';
      return isLosing && isPull ? null : message;
    };
    return Meeting.hold({ ...SEPARATE, tamper }, async meeting => {
      isLosing = true;
      const newcomer = await meeting.join();
      await meeting.sim.sleep(2 * postponeMsMax);
      expect(meeting.prepares).to.deep.equal([]);
      isLosing = false;
      await meeting.sim.sleep(postponeMsMax);
      expect(cellsOf(newcomer)).to.be.above(0);
      expect(cellFaults(meeting.sim)).to.deep.equal([]);
    });
  });
});

describe('a move that protects the data starts without waiting for quietMs:', () => {
  it('the first copy in a second browser', () =>
    Meeting.hold({ count: 1 }, async meeting => {
      const second = await meeting.join();
      await meeting.sim.sleep(quietMs / 2);
      expect(cellsOf(second)).to.be.at.least(16);
    }));

  it('the majority of an always-on peer', () =>
    Meeting.hold({ count: 3 }, async meeting => {
      const peer = await meeting.join('always-on');
      await meeting.sim.sleep(quietMs / 2);
      expect(cellsOf(peer)).to.equal(4 * 16);
    }));

  it('the cells of a tab that leaves', () =>
    Meeting.hold({ count: 3 }, async meeting => {
      await meeting.join();
      const startMs = meeting.sim.nowMs;
      await meeting.rings[0]!.leave();
      expect(meeting.sim.nowMs - startMs).to.be.below(quietMs);
      const counts = meeting.rings.slice(1).map(cellsOf);
      expect(counts.reduce((sum, count) => sum + count)).to.equal(6 * 16);
    }));

  it('the cells of a tab that has crashed', () =>
    Meeting.hold({ count: 4 }, async meeting => {
      const { sim, rings } = meeting;
      sim.crash(rings.shift()!);
      await meeting.keepArriving(postponeMsMax - quietMs);
      expect(rings.map(cellsOf).reduce((sum, count) => sum + count)).to.equal(6 * 16);
    }));
});
