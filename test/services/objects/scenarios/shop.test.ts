import { expect } from 'chai';
import { objects, type Space } from 'tabring/objects';
import { balance } from '../../../../demo/shop/balancer.ts';
import { shopAtRandom } from '../../../../demo/shop/objects/customers.ts';
import { LoyaltyCart } from '../../../../demo/shop/objects/loyalty-cart.ts';
import { ORDERS } from '../../../../demo/shop/objects/orders.ts';
import { audit, openShop, PAYMENT, SHOP_CLASSES } from '../../../../demo/shop/objects/shop.ts';
import { isLong, seedsTo } from '../../../support/scale.ts';
import { scenario } from './world.ts';

/*
 * Goal: in the demo's shop, stock, orders and payments agree through a kill and an upgrade. Method:
 * customers shop in four tabs while the balancer moves their carts.
 */
describe('the shop of the demo', () => {
  for (const seed of seedsTo(isLong ? 10 : 1)) {
    it(`sells through a kill and an upgrade (seed ${seed})`, () =>
      scenario(
        async world => {
          const { sim } = world;
          const rings = await world.joinFour();
          const spaces = rings.map(ring => objects(ring, { classes: SHOP_CLASSES }));
          await Promise.all(spaces.map(openShop));
          const [victim, first, second] = spaces as [Space, Space, Space];

          const numbers: number[] = [];
          const sell = async (space: Space): Promise<void> => {
            for (let i = 0; i < (isLong ? 40 : 12); i++) {
              const order = await shopAtRandom(space);
              if (order) numbers.push(order.number);
              if (i % 5 === 0) expect((await audit(space)).agrees).to.equal(true);
              await sim.sleep(100);
            }
          };
          const selling = Promise.all(spaces.map(space => sim.whileOpen(space.ring, sell(space))));
          await sim.sleep(500);
          for (const space of spaces) await balance(space);
          first.register(LoyaltyCart);
          await sim.sleep(sim.random.below(500));
          sim.crash(victim.ring);
          second.register(LoyaltyCart);
          await selling;

          const book = await first.get(ORDERS).book();
          expect(new Set(numbers).size).to.equal(numbers.length).and.be.above(2);
          // The killed tab may have placed one order without hearing of it.
          expect(book.count - numbers.length).to.be.oneOf([0, 1]);
          expect((await first.inspect(PAYMENT)).state.cents).to.equal(book.cents);
          expect((await audit(first)).agrees).to.equal(true);
          const carts = await first.list(LoyaltyCart);
          const views = await Promise.all(carts.map(cart => first.inspect(cart)));
          expect(views.map(({ version }) => version)).to.include(2);
        },
        { seed },
      ));
  }
});
