import assert from 'node:assert/strict';
import { LINGER_MS } from '../../../src/core/ring/placement-choice.ts';
import { REPLICA_CONFIG } from '../../../src/core/replication/replica-contract.ts';
import { olderCores } from '../../support/older-core.ts';
import { long, seedsTo } from '../../support/scale.ts';
import { JOIN } from '../../support/world.ts';
import { KEYS, meet, type Meeting } from './meeting.ts';

const { keepHalfMs } = REPLICA_CONFIG;

describe('compact placement', () => {
  it('gives all slots to the browsers that came first, and a newcomer changes no view', () =>
    meet(async m => {
      const steps = {
        A: 'A:AAAAAA',
        B: 'A:AAABBB',
        C: 'A:AABBCC',
        D: 'A:ABBCCD',
        E: 'A:ABBCDE',
        F: 'A:ABCDEF',
      };
      for (const [name, owners] of Object.entries(steps)) {
        await m.arrive(name);
        await m.expect(owners);
      }
      const { epochs } = m;
      await m.arrive('GH');
      await m.arrive('I', {}, { clockOffsetMs: -3_600_000 });
      await m.sim.sleep(90_000);
      assert.deepEqual(m.epochs, epochs);
      assert.equal(m.placements('ABCDEFGHI'), 'compact');
    }));

  it('links every tab to the owners, guests too', () =>
    meet(async m => {
      await m.begin('ABCDEFGHIJKLMNOPQRST');
      await m.arrive('Z', { role: 'guest' });
      await m.sim.sleep(20_000);
      for (const name of 'GKTZ') {
        const { links } = m.of(name).snapshot();
        const linked = new Set(links.map(({ peer }) => peer));
        for (const owner of 'ABCDEF') assert.ok(linked.has(m.of(owner).id), `${name}-${owner}`);
      }
    }));

  it('gives the senior half while the network runs out, until no peer has left for keepHalfMs', () =>
    meet(async m => {
      await m.begin('ABCDEFG');
      m.sim.close(m.of('C'));
      await m.expect('A:ABDEFG', 1_000);
      m.sim.close(m.of('B'));
      await m.expect('A:ADDEFG', 1_000);
      m.sim.close(m.of('G'));
      await m.expect('A:AAADEF', 1_000);
      await m.sim.sleep(keepHalfMs - 5_000);
      m.sim.close(m.of('F'));
      await m.expect('A:AAADDE', 1_000);
      await m.expectRest(keepHalfMs - 2_000);
      await m.expect('A:AADDEE');
      await m.expectRest();
    }));

  // Among three or four, the first departure gives the senior its half. Among seven, two repairs come before that.
  for (const { names, degree, gapMs } of [
    { names: 'ABCD', degree: 4, gapMs: 160 },
    { names: 'ABC', degree: 6, gapMs: 500 },
    { names: 'ABCDEFG', degree: 6, gapMs: 1_000 },
  ]) {
    it(`keeps the senior of ${names.length} working when the others leave ${gapMs} ms apart (${degree} replicas)`, () =>
      meet(
        async m => {
          await m.begin(names);
          for (const name of names.slice(1)) {
            m.sim.close(m.of(name));
            await m.sim.sleep(gapMs);
          }
          await Promise.all(KEYS.map(key => m.of('A').put(key, 'alone')));
          assert.equal(m.owners, `A:${'A'.repeat(degree)}`);
        },
        { degree, network: { latency: { type: 'uniform', minMs: 48, maxMs: 52 } } },
      ));
  }

  it("gives the senior of seven half if a second owner leaves during the first one's repair, once that has ended", () =>
    meet(
      async m => {
        await m.begin('ABCDEFG');
        const [epoch = 0] = m.epochs;
        const rivals = new Set<string>();
        m.sim.onSend.push((_, message) => {
          if (message.type !== 'route.forward' || message.payload.type !== 'view.prepare') return;
          const { groups, ballot } = message.payload;
          if (groups.some(({ view }) => view.epoch === epoch)) rivals.add(ballot.peer);
        });

        m.sim.close(m.of('B'));
        await m.sim.sleep(150);
        m.sim.close(m.of('C'));

        await m.sim.sleep(2_000);
        assert.equal(m.owners, 'A:AAADEF');
        assert.deepEqual([...rivals], [m.of('G').id]);
      },
      { network: { latency: { type: 'uniform', minMs: 48, maxMs: 52 } } },
    ));

  it('keeps the senior of three working when one owner crashes, and then the other one', () =>
    meet(
      async m => {
        await m.begin('ABC');
        assert.equal(m.owners, 'A:AABBCC');
        m.sim.crash(m.of('B'));
        await m.sim.sleep(2_500);
        m.sim.crash(m.of('C'));
        await m.expect('A:AAAAAA');
        await m.expectData('A');
      },
      { network: { latency: { type: 'uniform', minMs: 48, maxMs: 52 } } },
    ));

  it('lets the senior take back at once the cell that it has just passed to an owner that leaves', () =>
    meet(async m => {
      await m.begin('ABCD');
      m.sim.close(m.of('D'));
      await m.expect('A:AAABBC');
      await m.expect('A:AABBCC');

      m.sim.close(m.of('C'));
      await m.sim.sleep(600);
      m.sim.close(m.of('B'));
      await m.expectData('A');
    }));

  it('lets the next owner take over when the senior leaves, and restores the senior after a reload', () =>
    meet(async m => {
      await m.begin('ABCDEFG');
      m.sim.close(m.of('A'));
      await m.expect('B:BCDEFG', 1_000);
      await m.reload('A');
      await m.expect('A:ABCDEF', 3_000);
      await m.expectRest();
    }));

  it('waits for the reload of the only other browser, but not if a third one is there', () =>
    meet(async m => {
      await m.begin('AB');
      m.sim.close(m.of('B'));
      await m.expectRest(3_000);
      await m.reload('B');
      await m.arrive('C');
      await m.expect('A:AABBCC');
      await m.sim.sleep(5_000);
      m.sim.close(m.of('B'));
      await m.expect('A:AAACCC', 3_000);
    }));

  it('moves nothing when an owner closes one of its two tabs', () =>
    meet(async m => {
      await m.begin('ABCDE');
      await m.sim.join(JOIN, { browser: 'B' });
      await m.sim.sleep(5_000);
      m.sim.close(m.of('B'));
      await m.expectRest();
    }));

  it("keeps the founder's half while its second tab adopts it, although that tab writes at once", () =>
    meet(async m => {
      await m.begin('AB');
      const second = await m.sim.join(JOIN, { browser: 'A' });
      await m.sim.sleep(5_000);
      const { epochs } = m;
      m.sim.close(m.of('A'));
      await Promise.all(KEYS.map(key => second.put(key, 1)));
      assert.deepEqual(m.epochs, epochs);
      m.sim.close(m.of('B'));
      await Promise.all(KEYS.map(key => second.put(key, 2)));
    }));

  it('keeps the senior working if an adopted holder answers, and vanishes before it has a link', () =>
    meet(async m => {
      await m.begin('AB');
      const siblings = await Promise.all([1, 2].map(() => m.sim.join(JOIN, { browser: 'B' })));
      await m.sim.sleep(5_000);
      const { lastWords, post } = m.sim.tabOf(m.of('A')).peer!.keeper!.parts;
      const { id } = m.of('B');
      m.sim.close(m.of('B'));
      while (!lastWords.hasSaidGoodbye(id)) await m.sim.sleep(1);
      m.sim.block(m.of('A').id, id);
      await m.sim.sleep(1_000);
      assert.equal(lastWords.runOf(id), 2);
      assert.ok(post.isGone(id));
      for (const tab of siblings) m.sim.close(tab);
      await m.expect('A:AAAAAA', 5_000);
      await m.expectData('A');
    }));

  it('gives the senior no extra cell with an odd degree, or beside an always-on peer', async () => {
    await meet(
      async m => {
        await m.begin('ABCDE');
        m.sim.close(m.of('B'));
        await m.expect('A:ACD', 1_500);
      },
      { join: { ...JOIN, replicationDegree: 3 } },
    );
    await meet(async m => {
      await m.arrive('S', { role: 'always-on' });
      await m.begin('ABC');
      await m.expect('S:ASSS');
      m.sim.close(m.of('A'));
      await m.expect('S:BSSS');
      await m.expectRest();
    });
  });

  for (const seed of seedsTo(10)) {
    for (const names of ['ABC', 'ABCD', 'ABCDEF']) {
      const declare = names === 'ABC' ? it : long(it);
      declare(
        `survives the crash of any one of ${names.length} members at rest (seed ${seed})`,
        async () => {
          for (const victim of names) {
            const test = async (m: Meeting): Promise<void> => {
              await m.begin(names);
              m.sim.crash(m.of(victim));
              await m.sim.sleep(10_000);
              await m.expectData(names.replace(victim, '').at(-1)!);
            };
            await meet(test, { seed });
          }
        },
      );
    }

    it(`keeps the founder working after all members have reloaded and the others have left (seed ${seed})`, () =>
      meet(
        async m => {
          const { sim } = m;
          const within = (ms: number) => sim.sleep(ms * sim.random.next());
          await m.begin('ABCDEFG');
          await Promise.all(
            'ABCDEFG'.split('').map(one => within(2_000).then(() => m.reload(one))),
          );
          await m.expect('A:ABCDEF');
          await sim.sleep(2_000);
          await Promise.all(
            'BCDEFG'.split('').map(one => within(20_000).then(() => sim.close(m.of(one)))),
          );
          await sim.sleep(10_000);
          await m.expectData('A');
        },
        { seed },
      ));
  }
});

