import { RingObject } from 'tabring/objects';
import * as v from 'valibot';
import { ORDERS, type Order } from './orders.ts';
import { countOf, priceOf, PRODUCT_IDS, type Items, type Product } from './products.ts';

const PIECES_MAX = 20;
const ONE_PRODUCT = v.tuple([v.picklist(PRODUCT_IDS)]);

/** `discountPercent` exists from release 2 on. */
export type CartState = { items: Items; discountPercent?: number };

/** What the customer pays. */
export function totalOf({ items, discountPercent = 0 }: CartState): number {
  return Math.round(priceOf(items) * (1 - discountPercent / 100));
}

/** The second tier: one cart for each customer, named after the customer. */
export class Cart extends RingObject<CartState> {
  static type = 'shop.cart';
  static create = (): CartState => ({ items: {} });
  static accepts = { add: ONE_PRODUCT, remove: ONE_PRODUCT };
  static reads = ['count'];

  count(): number {
    return countOf(this.state.items);
  }

  add(product: Product): void {
    const { items } = this.state;
    if (this.count() >= PIECES_MAX) throw new Error(`a cart holds ${PIECES_MAX} pieces at most`);
    items[product] = (items[product] ?? 0) + 1;
  }

  remove(product: Product): void {
    const { items } = this.state;
    items[product] = Math.max(0, (items[product] ?? 0) - 1);
  }

  /** Empties the cart in the transaction that places its order. Returns null if it is empty. */
  async checkOut(): Promise<Order | null> {
    const { items } = this.state;
    if (this.count() === 0) return null;
    const order = await this.in(ORDERS).place(this.ref.name, items, totalOf(this.state));
    this.state.items = {};
    return order;
  }
}
