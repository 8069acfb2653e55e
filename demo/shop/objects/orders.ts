import { refTo, RingObject } from 'tabring/objects';
import { Catalogue } from './catalogue.ts';
import { Payment } from './payment.ts';
import { linesOf, type Items } from './products.ts';

/** The state of an object is small. A real shop would insert its orders into a collection, by `this.tx`. */
const RECENT_COUNT = 6;

export type Order = { number: number; customer: string; items: Items; cents: number };

export type OrderBook = { count: number; cents: number; sold: Items; recent: Order[] };

/** The third tier: the book of orders. */
export class Orders extends RingObject<OrderBook, { catalogue: Catalogue; payment: Payment }> {
  static type = 'shop.orders';
  static create = (): OrderBook => ({ count: 0, cents: 0, sold: {}, recent: [] });
  static ports = { catalogue: Catalogue, payment: Payment };
  static reads = ['book'];

  book(): OrderBook {
    return this.state;
  }

  /** Stock, payment and order change in one transaction. If any step throws, none of them changes. */
  async place(customer: string, items: Items, cents: number): Promise<Order> {
    await this.in(this.ports.catalogue).take(items);
    await this.in(this.ports.payment).charge(cents);
    const book = this.state;
    const order = { number: ++book.count, customer, items, cents };
    for (const [product, count] of linesOf(items)) {
      book.sold[product] = (book.sold[product] ?? 0) + count;
    }
    book.cents += cents;
    book.recent = [order, ...book.recent].slice(0, RECENT_COUNT);
    return order;
  }
}

export const ORDERS = refTo(Orders, 'main');
