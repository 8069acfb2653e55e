import type { Tabring, Transaction } from '../../src/index.ts';
import type { Simulation } from '../../src/simulation/index.ts';
import { sum } from '../quantile.ts';
import { keyOf, surnameOf, upTo, WAREHOUSE, type Shop, type ShopSize } from './shop.ts';

type Random = Simulation['random'];

/** The kinds of calls, each with its share in percent. */
export const SHARES = {
  'new order': 45,
  payment: 43,
  'order status': 4,
  delivery: 4,
  'stock level': 4,
} as const;

export type Kind = keyof typeof SHARES;

/** Ends an order that names no product of the shop. Its other lines must leave no trace. */
export class UnknownProduct extends Error {}

/** Stock is refilled by `REFILL_COUNT` when it falls below `LOW_COUNT`. */
const [LOW_COUNT, REFILL_COUNT] = [10, 91];

/** The stock level looks at the products of so many of a district's last orders. */
const RECENT_COUNT = 20;

/**
 * One person at work. The code is that of a plain application: it awaits one row after the other, and has no retries.
 * All choices are drawn before a transaction, so each of its runs does the same.
 */
export class Clerk {
  readonly #ring: Tabring;
  readonly #shop: Shop;
  readonly #size: ShopSize;
  readonly #random: Random;
  #paymentCount = 0;

  constructor(ring: Tabring, shop: Shop, size: ShopSize, random: Random) {
    this.#ring = ring;
    this.#shop = shop;
    this.#size = size;
    this.#random = random;
  }

  drawKind(): Kind {
    const lots = Object.entries(SHARES).flatMap(([kind, share]) => upTo(share).map(() => kind));
    return this.#random.pick(lots) as Kind;
  }

  call(kind: Kind): Promise<unknown> {
    const district = this.#random.below(this.#size.districtCount);
    const calls = {
      'new order': () => this.#order(district),
      payment: () => this.#pay(district),
      'order status': () => this.#lastOrder(district),
      delivery: () => this.#deliverAll(),
      'stock level': () => this.#lowStock(district),
    };
    return calls[kind]();
  }

  #order(district: number): Promise<void> {
    const { warehouses, districts, customers, orders, backlog, products, stock, lines } =
      this.#shop;
    const [random, { customerCount, productCount }] = [this.#random, this.#size];
    const customer = keyOf(district, random.below(customerCount));
    const basket = upTo(5 + random.below(11)).map(() => ({
      product: random.below(productCount),
      count: 1 + random.below(10),
    }));
    if (random.below(100) === 0) basket.push({ product: productCount, count: 1 });
    return this.#ring.transaction(async tx => {
      const [{ orderCount }] = await Promise.all([
        districts.in(tx).update(district, row => ({ ...row, orderCount: row.orderCount + 1 })),
        // As in TPC-C, which takes a tax and a discount from them. So each payment conflicts with each order.
        warehouses.in(tx).get(WAREHOUSE),
        customers.in(tx).get(customer),
      ]);
      const order = keyOf(district, orderCount - 1);
      await orders
        .in(tx)
        .insert({ id: order, customer, lineCount: basket.length, isDelivered: false });
      await backlog.in(tx).insert({ id: order, order });
      for (const [at, { product, count }] of basket.entries()) {
        const listed = await products.in(tx).get(product);
        if (!listed) throw new UnknownProduct();
        await stock.in(tx).update(product, ({ id, onHand, soldCount }) => {
          const refill = onHand - count < LOW_COUNT ? REFILL_COUNT : 0;
          return { id, onHand: onHand - count + refill, soldCount: soldCount + count };
        });
        const line = { order, product, count, amount: count * listed.price, isDelivered: false };
        await lines.in(tx).insert({ id: order + keyOf(at), ...line });
      }
    });
  }

  #pay(district: number): Promise<void> {
    const { warehouses, districts, customers, payments } = this.#shop;
    const findCustomer = this.#drawCustomer(district);
    const amount = 100 + this.#random.below(500_000);
    const id = `${this.#ring.id} ${this.#paymentCount++}`;
    const take = <Row extends { takings: number }>(row: Row): Row => ({
      ...row,
      takings: row.takings + amount,
    });
    return this.#ring.transaction(async tx => {
      const [customer] = await Promise.all([
        findCustomer(tx),
        warehouses.in(tx).update(WAREHOUSE, take),
        districts.in(tx).update(district, take),
      ]);
      await customers.in(tx).update(customer, row => ({ ...row, debt: row.debt - amount }));
      await payments.in(tx).insert({ id, customer, district, amount });
    });
  }

  #lastOrder(district: number): Promise<void> {
    const { orders, lines } = this.#shop;
    const findCustomer = this.#drawCustomer(district);
    return this.#ring.transaction(async tx => {
      const own = orders.in(tx).where({ customer: await findCustomer(tx) });
      const last = await own.orderBy('id', { reverse: true }).first();
      if (!last) return;
      const found = await lines
        .in(tx)
        .where({ id: { prefix: last.id } })
        .all();
      if (found.length !== last.lineCount) throw new Error(`the order ${last.id} lacks lines`);
    });
  }

  /** One transaction for each district. */
  async #deliverAll(): Promise<void> {
    const { backlog, orders, lines, customers } = this.#shop;
    for (const district of upTo(this.#size.districtCount)) {
      await this.#ring.transaction(async tx => {
        const next = await backlog
          .in(tx)
          .where({ id: { prefix: keyOf(district) } })
          .first();
        if (!next) return;
        await backlog.in(tx).delete(next.id);
        const { customer } = await orders.in(tx).update(next.order, { isDelivered: true });
        const due = await lines
          .in(tx)
          .where({ id: { prefix: next.order } })
          .all();
        for (const { id } of due) await lines.in(tx).update(id, { isDelivered: true });
        const total = sum(due.map(({ amount }) => amount));
        await customers.in(tx).update(customer, row => ({ ...row, debt: row.debt + total }));
      });
    }
  }

  /** Needs no transaction. */
  async #lowStock(district: number): Promise<number> {
    const { districts, lines, stock } = this.#shop;
    const orderCount = (await districts.get(district))?.orderCount ?? 0;
    const from = keyOf(district, Math.max(0, orderCount - RECENT_COUNT));
    const recent = await lines.where({ id: { from, to: keyOf(district, orderCount) } }).all();
    const products = new Set(recent.map(({ product }) => product));
    const levels = await Promise.all([...products].map(product => stock.get(product)));
    return levels.filter(row => row && row.onHand < 2 * LOW_COUNT).length;
  }

  /** Returns a function that finds a customer's key: for three in five by the surname, which three customers share. */
  #drawCustomer(district: number): (tx: Transaction) => Promise<string> {
    const number = this.#random.below(this.#size.customerCount);
    const isByName = this.#random.below(5) < 3;
    return async tx => {
      const customers = this.#shop.customers.in(tx);
      const named = customers.where({ district, surname: surnameOf(number) }).orderBy('given');
      const found = isByName
        ? (await named.all())[1]
        : await customers.get(keyOf(district, number));
      if (!found) throw new Error(`district ${district} lacks the customer ${number}`);
      return found.id;
    };
  }
}
