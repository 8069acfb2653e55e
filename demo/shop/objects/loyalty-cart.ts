import { Cart, type CartState } from './cart.ts';
import type { Order } from './orders.ts';

const FIRST_PERCENT = 5;
const PERCENT_MAX = 15;

/** Release 2 of the cart: a discount that grows with each order. It has the `type` of `Cart`. */
export class LoyaltyCart extends Cart {
  static version = 2;
  static override create = (): CartState => ({ items: {}, discountPercent: FIRST_PERCENT });
  static migrate = { 1: (old: CartState) => ({ ...old, discountPercent: FIRST_PERCENT }) };
  /** Release 1 can run these carts too. So they outlive the last upgraded tab, and a rollback is safe. */
  static compatibleFrom = 1;

  override async checkOut(): Promise<Order | null> {
    const order = await super.checkOut();
    const { discountPercent = 0 } = this.state;
    if (order) this.state.discountPercent = Math.min(PERCENT_MAX, discountPercent + 1);
    return order;
  }
}
