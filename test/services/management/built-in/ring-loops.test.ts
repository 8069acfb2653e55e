import { expect } from 'chai';
import { spreadOf } from '../../../../bench/management/policy.ts';
import {
  ManagedTabs,
  SPREAD,
  type TabOptions,
} from '../../../../bench/management/simulated/managed-tabs.ts';
import { RestWatch } from '../../../simulation/checkers/rest-watch.ts';
import { SPACE } from '../../../../src/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { long } from '../../../support/scale.ts';
import { untilWhole } from '../../../support/world.ts';
import { runStorm } from './storm.ts';

describe('the balance loop in spread placement', () => {
  it('evens out a crowded ring without a failed write', () => {
    const world = new ManagedTabs(
      // Only more tabs than replicas can be uneven.
      { seed: 1, degree: 4 },
      { balance: { mode: 'off', bytesMin: 1_000, quietMs: 0 } },
      SPREAD,
    );
    return world.run(async () => {
      const tabs = await world.openAll(6);
      for (const [i, { ring }] of tabs.slice(1).entries()) {
        await ring.relocate((tabs[0]!.ring.position + ((i + 1) * SPACE) / 64) % SPACE);
      }
      const write = (i: number) => tabs[i % 6]!.ring.put(`key ${i % 128}`, 'x'.repeat(100));
      await Promise.all(Array.from({ length: 128 }, (_, i) => write(i)));
      await world.sim.sleep(5_000);
      const spread = () => spreadOf(tabs.map(({ ring }) => ring.snapshot().replicas.bytes));
      expect(spread()).to.be.above(1.45);
      await tabs[0]!.manager.policy.update({ balance: { mode: 'on' } });
      world.hurry();
      const { failedCount } = await world.timeCalls({ everyMs: 1_000, forMs: 50_000 }, write);
      expect(failedCount).to.equal(0);
      expect(spread()).to.be.at.most(1.4);
      expect(world.actions('balance').length).to.be.within(1, 4);
    });
  });
});

describe('the reliability loop in spread placement', () => {
  // 'demote a pausing owner' has the same story in compact placement.
  long(it)('makes a pausing tab a guest, and lets it return when it is calm', () => {
    // A tab can be spared only among more tabs than replicas.
    const world = new ManagedTabs(
      { seed: 1, degree: 4 },
      { reliability: { returnMs: 10_000 } },
      SPREAD,
    );
    return world.run(async () => {
      const tabs = await world.openAll(5);
      world.hurry();
      const { ring } = tabs[2]!;
      const roles = () => tabs.map(tab => tab.ring.role);
      for (let i = 0; i < 14 && ring.role !== 'guest'; i++) {
        world.sim.pause(ring, 1_500);
        await world.sim.sleep(5_000);
      }
      expect(roles()).to.eql(['member', 'member', 'guest', 'member', 'member']);
      expect(await world.until(() => ring.snapshot().replicas.activeCells === 0, 8_000)).to.equal(
        true,
      );
      expect(await world.until(() => ring.role === 'member', 60_000)).to.equal(true);
    });
  });

  it('promotes only guests that ask for it, one at a time, to a place of its choice', () => {
    const world = new ManagedTabs({ seed: 1 }, { reliability: { newcomerMs: 10_000 } }, SPREAD);
    return world.run(async () => {
      await world.open();
      const guests = await world.openAll(3, i => ({
        join: { role: 'guest' },
        manage: i > 0 ? { promoteTo: 'member' } : {},
      }));
      world.hurry();
      const roles = () => guests.map(({ ring }) => ring.role).join();
      expect(roles()).to.equal('guest,guest,guest');
      expect(await world.until(() => roles() === 'guest,member,member', 70_000)).to.equal(true);
      const [first, second] = world.actions('reliability');
      expect(second!.simMs - first!.simMs).to.be.above(5_000);
    });
  });
});

