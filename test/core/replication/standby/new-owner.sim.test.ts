import assert from 'node:assert/strict';
import { CONTINUING, NETWORK, until, type WorldOptions } from '../../../support/world.ts';
import { meet, stateOf, untilCurrent } from './meeting.ts';

describe('a member that has just become an owner', () => {
  it('recovers a consistent state if the other owners crash while its replica has half of a transaction', () => {
    let [owner, lostType] = ['', ''];
    const tamper: WorldOptions['tamper'] = (_, to, message) => {
      const isRouted = message.type === 'route.forward' || message.type === 'route.answer';
      if (!isRouted || to !== owner) return message;
      const { payload } = message;
      if (payload.type === lostType) return null;
      if (payload.type !== 'transaction.prepare' || payload.plan.items.length < 2) return message;
      const values = payload.values.filter(({ item }) => payload.plan.items[item]!.key !== 'a');
      return { ...message, payload: { ...payload, values } };
    };
    return meet({ tamper, join: CONTINUING }, async ({ world, rings, last }) => {
      const { sim } = world;
      const setBoth = (value: number): Promise<void> =>
        rings[1]!.transaction(tx => ['a', 'b'].forEach(key => tx.put(key, value)));
      await setBoth(1);
      sim.close(rings[3]!);
      await world.until(() => last.snapshot().replicas.activeCells === 4, 120_000);
      await untilCurrent(world, last);
      // The lock of the put stays at the new owner, which therefore refuses "a" in the transaction. It has no value
      // for that key either, as after a restart.
      [owner, lostType] = [last.id, 'transaction.decide'];
      await rings[1]!.put('a', 1);
      await until(sim, () => sim.tabOf(rings[0]!).peer!.keeper!.items.version('a')?.counter === 2, {
        everyMs: 1,
      });
      lostType = 'replica.fetchOk';
      await setBoth(2);
      const replica = stateOf(sim.tabOf(last).peer!.keeper!);
      await until(sim, () => replica.get('b') === 2, { everyMs: 1 });
      for (const ring of rings.slice(0, 3)) sim.crash(ring);
      await world.until(() => last.missing?.canContinue);
      assert.equal(replica.get('a'), 1);
      await last.continueWithout({ forGood: true });
      assert.equal(await last.get('a'), await last.get('b'));
    });
  });

  it('can continue with its data if the last other owner says goodbye while its new cells are empty', () => {
    let starved: string | null = null;
    const tamper: WorldOptions['tamper'] = (_, to, message) => {
      const type = message.type === 'route.answer' ? message.payload.type : '';
      return type === 'replica.pullOk' && to === starved ? null : message;
    };
    return meet({ tamper, join: CONTINUING }, async ({ world, rings, last }) => {
      await last.put('key', 'value');
      const stayer = rings[1]!;
      starved = stayer.id;
      for (const ring of [last, rings[3]!, rings[2]!]) {
        world.sim.close(ring);
        await world.sim.sleep(3_000);
      }
      await world.until(() => stayer.snapshot().replicas.learningCells === 4);
      world.sim.close(rings[0]!);
      await world.until(() => stayer.missing?.canContinue);
      await stayer.continueWithout();
      assert.equal(await stayer.get('key'), 'value');
    });
  });
});

describe('a member with a standby copy that replaces an owner after its goodbye', () => {
  const SEVEN = { count: 7, degree: 6, network: NETWORK } as const;

  it('copies from all owners during the change, so that three more of them may leave right after it', () =>
    meet(SEVEN, async ({ world, rings, last }) => {
      const { sim } = world;
      await last.put('key', 'value');
      await untilCurrent(world, last);

      sim.close(rings[1]!);
      const isOwner = () => sim.tabOf(last).peer!.keeper!.parts.slots.get(0)?.cells.size;
      await until(sim, isOwner, { everyMs: 1 });
      await sim.sleep(100); // Time for one copy, but not for several in turn.
      for (const ring of rings.slice(2, 5)) sim.close(ring);

      assert.equal(await rings[0]!.get('key'), 'value');
    }));

  it('copies its data again if it has dropped it before it hears of the view', () => {
    let [newcomer, hasCopied] = ['', false];
    const tamper: WorldOptions['tamper'] = (_, to, message) => {
      if (message.type !== 'route.answer' || to !== newcomer) return message;
      const { type } = message.payload;
      hasCopied ||= type === 'replica.pullOk';
      const isLost = type === 'view.acceptOk' || (hasCopied && type === 'view.prepareOk');
      return isLost ? null : message;
    };
    const config = { replicas: { repairMs: 800 } };

    return meet({ ...SEVEN, tamper, config }, async ({ world, rings, last }) => {
      await last.put('key', 'value');
      newcomer = last.id;

      // The frozen owners finish the change themselves, some rounds of repair later.
      world.sim.close(rings[1]!);
      await until(world.sim, () => last.snapshot().replicas.activeCells === 4, { everyMs: 1 });

      assert.equal(stateOf(world.sim.tabOf(last).peer!.keeper!).get('key'), 'value');
    });
  });
});
