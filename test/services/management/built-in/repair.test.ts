import { expect } from 'chai';
import {
  Checkout,
  Payment,
  SHOP,
  SHOP_CLASSES,
} from '../../../../bench/management/simulated/shop.ts';
import { ManagedTabs } from '../../../../bench/management/simulated/managed-tabs.ts';
import type { Deployment, ManagementError } from '../../../../src/services/management/index.ts';

class Broken extends Payment {
  static override readonly type: string = 'broken';

  override health(): true | string {
    return 'broken from birth';
  }
}

class Fallback extends Broken {
  static override readonly type = 'fallback';

  override health(): true {
    return true;
  }
}

const office = () => ({
  space: { classes: [...SHOP_CLASSES, Broken, Fallback], offer: { zone: 'office' } },
});

async function expectSound(world: ManagedTabs, deployment: Deployment): Promise<void> {
  await world.until(async () => (await deployment.faults()).length === 0, 30_000);
  expect(await deployment.faults()).to.eql([]);
}

const stepsOf = (world: ManagedTabs): string[] =>
  world.actions('repair').map(({ text }) => text.split(': ').at(-1)!);

describe('the repair loop', () => {
  it('restores hosts and bindings, and replaces a sick part, even if its own tab lacks the classes', () => {
    const world = new ManagedTabs({ seed: 1 }, { repair: { auditMs: 3_000 } });
    return world.run(async () => {
      const [bare] = await world.openAll(1);
      const tabs = await world.openAll(3, office);
      expect(bare!.manager.isHost).to.equal(true);
      const { space } = tabs[0]!;
      const [shop] = await Promise.all(tabs.map(({ manager }) => manager.deploy(SHOP)));
      await expectSound(world, shop!);
      const checkouts = [
        await shop!.part<Checkout>('checkout', 0),
        await shop!.part<Checkout>('checkout', 1),
      ];
      const hosts = async () =>
        Promise.all(checkouts.map(async ref => (await space.inspect(ref)).host));
      expect(new Set(await hosts()).size).to.equal(2);

      const old = await shop!.part<Payment>('payment');
      await space.get(checkouts[0]!).order(5);
      await space.get(old).jam();
      await space.reconfigure(steps => steps.unbind(checkouts[1]!, 'payment'));
      const [host] = await hosts();
      tabs.find(({ ring }) => ring.id === host)!.space.setOffer({ zone: 'home' });
      await expectSound(world, shop!);
      expect(await hosts()).not.to.include(host);
      await Promise.all(checkouts.map(ref => space.get(ref).order(1)));
      expect((await space.inspect(await shop!.part<Payment>('payment'))).state.cents).to.equal(2);
      expect((await space.inspect(old)).state.cents).to.equal(5);
    });
  });

  it('climbs the ladder to the fallback, and gives up on a part that must keep its state', () => {
    const world = new ManagedTabs({ seed: 1 }, { repair: { auditMs: 3_000 } });
    return world.run(async () => {
      const { manager } = (await world.openAll(2, office))[0]!;
      const spare = await manager.deploy({
        name: 'a',
        parts: { payment: { class: Broken, isReplaceable: true, fallback: Fallback } },
      });
      await expectSound(world, spare);
      expect((await spare.part('payment')).type).to.equal('fallback');
      const kept = await manager.deploy({
        name: 'b',
        parts: { payment: { class: Broken } },
        ladder: ['replace', 'restart'],
      });
      await world.sim.sleep(20_000);
      expect(stepsOf(world)).to.eql([
        'restart it',
        'move it to another tab',
        'replace it by a new instance',
        'replace it by its fallback class',
        'restart it',
        'no remedy is left, so it needs a person',
      ]);
      expect(await kept.faults()).to.eql(['payment/0 is sick (broken from birth)']);
    });
  });

  it('follows a changed description, replaces a deleted part, and refuses invalid descriptions', () => {
    const world = new ManagedTabs({ seed: 1 }, { repair: { auditMs: 3_000 } });
    return world.run(async () => {
      const { manager, space } = await world.open(office());
      const shopOf = (count: number) => ({
        ...SHOP,
        parts: { ...SHOP.parts, checkout: { class: Checkout, count } },
      });
      await manager.deploy(shopOf(3));
      const shop = await manager.deploy(shopOf(1));
      expect(await shop.faults()).to.eql([]);
      await space.delete(await shop.part('payment'));
      expect(await shop.faults()).to.eql(['payment/0 was deleted']);
      await expectSound(world, shop);
      await space.get(await shop.part<Checkout>('checkout')).order(1);

      const pathOf = (changes: object) =>
        manager.deploy({ ...SHOP, ...changes }).catch((error: ManagementError) => error.path);
      const binding = SHOP.bindings[0];
      const cases: [changes: object, path: string][] = [
        [{ name: 'a/b' }, 'name'],
        [{ parts: { a: { class: 'payment' } } }, 'parts.a.class'],
        [{ parts: { a: { class: Payment, count: 0 } } }, 'parts.a.count'],
        [{ parts: { a: { class: Payment, fallback: Broken } } }, 'parts.a.fallback'],
        [{ bindings: [{ ...binding, port: 'constructor' }] }, 'bindings.0.port'],
        [{ bindings: [{ ...binding, to: 'checkout' }] }, 'bindings.0.to'],
        [{ bindings: [], parts: { checkout: { class: Payment } } }, 'parts.checkout.class'],
      ];
      for (const [changes, path] of cases) expect(await pathOf(changes)).to.equal(path);
      expect(await shop.faults()).to.eql([]);
    });
  });
});