describe('the loops in compact placement', () => {
  it('move no tab and no cell, although four of seven members have all the load', () => {
    const policy = { balance: { bytesMin: 1_000, quietMs: 0 }, reliability: {}, rejuvenation: {} };
    const world = new ManagedTabs({ seed: 1, degree: 4 }, policy);
    return world.run(async () => {
      const tabs = await world.openAll(7);
      // In spread placement, these positions would need several moves.
      for (const [i, { ring }] of tabs.slice(1).entries()) {
        await ring.relocate((tabs[0]!.ring.position + ((i + 1) * SPACE) / 64) % SPACE);
      }
      const write = (i: number) => tabs[i % 7]!.ring.put(`key ${i % 128}`, 'x'.repeat(100));
      await Promise.all(Array.from({ length: 128 }, (_, i) => write(i)));
      await untilWhole(world.sim);
      const cells = tabs.map(({ ring }) => ring.snapshot().replicas.activeCells);
      expect(cells).to.eql([16, 16, 16, 16, 0, 0, 0]);
      const rest = new RestWatch(world.sim);
      world.hurry();
      await world.timeCalls({ everyMs: 1_000, forMs: 30_000 }, write);
      expect(world.decisions).to.eql([]);
      expect(rest.faults()).to.eql([]);
    });
  });

  it('demote a pausing owner, which regains its cells later, but never a host', () => {
    const world = new ManagedTabs({ seed: 1, degree: 4 }, { reliability: { returnMs: 10_000 } });
    return world.run(async () => {
      const tabs = await world.openAll(6, i => ({
        join: { role: i === 5 ? 'host' : 'member' },
      }));
      const [owner, host] = [tabs[1]!.ring, tabs[5]!.ring];
      const cells = () => [owner, host].map(ring => ring.snapshot().replicas.activeCells).join();
      world.hurry();
      for (let i = 0; i < 14 && owner.role !== 'guest'; i++) {
        for (const ring of [host, owner]) {
          world.sim.pause(ring, 1_500);
          await world.sim.sleep(2_500);
        }
      }
      expect(await world.until(() => cells() === '0,32', 8_000)).to.equal(true);
      expect(await world.until(() => cells() === '16,32', 60_000)).to.equal(true);
      const targets = new Set(world.actions('reliability').map(({ tab }) => tab));
      expect([...targets]).to.eql([owner.id]);
    });
  });
});

describe('the rejuvenation loop', () => {
  /** Two tabs of version 1.9.0 and one of version 1.10.0. A restart loads the version `served`. */
  async function deploy(world: ManagedTabs, served: string | null): Promise<string[]> {
    const restarted: string[] = [];
    const optionsOf = (version: string, index: number): TabOptions => {
      const restart = (): void => {
        const tab = world.sim.livePeers.find(({ number }) => number === index + 1)!;
        restarted.push(tab.id);
        expect(tab.profile.role, 'a ring of three needs its replicas handed over').to.equal(
          'guest',
        );
        world.sim.after(0, () => void world.open({ ...optionsOf(served!, index), peer: { tab } }));
      };
      return { manage: { version, restart: served === null ? undefined : restart } };
    };
    await world.openAll(3, i => optionsOf(i < 2 ? '1.9.0' : '1.10.0', i));
    world.hurry();
    await world.sim.sleep(40_000);
    return restarted;
  }

  for (const [served, outcome] of [
    ['1.10.0', 'rolls a version through the ring'],
    ['1.9.0', 'restarts a tab only once if it gets the old version again'],
  ] as const) {
    (served === '1.10.0' ? it : long(it))(outcome, () => {
      const world = new ManagedTabs({ seed: 1 }, { rejuvenation: { ageMsMin: 0 } });
      return world.run(async () => {
        expect(await deploy(world, served)).to.eql(['peer-0001', 'peer-0002']);
        expect(world.tabs.map(({ ring }) => ring.role)).to.eql(['member', 'member', 'member']);
      });
    });
  }

  it('leaves a tab alone while it has an open pipe or a transfer, and between two transfers', () => {
    const world = new ManagedTabs({ seed: 1 }, { rejuvenation: { ageMsMin: 0, mode: 'off' } });
    return world.run(async () => {
      const restarted: number[] = [];
      const [newest, piping, adding] = await world.openAll(3, i => ({
        join: { role: i > 0 ? 'guest' : 'member' },
        manage: { version: i > 0 ? '1' : '2', restart: () => restarted.push(i) },
      }));
      newest!.ring.accept('chat', () => {});
      const pipe = await piping!.ring.connect(newest!.ring.id, 'chat');
      const files = await openFiles(adding!.ring);
      const { id } = await files.add(new Uint8Array(100_000), { copies: 3 });
      const waiting = codeOf(files.kept(id, { timeoutMs: 45_000 }));
      await newest!.manager.policy.update({ rejuvenation: { mode: 'on' } });
      world.hurry();
      expect(await waiting).to.equal('timeout');
      expect(restarted).to.eql([]);

      pipe.close();
      await world.sim.sleep(25_000);
      expect(restarted).to.eql([1]);
      expect(await world.until(() => restarted.includes(2), 30_000)).to.equal(true);
    });
  });

  it('only advises without a restart function', () => {
    const world = new ManagedTabs({ seed: 1 }, { rejuvenation: { ageMsMin: 0 } });
    return world.run(async () => {
      await deploy(world, null);
      expect(world.decisions.map(({ kind, text }) => `${kind}: ${text}`)).to.eql([
        'advice: it runs version 1.9.0, and 1.10.0 is out: restart the tab',
      ]);
    });
  });
});

describe('all built-in loops', () => {
  for (const seed of [1, 2, 3, 4, 5, 6, 7, 8]) {
    long(it)(`keep the data right in a storm, and come to rest (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed, {
        // The loop that balances the ring acts only in spread placement.
        placement: seed > 6 ? 'auto' : 'spread',
      });
      expect(violations).to.eql([]);
      for (const name of ['faults', 'writes', 'orders', 'cachedReads', 'upkeep']) {
        expect(counts[name], name).to.be.above(0);
      }
    });
  }
});
