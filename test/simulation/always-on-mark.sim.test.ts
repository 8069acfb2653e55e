import { expect } from 'chai';
import type { JoinOptions, Tabring } from '../../src/index.ts';
import { Simulation } from '../../src/simulation/index.ts';

const CLUB = { network: 'club' } as const;
const ALWAYS_ON = { ...CLUB, role: 'always-on' } as const;

function simulate(alwaysOn = ['club']): Simulation {
  return new Simulation({ seed: 1, slotCount: 16, alwaysOn });
}

function drive(test: (sim: Simulation) => Promise<void>): Promise<void> {
  const sim = simulate();
  return sim.drive(() => test(sim));
}

/** Founds the network with one booking, and stops its always-on peer. */
async function bookAndStop(sim: Simulation): Promise<Tabring> {
  const peer = await sim.join(ALWAYS_ON);
  await peer.put('hall', 'Ann');
  await sim.sleep(1_000);
  sim.close(peer);
  return peer;
}

const outcomeOf = (sim: Simulation, options: JoinOptions): Promise<string> =>
  sim.join(options).then(
    ring => ring.status,
    (error: { code: string }) => error.code,
  );

describe('A network that is marked as having an always-on peer (simulated)', () => {
  it('makes new devices wait together, and join when the peer is back', () =>
    drive(async sim => {
      const peer = await bookAndStop(sim);
      const obstacles: string[] = [];
      const onObstacle = ({ code }: { code: string }): void => void obstacles.push(code);
      const joins = [1, 2, 3].map(() => sim.join({ ...CLUB, onObstacle }));
      await sim.sleep(20_000);
      expect(sim.memberCount).to.equal(0);
      expect(obstacles).to.deep.equal(Array(3).fill('data-away'));
      await sim.reload(peer);
      for (const ring of await Promise.all(joins)) expect(await ring.get('hall')).to.equal('Ann');
    }));

  it('is replaced by an empty one only on request, without that mark', async () => {
    const sim = simulate(['another']);
    await sim.drive(async () => {
      await bookAndStop(sim);
      expect(await (await sim.join({ ...CLUB, mayFound: 'always' })).get('hall')).to.equal(
        undefined,
      );
    });
  });

  it('is founded by its always-on peer, even if a new device came first', () =>
    drive(async sim => {
      const early = sim.join(CLUB);
      await sim.sleep(5_000);
      expect(sim.memberCount).to.equal(0);
      await (await sim.join(ALWAYS_ON)).put('hall', 'Ann');
      expect(await (await early).get('hall')).to.equal('Ann');
    }));

  it('lets a page with a store start alone', () =>
    drive(async sim => {
      const peer = await sim.join(ALWAYS_ON);
      const ann = await sim.join({ ...CLUB, role: 'member' });
      await sim.sleep(5_000);
      sim.close(ann);
      sim.close(peer);
      expect((await sim.reload(ann)).status).to.equal('alone');
    }));

  it('ends the wait at the timeout or the signal, also of those that may not found', () =>
    drive(async sim => {
      await bookAndStop(sim);
      const late = await sim.join({ ...CLUB, timeoutMs: 5_000 }).catch((error: unknown) => error);
      expect(late).to.have.property('code', 'timeout');
      expect(late).to.have.property('message').that.includes('this network has data');
      const abort = new AbortController();
      void sim.sleep(5_000).then(() => abort.abort());
      expect(await outcomeOf(sim, { ...CLUB, signal: abort.signal })).to.equal('aborted');
      expect(await outcomeOf(sim, { ...CLUB, role: 'guest', timeoutMs: 5_000 })).to.equal(
        'timeout',
      );
      expect(await outcomeOf(sim, { ...CLUB, mayFound: false, timeoutMs: 5_000 })).to.equal(
        'timeout',
      );
    }));

  it('keeps a running page that has lost its store waiting, beyond the timeout of a join', () =>
    drive(async sim => {
      const peer = await sim.join(ALWAYS_ON);
      await peer.put('hall', 'Ann');
      const ann = await sim.join(CLUB);
      const problems = new Set<string>();
      ann.on('problem', ({ error }) => problems.add(error.code));
      sim.freeze(ann, 5_000);
      await sim.sleep(1_000);
      sim.tabOf(ann).store.wipe();
      sim.close(peer);
      await sim.sleep(100_000);
      expect([ann.status, ...problems]).to.deep.equal(['joining', 'data-away']);
      await sim.reload(peer);
      expect(await ann.get('hall')).to.equal('Ann');
    }));

  it('is not founded again by a running always-on peer that has lost its store', () =>
    drive(async sim => {
      const peer = await sim.join(ALWAYS_ON);
      const problems = new Set<string>();
      peer.on('problem', ({ error }) => problems.add(error.code));
      sim.freeze(peer, 5_000);
      await sim.sleep(1_000);
      sim.tabOf(peer).store.wipe();
      await sim.sleep(30_000);
      expect([sim.memberCount, ...problems]).to.deep.equal([0, 'nobody-there']);
    }));

  it('keeps its links and its mark while the signaling server restarts', () =>
    drive(async sim => {
      const peer = await sim.join(ALWAYS_ON);
      const ann = await sim.join(CLUB);
      await ann.put('hall', 'free');
      sim.stopSignaling();
      expect(await outcomeOf(sim, CLUB)).to.equal('signaling-unreachable');
      await ann.put('hall', 'Ann');
      sim.close(ann);
      await sim.sleep(5_000);
      sim.close(peer);
      sim.startSignaling();
      const bob = sim.join(CLUB);
      await sim.sleep(10_000);
      expect(sim.memberCount).to.equal(0);
      await sim.reload(peer);
      expect(await (await bob).get('hall')).to.equal('Ann');
    }));

  it('refuses a mark that is not a list of names', () => {
    expect(() => simulate('club' as never)).to.throw(TypeError, 'array of network names');
  });
});