describe("the role 'host'", () => {
  for (const placement of ['auto', 'spread'] as const) {
    const options = { join: { ...JOIN, placement } };
    const isChief = (m: Meeting, name: string): boolean =>
      m.owners.split(' ').every(one => one[0] === name && one.split(name).length === 5);

    it(`has half of the cells, and keeps working when all others crash (${placement})`, () =>
      meet(async m => {
        await m.begin('ABCDEF');
        await m.arrive('HI', { role: 'host' });
        await m.until(() => isChief(m, 'H'));
        await m.sim.sleep(20_000);
        await m.expectRest();
        for (const name of 'ABCDEFI') m.sim.crash(m.of(name));
        await m.sim.sleep(15_000);
        await m.expectData('H');
      }, options));

    it(`leaves the others working after its goodbye, and the next host takes over (${placement})`, () =>
      meet(async m => {
        await m.arrive('H', { role: 'host' });
        await m.begin('ABCD');
        m.sim.close(m.of('H'));
        await m.sim.sleep(10_000);
        await m.expectData('D');
        m.of('C').setRole('host');
        await m.until(() => isChief(m, 'C'), 60_000);
      }, options));
  }

  it('has a majority with an odd degree, and the last cell beside an always-on peer', async () => {
    const odd = async (m: Meeting): Promise<void> => {
      await m.begin('ABC');
      await m.arrive('H', { role: 'host' });
      await m.until(() => /^(.:AHH ?)+$/.test(m.owners));
      await m.of('H').leave();
      await m.expectData('C');
    };
    await meet(odd, { join: { ...JOIN, replicationDegree: 3 } });
    await meet(async m => {
      await m.arrive('S', { role: 'always-on' });
      await m.begin('AB');
      await m.arrive('H', { role: 'host' });
      await m.expect('S:HSSS');
      await m.expectRest();
    });
  });
});

