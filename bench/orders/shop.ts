import * as v from 'valibot';
import type { Tabring } from '../../src/index.ts';
import { collection } from '../../src/services/collections/index.ts';

/** The size of a shop at its start. */
export interface ShopSize {
  readonly districtCount: number;
  /** For each district. A multiple of `NAMESAKE_COUNT`. */
  readonly customerCount: number;
  readonly productCount: number;
}

/** Customers of one district that share a surname. */
export const NAMESAKE_COUNT = 3;

export const WAREHOUSE = 'main';

/** Orders that each district has at the start. The later half waits for its delivery. */
export const FIRST_ORDER_COUNT = 6;

const [text, number] = [v.string(), v.number()];

export type Shop = ReturnType<typeof openShop>;

/** The collections of a wholesaler after TPC-C. Money is in cents. */
export function openShop(ring: Tabring) {
  const warehouses = collection(ring, 'warehouses', {
    row: v.object({ id: text, takings: number }),
  });
  const products = collection(ring, 'products', { row: v.object({ id: number, price: number }) });
  const stock = collection(ring, 'stock', {
    row: v.object({ id: number, onHand: number, soldCount: number }),
  });
  const districts = collection(ring, 'districts', {
    row: v.object({ id: number, warehouse: text, takings: number, orderCount: number }),
    references: { warehouse: warehouses },
  });
  const customers = collection(ring, 'customers', {
    row: v.object({ id: text, district: number, surname: text, given: text, debt: number }),
    indexes: { name: ['district', 'surname', 'given'] },
    references: { district: districts },
  });
  const payments = collection(ring, 'payments', {
    row: v.object({ id: text, customer: text, district: number, amount: number }),
    references: { customer: customers, district: districts },
  });
  const orders = collection(ring, 'orders', {
    row: v.object({ id: text, customer: text, lineCount: number, isDelivered: v.boolean() }),
    indexes: { customer: ['customer'] },
    references: { customer: customers },
  });
  const backlog = collection(ring, 'backlog', {
    row: v.object({ id: text, order: text }),
    references: { order: orders },
  });
  const lines = collection(ring, 'lines', {
    row: v.object({
      id: text,
      order: text,
      product: number,
      count: number,
      amount: number,
      isDelivered: v.boolean(),
    }),
    references: { order: orders, product: stock },
  });
  return { warehouses, products, stock, districts, customers, payments, orders, backlog, lines };
}

/** A key that sorts by these numbers. A key of fewer numbers is a prefix of it. */
export function keyOf(...numbers: readonly number[]): string {
  return numbers.map(one => `${String(one).padStart(5, '0')}.`).join('');
}

export function surnameOf(customer: number): string {
  return `surname ${Math.floor(customer / NAMESAKE_COUNT)}`;
}

export const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** Stores the first rows. Past orders have ten free samples each, so all sums begin at zero. */
export async function stockShop(shop: Shop, size: ShopSize): Promise<void> {
  const [districts, products] = [upTo(size.districtCount), upTo(size.productCount)];
  const inDistricts = (count: number) =>
    districts.flatMap(district =>
      upTo(count).map(at => ({ district, at, id: keyOf(district, at) })),
    );
  await shop.warehouses.insert({ id: WAREHOUSE, takings: 0 });
  await shop.products.insertAll(products.map(id => ({ id, price: 100 + ((id * 37) % 9_900) })));
  await shop.stock.insertAll(products.map(id => ({ id, onHand: 10 + (id % 90), soldCount: 0 })));
  await shop.districts.insertAll(
    districts.map(id => ({ id, warehouse: WAREHOUSE, takings: 0, orderCount: FIRST_ORDER_COUNT })),
  );
  await shop.customers.insertAll(
    inDistricts(size.customerCount).map(({ id, district, at }) => {
      return { id, district, surname: surnameOf(at), given: `given ${at}`, debt: 0 };
    }),
  );
  const orders = inDistricts(FIRST_ORDER_COUNT).map(({ id, district, at }) => {
    const customer = keyOf(district, at % size.customerCount);
    return { id, customer, lineCount: 10, isDelivered: 2 * at < FIRST_ORDER_COUNT };
  });
  await shop.orders.insertAll(orders);
  await shop.backlog.insertAll(
    orders.flatMap(({ id, isDelivered }) => (isDelivered ? [] : { id, order: id })),
  );
  await shop.lines.insertAll(
    orders.flatMap(({ id: order, lineCount, isDelivered }, row) =>
      upTo(lineCount).map(at => {
        const product = (row * 101 + at * 13) % size.productCount;
        return { id: order + keyOf(at), order, product, count: 0, amount: 0, isDelivered };
      }),
    ),
  );
}
