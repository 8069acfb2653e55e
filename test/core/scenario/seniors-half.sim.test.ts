import { expect } from 'chai';
import { Simulation, type SimulatedPeer } from '../../../src/simulation/index.ts';
import { AUTO, get, put, settle } from './helpers.ts';
import { isLong } from '../../support/scale.ts';

/** How soon those who stay must be able to read again. */
const BLOCKED_MS_MAX = 10_000;
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

function founded(seed: number, options = {}): { sim: Simulation; founder: SimulatedPeer } {
  const sim = new Simulation({ seed, slotCount: 16, hasCodec: true, ...options });
  const founder = sim.addPeer(AUTO);
  sim.run(1_500);
  for (const key of KEYS) put(sim, founder, key, key);
  return { sim, founder };
}

function join(sim: Simulation): SimulatedPeer {
  const host = sim.addPeer(AUTO);
  sim.runUntil(() => sim.members.includes(host), 5_000);
  settle(sim);
  sim.run(1_000);
  return host;
}

function expectToGoOn(sim: Simulation, host: SimulatedPeer, when = ''): void {
  const sinceMs = sim.nowMs;
  for (const key of KEYS) expect(get(sim, host, key), when).to.equal(key);
  put(sim, host, 'later', 'later');
  expect(sim.nowMs - sinceMs, when).to.be.below(BLOCKED_MS_MAX);
}

function expectBlocked(sim: Simulation, host: SimulatedPeer, by: SimulatedPeer): void {
  sim.run(30_000);
  expect(sim.await(host, { type: 'get', key: 'a', isLocal: false }).type).to.equal('noMajority');
  expect(host.peer?.keeper?.awaited().peers).to.deep.equal([by.id]);
}

/** Adds a visitor, and runs until it has sent so many messages. Returns the type of the last one. */
function visit(sim: Simulation, count: number, onSent: (visitor: SimulatedPeer) => void): string {
  const visitor = sim.addPeer(AUTO);
  let [sentCount, last, isOver] = [0, '', false];
  sim.onSend.push((host, message) => {
    if (host !== visitor || ++sentCount !== count) return;
    last = message.type === 'route.forward' ? message.payload.type : message.type;
    sim.after(0, () => {
      onSent(visitor);
      isOver = true;
    });
  });
  expect(sim.runUntil(() => isOver, 60_000)).to.equal(true);
  return last;
}

/**
 * Goal: the half of a group that has the senior goes on after the other half has vanished, and the other half never
 * does. Method: whole peers in simulation; newcomers vanish after each of their messages in turn.
 */
describe("the senior's half (simulated)", function () {
  this.timeout(60_000);

  for (const how of ['crash', 'close'] as const) {
    it(`keeps the founder working after a ${how} of the tab of a visitor, at each of its first 24 messages`, () => {
      const moments: string[] = [];
      for (let count = 1; count <= 24; count++) {
        // Seeds differ in their messages, so only the runs of one seed meet every message.
        for (const seed of isLong ? new Set([1, count]) : [1]) {
          const { sim, founder } = founded(seed);
          const last = visit(sim, count, visitor => sim[how](visitor));
          moments.push(last);
          sim.run(100);
          expectToGoOn(sim, founder, `after ${last}`);
        }
      }
      expect(moments).to.include.members(['view.prepare', 'view.accept', 'view.chosen']);
    });
  }

  it('counts the goodbye of a new peer that does not yet know that it owns cells', () => {
    const { sim, founder } = founded(1);
    const visitor = sim.addPeer(AUTO);
    sim.onSend.push((host, message) => {
      const isAccept = message.type === 'route.forward' && message.payload.type === 'view.accept';
      if (host === visitor && isAccept) sim.after(0, () => sim.close(visitor));
    });
    sim.run(500);
    // A restart ends the visitor's confirmation, so only its goodbye is left.
    sim.crash(founder);
    sim.restart(founder);
    sim.run(15_000);
    expectToGoOn(sim, founder);
    expect(founder.peer?.keeper?.slot(0)?.view.epoch).to.equal(3);
  });

  it('keeps two members working when the two others crash at different steps of a join', () => {
    for (let count = 8; count <= 60; count += 4) {
      const { sim, founder } = founded(count);
      const [second, third] = [join(sim), join(sim)];
      const last = visit(sim, count, visitor => [third, visitor].forEach(one => sim.crash(one)));
      sim.run(100);
      expectToGoOn(sim, second, `after ${last}`);
      expect(get(sim, founder, 'later')).to.equal('later');
    }
  });

  it('never reports the junior as awaited', () => {
    const { sim, founder } = founded(2);
    sim.crash(join(sim));
    const awaited = new Set<string>();
    sim.onStep.push(() => founder.peer?.keeper?.awaited().peers.forEach(id => awaited.add(id)));
    expectToGoOn(sim, founder);
    expect([...awaited]).to.deep.equal([]);
  });

  it('blocks the junior, which reads what the senior wrote once a partition heals', () => {
    const { sim, founder } = founded(3);
    const junior = join(sim);
    sim.partition([[founder.id], [junior.id]]);
    expectToGoOn(sim, founder);
    expectBlocked(sim, junior, founder);
    sim.heal();
    settle(sim, 60_000);
    expect(get(sim, junior, 'later')).to.equal('later');
  });

  it('does not count a confirmation after the senior has restarted', () => {
    const { sim, founder } = founded(4);
    const junior = join(sim);
    sim.crash(junior);
    sim.crash(founder);
    sim.restart(founder);
    expectBlocked(sim, founder, junior);
  });

  it('takes over the cells before the senior restarts to join another ring', () => {
    const { sim, founder } = founded(5, { hasManyFounders: true });
    const junior = join(sim);
    sim.partition([[founder.id, junior.id], []]);
    const newcomer = sim.addPeer(AUTO);
    sim.partition([[newcomer.id]]);
    expect(sim.runUntil(() => sim.members.includes(newcomer), 10_000)).to.equal(true);
    sim.crash(junior);
    const isIsolated = (): boolean => founder.peer?.ring.state.standing === 'isolated';
    expect(sim.runUntil(isIsolated, 5_000)).to.equal(true);
    sim.heal();
    sim.run(BLOCKED_MS_MAX);
    expectToGoOn(sim, founder);
  });

  it('goes on at once when an isolated senior finds another ring after its junior has said goodbye', () => {
    const { sim, founder } = founded(5, { hasManyFounders: true });
    const junior = join(sim);
    const third = join(sim);
    sim.partition([[founder.id, junior.id, third.id], []]);
    const newcomer = sim.addPeer(AUTO);
    sim.partition([[newcomer.id]]);
    expect(sim.runUntil(() => sim.members.includes(newcomer), 10_000)).to.equal(true);

    // The crash leaves the senior in doubt whether its ring still exists.
    sim.crash(third);
    sim.run(6_000);
    sim.close(junior);
    const isIsolated = (): boolean => founder.peer?.ring.state.standing === 'isolated';
    expect(sim.runUntil(isIsolated, 1_000)).to.equal(true);
    sim.heal();

    const sinceMs = sim.nowMs;
    put(sim, founder, 'later', 'later');
    expect(sim.nowMs - sinceMs).to.be.below(3_000);
  });

  it('sends no confirmations at rest', () => {
    const { sim } = founded(6);
    for (let i = 0; i < 3; i++) join(sim);
    sim.run(10_000);
    let count = 0;
    sim.onSend.push((_, message) => {
      if (message.type === 'route.forward' && message.payload.type === 'view.confirm') count += 1;
    });
    sim.run(60_000);
    expect(count).to.equal(0);
  });
});