describe('the placement in effect', () => {
  const isSpread = (m: Meeting): boolean => m.owners.includes(' ');

  it('is spread while one guest asks for that, also across its reload, and is traced', () =>
    meet(async m => {
      await m.begin('ABCDEFGH');
      const traced: string[] = [];
      m.of('A').on('trace', ({ entry: { data } }) => {
        if (data?.type === 'roster.placement') traced.push(data.placement);
      });
      await m.arrive('Z', { role: 'guest', placement: 'spread' });
      await m.sim.sleep(40_000);
      assert.equal(m.placements('ABCDEFGH'), 'spread');
      assert.ok(isSpread(m));
      await m.reload('Z');
      await m.expectRest();
      m.sim.close(m.of('Z'));
      await m.expect('A:ABCDEF', LINGER_MS + 30_000);
      await m.expectRest();
      await m.expectData('H');
      assert.deepEqual(traced, ['spread', 'compact']);
    }));

  it('stays compact beside a guest of release 0.9.0, and a host keeps its half', () =>
    meet(
      async m => {
        await m.arrive('H', { role: 'host' });
        await m.begin('ABCDEF');
        await m.arrive('Z', { role: 'guest' });
        await m.sim.sleep(40_000);
        assert.equal(m.placements('HABCDEFZ'), 'compact');
        assert.equal(m.owners, 'H:ABCHHH');
        await m.expectRest();
      },
      { coreOf: olderCores('20463286', ({ profile }) => profile.browser === 'Z') },
    ));

  it('is spread above the limit of members, and compact again below three quarters of it', () =>
    meet(
      async m => {
        await m.begin('ABCDEFGHIJKL');
        assert.equal(m.placements('ABCDEFGHIJKL'), 'compact');
        await m.begin('M');
        assert.equal(m.placements('ABCDEFGHIJKLM'), 'spread');
        for (const name of 'JKLM') await m.of(name).leave();
        await m.sim.sleep(60_000);
        assert.equal(m.placements('ABCDEFGHI'), 'spread');
        await m.of('I').leave();
        await m.expect('A:ABCDEF', 60_000);
      },
      { join: { ...JOIN, config: { compactMembersMax: 12 } } },
    ));

  it('keeps asking for spread placement while further members arrive', () =>
    meet(
      async m => {
        await m.begin('ABCDEFGHIJKLM');
        const wishes = new Set<unknown>();
        m.sim.onSend.push(({ id }, message) => {
          if (message.type !== 'roster.tell' || id !== m.of('A').id) return;
          wishes.add(message.card.traits.placement);
        });
        await m.begin('NOPQRSTU');
        assert.deepEqual([...wishes], ['spread']);
      },
      { join: { ...JOIN, config: { compactMembersMax: 12 } } },
    ));

  it('is spread when an owner is nearly full, and stays so until the whole network is half empty', () =>
    meet(
      async m => {
        await m.begin('ABCDEFGHIJ');
        const more = Array.from({ length: 136 }, (_, i) => `more${i}`);
        await Promise.all(more.map(key => m.of('J').put(key, 1)));
        await m.sim.sleep(60_000);
        assert.equal(m.placements('ABCDEFGHIJ'), 'spread');
        assert.ok(isSpread(m));
        await Promise.all(more.splice(0, 40).map(key => m.of('J').delete(key)));
        await m.expectRest(180_000);
        assert.equal(m.placements('ABCDEFGHIJ'), 'spread');
        await Promise.all(more.splice(0, 50).map(key => m.of('J').delete(key)));
        await m.expect('A:ABCDEF', 180_000);
        await m.expectRest();
        await m.expectData('J');
      },
      { slotCount: 32, join: { ...JOIN, config: { replicas: { valueCountMax: 200 } } } },
    ));
});
