import assert from 'node:assert/strict';
import type { SimulatedJoinOptions } from '../../../src/simulation/index.ts';
import { olderCores } from '../../support/older-core.ts';
import { JOIN, NETWORK, type WorldOptions } from '../../support/world.ts';
import { meet, type Meeting } from './meeting.ts';
import { long } from '../../support/scale.ts';

/** The replicas must be on separate browsers again within these times. */
const AFTER_CRASH_MS = 3_000;
const AFTER_CLOSE_MS = 1_000;

const OPTIONS: WorldOptions = { slotCount: 4, network: NETWORK };

/** Whether each cell of each slot is active, and in another live peer. */
function isRepaired(m: Meeting): boolean {
  const keepers = new Map(m.sim.livePeers.map(({ id, peer }) => [id, peer?.keeper]));
  return m.views.every(({ owners, epoch }, slot) => {
    const isActive = (owner: string, replica: number): boolean => {
      const known = keepers.get(owner)?.slot(slot);
      return known?.view.epoch === epoch && known.cells.get(replica) === 'active';
    };
    return new Set(owners).size === owners.length && owners.every(isActive);
  });
}

/** The founder A, and visitors who are still on probation. */
async function beginWithVisitors(
  m: Meeting,
  names: string,
  device: SimulatedJoinOptions = {},
): Promise<void> {
  await m.begin('A');
  await m.arrive(names, { role: 'auto' }, device);
  await m.sim.sleep(8_000);
}

describe('a crowd with default options', () => {
  it('gives the senior no half, so that it may crash just after another owner has left', () =>
    meet(async m => {
      await m.begin('ABCDEFGH');
      m.sim.close(m.of('B'));
      await m.until(() => isRepaired(m), AFTER_CLOSE_MS);
      assert.equal(m.owners, 'A:ACDEFG');

      m.sim.crash(m.of('A'));
      await m.expectData('H');
    }, OPTIONS));

  it('outlives the crash of its senior together with another owner', () =>
    meet(async m => {
      await m.begin('ABCDEFGH');
      for (const name of 'AB') m.sim.crash(m.of(name));
      await m.expectData('H');
    }, OPTIONS));

  it('lets newcomers make up for those who leave', () =>
    meet(async m => {
      await m.begin('ABCDEF');
      for (const [leaver, newcomer] of ['BG', 'CH', 'DI', 'EJ']) {
        m.sim.close(m.of(leaver!));
        await m.sim.sleep(700);
        assert.doesNotMatch(m.owners, /AA/);
        await m.arrive(newcomer!);
        await m.sim.sleep(700);
      }
    }, OPTIONS));

  for (const victim of 'ABCD') {
    const test = 'AB'.includes(victim) ? it : long(it);

    test(`refills the cells of the crashed owner ${victim} without asking it for a copy`, () =>
      meet(async m => {
        await m.begin('ABCDEFGHIJKLM');
        m.sim.crash(m.of(victim));
        await m.until(() => isRepaired(m), AFTER_CRASH_MS);
      }, OPTIONS));
  }

  it('lets a host keep its half', () =>
    meet(async m => {
      await m.begin('ABCDEF');
      await m.arrive('H', { role: 'host' });
      await m.expect('H:ABCHHH');
      m.sim.crash(m.of('A'));
      await m.expect('H:BCDHHH');
      await m.expectRest();
    }, OPTIONS));

  it('lets its oldest member go on when all others close their tabs', () =>
    meet(async m => {
      await m.begin('ABCDEF');
      for (const name of 'BCDEF') {
        m.sim.close(m.of(name));
        await m.sim.sleep(1_000);
      }
      await m.expectData('A');
    }, OPTIONS));

  it('gives the senior half when it runs out, so that all others may vanish together', () =>
    meet(async m => {
      await m.begin('ABCDEFGH');
      for (const name of 'HGB') m.sim.close(m.of(name));
      await m.expect('A:AAACDE', 2_000);
      await m.sim.sleep(1_000);

      for (const name of 'CDEF') m.sim.crash(m.of(name));
      await m.expect('A:AAAAAA');
      await m.expectData('A');
    }, OPTIONS));

  it('passes a spare cell to a newcomer without waiting for a quiet moment', () =>
    meet(async m => {
      await m.begin('ABCDE');
      assert.equal(m.owners, 'A:ABBCDE');
      await m.arrive('F');
      await m.expect('A:ABCDEF', 1_200);
    }, OPTIONS));
});

