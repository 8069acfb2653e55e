import { sum } from '../quantile.ts';
import { FIRST_ORDER_COUNT, keyOf, upTo, type Shop } from './shop.ts';

/** How many calls must have taken effect, and how many may have. */
export type Expected = readonly [least: number, most: number];

const isWithin = (count: number, [least, most]: Expected): boolean =>
  count >= least && count <= most;

const idsOf = (rows: readonly { readonly id: string }[]): string => rows.map(({ id }) => id).join();

const amountOf = (rows: readonly { readonly amount: number }[]): number =>
  sum(rows.map(({ amount }) => amount));

/** Reads a shop at rest, and returns the rules that its books break. */
export async function audit(
  shop: Shop,
  expected: { readonly orders: Expected; readonly payments: Expected },
): Promise<string[]> {
  const [warehouses, districts, customers, payments, orders, backlog, lines, stock] =
    await Promise.all([
      shop.warehouses.where({}).all(),
      shop.districts.where({}).all(),
      shop.customers.where({}).all(),
      shop.payments.where({}).all(),
      shop.orders.where({}).all(),
      shop.backlog.where({}).all(),
      shop.lines.where({}).all(),
      shop.stock.where({}).all(),
    ]);
  const linesOf = (order: { readonly id: string }) => lines.filter(line => line.order === order.id);
  const numbered = districts.flatMap(({ id, orderCount }) =>
    upTo(orderCount).map(at => keyOf(id, at)),
  );
  const rules = {
    'the warehouse has taken all payments':
      sum(warehouses.map(({ takings }) => takings)) === amountOf(payments),
    'each district has taken its payments': districts.every(
      ({ id, takings }) => takings === amountOf(payments.filter(({ district }) => district === id)),
    ),
    'orders are numbered without gaps': idsOf(orders) === numbered.join(),
    'the backlog lists the undelivered orders':
      idsOf(backlog) === idsOf(orders.filter(order => !order.isDelivered)),
    'each district delivers in order': orders.every(({ id, isDelivered }, at) => {
      return !isDelivered || id.endsWith(keyOf(0)) || orders[at - 1]?.isDelivered;
    }),
    'each line belongs to an order': lines.length === sum(orders.map(({ lineCount }) => lineCount)),
    'each order has its lines, in its own state': orders.every(
      order =>
        linesOf(order).filter(line => line.isDelivered === order.isDelivered).length ===
        order.lineCount,
    ),
    'customers owe their deliveries less their payments': customers.every(({ id, debt }) => {
      const delivered = orders.filter(order => order.customer === id && order.isDelivered);
      const paid = amountOf(payments.filter(({ customer }) => customer === id));
      return debt === amountOf(delivered.flatMap(linesOf)) - paid;
    }),
    'the stock has sold what was ordered': stock.every(
      ({ id, soldCount }) =>
        soldCount === sum(lines.flatMap(line => (line.product === id ? line.count : []))),
    ),
    'each confirmed order is stored once': isWithin(
      orders.length - districts.length * FIRST_ORDER_COUNT,
      expected.orders,
    ),
    'each confirmed payment is stored once': isWithin(payments.length, expected.payments),
  };
  return Object.entries(rules).flatMap(([rule, isKept]) => (isKept ? [] : rule));
}
