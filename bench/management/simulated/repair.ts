import type { Mode } from '../policy.ts';
import { SHOP, SHOP_CLASSES, unlessJammed, type Checkout, type Payment } from './shop.ts';
import { ManagedTabs, SPREAD } from './managed-tabs.ts';

/** The tab that hosts a checkout is killed, and five seconds later the payment part jams. Orders go on for `forMs`. */
export function runRepair(run: {
  readonly seed: number;
  readonly mode: Mode;
  readonly forMs: number;
}) {
  const world = new ManagedTabs({ seed: run.seed }, { repair: {} }, SPREAD);
  const { sim } = world;
  return world.run(async () => {
    const offerOf = (i: number) => ({ zone: i < 4 ? 'office' : 'home' });
    const tabs = await world.openAll(6, i => ({
      space: { classes: SHOP_CLASSES, offer: offerOf(i) },
    }));
    const { space, manager } = tabs[5]!;
    const shop = await manager.deploy(SHOP);
    if (!(await world.until(async () => (await shop.faults()).length === 0, 60_000))) {
      throw new Error('the shop was not deployed');
    }
    await manager.policy.update({ repair: { mode: run.mode } });
    const checkouts = [
      await shop.part<Checkout>('checkout', 0),
      await shop.part<Checkout>('checkout', 1),
    ];
    const { host } = await space.inspect(checkouts[0]!);
    const payment = await shop.part<Payment>('payment');
    sim.crash({ id: host! });
    const jamming = sim.sleep(5_000).then(() => space.get(payment).jam());
    let refusedCount = 0;
    const order = async (i: number): Promise<void> => {
      if (!(await unlessJammed(space.get(checkouts[i % 2]!).order(100)))) refusedCount += 1;
    };
    const { timesMs, failedCount } = await world.timeCalls(
      { everyMs: 500, forMs: run.forMs },
      order,
    );
    await jamming;
    return {
      orderCount: timesMs.length,
      failedCount: failedCount + refusedCount,
      faults: await shop.faults(),
      decisions: world.decisions,
    };
  });
}