describe('a lone member', () => {
  it('keeps half among four browsers, and outlasts visitors who vanish together', () =>
    meet(async m => {
      await beginWithVisitors(m, 'pqr');
      assert.equal(m.owners, 'A:AAApqr');
      for (const name of 'pqr') m.sim.crash(m.of(name));
      await m.expectData('A');
    }, OPTIONS));

  it('has no half among five browsers, and may crash', () =>
    meet(async m => {
      await beginWithVisitors(m, 'pqrs');
      assert.equal(m.owners, 'A:AApqrs');
      m.sim.crash(m.of('A'));
      await m.expectData('s');
    }, OPTIONS));

  it('keeps half among phones, and outlasts all of them', () =>
    meet(async m => {
      await beginWithVisitors(m, 'pqrstuvw', { isPhone: true });
      assert.equal(m.owners, 'A:AAApqr');
      for (const name of 'pqrstuvw') m.sim.crash(m.of(name));
      await m.expectData('A');
    }, OPTIONS));

  it('shares that half with a second computer', () =>
    meet(async m => {
      await m.arrive('B');
      await beginWithVisitors(m, 'pqrstuvw', { isPhone: true });
      assert.equal(m.owners, 'B:AABpqr');
      for (const name of 'pqrstuvw') m.sim.crash(m.of(name));
      await m.expectData('A');
    }, OPTIONS));

  it('gives that half up for a visitor on a computer, even one with Firefox', () =>
    meet(async m => {
      await beginWithVisitors(m, 'pqrstuvw', { isPhone: true });
      await m.arrive('x', { role: 'auto' }, { isReliable: false });
      await m.expect('A:Apqrst', 8_000);
      await m.expectRest(15_000);
    }, OPTIONS));

  it('takes only the vacant cell when it follows another one', () =>
    meet(async m => {
      await beginWithVisitors(m, 'pqrst');
      await m.arrive('B');
      const [epoch] = m.epochs;
      m.sim.close(m.of('A'));
      while (!m.owners.includes('B') || m.epochs.includes(epoch!)) await m.sim.sleep(10);
      assert.doesNotMatch(m.owners, /BB/);
      await m.expect('B:Bpqrst');
    }, OPTIONS));

  for (const [older, role] of [
    ['an owner', 'p'],
    ['a candidate', 'u'],
    ['a guest', 'g'],
  ]) {
    const coreOf = olderCores('20463286', ({ profile }) => profile.browser === role);

    it(`gives up its half while ${older} runs release 0.9.0, and no cell moves back and forth`, () =>
      meet(
        async m => {
          await beginWithVisitors(m, 'pqrstu');
          await m.arrive('g', { role: 'guest' });
          await m.expect('A:Apqrst', 5_000);
          await m.sim.sleep(3_000);
          await m.expectRest(15_000);
        },
        { ...OPTIONS, slotCount: 16, coreOf },
      ));
  }
});

describe('a crowd that has outgrown compact placement', () => {
  const names = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ';
  const join = { ...JOIN, config: { compactMembersMax: names.length } };

  /** Returns the names of the owners of a slot, the senior last. */
  async function spread(m: Meeting): Promise<string[]> {
    await m.begin(names);
    assert.equal(m.placements('AZ'), 'compact');

    await m.arrive('z');
    await m.sim.sleep(30_000);
    assert.equal(m.placements('AZz'), 'spread');

    const { owners, since } = m.views[0]!;
    const nameOf = (id: string) => `${names}z`.split('').find(one => m.of(one).id === id)!;
    const sinceOf = (id: string) => since[owners.indexOf(id)]!;
    return owners.toSorted((a, b) => sinceOf(b) - sinceOf(a)).map(nameOf);
  }

  it('refills the cells of an owner that has closed or crashed at once', () =>
    meet(
      async m => {
        const [first, second] = await spread(m);
        m.sim.close(m.of(first!));
        await m.until(() => isRepaired(m), AFTER_CRASH_MS);

        await m.sim.sleep(15_000);
        m.sim.crash(m.of(second!));
        await m.until(() => isRepaired(m), AFTER_CRASH_MS);
      },
      { ...OPTIONS, join },
    ));

  it('goes on when the senior of a slot and two other owners close their tabs together', () =>
    meet(
      async m => {
        const owners = await spread(m);

        // Some of these links exist by chance, or are left over from compact placement. They must be kept on purpose.
        for (const view of m.views) {
          const owning = m.sim.livePeers.filter(({ id }) => view.owners.includes(id));
          for (const { id, peer } of owning) {
            assert.ok(view.owners.every(other => other === id || peer?.keeper?.needsLink(other)));
          }
        }

        for (const name of owners.slice(3)) m.sim.close(m.of(name));
        await m.sim.sleep(10_000);
        await m.expectData(owners[0]!);
      },
      { ...OPTIONS, join },
    ));
});
