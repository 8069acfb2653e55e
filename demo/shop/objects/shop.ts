import { refTo, type Space } from 'tabring/objects';
import { Cart } from './cart.ts';
import { Catalogue } from './catalogue.ts';
import { Orders, ORDERS } from './orders.ts';
import { Payment } from './payment.ts';
import { PRODUCT_IDS } from './products.ts';

export const SHOP_CLASSES = [Catalogue, Cart, Orders, Payment];

export const CATALOGUE = refTo(Catalogue, 'main');
export const PAYMENT = refTo(Payment, 'main');

/** Numbers of pieces, at one moment. */
export interface Audit {
  readonly delivered: number;
  readonly stock: number;
  readonly sold: number;
  /** Whether each delivered piece of each product is in stock or in an order. */
  readonly agrees: boolean;
}

/** Connects the parts of the shop, unless another tab has already done so. */
export async function openShop(space: Space): Promise<void> {
  const { ports } = await space.inspect(ORDERS);
  if (ports['payment']) return;
  await space.reconfigure(steps => {
    steps.create(CATALOGUE);
    steps.create(PAYMENT);
    steps.bind(ORDERS, 'catalogue', CATALOGUE);
    steps.bind(ORDERS, 'payment', PAYMENT);
  });
}

/** Compares stock and orders. One transaction reads both objects, wherever their hosts are. */
export function audit(space: Space): Promise<Audit> {
  return space.ring.transaction(async tx => {
    const shelves = await space.in(tx, CATALOGUE).shelves();
    const book = await space.in(tx, ORDERS).book();
    const lines = PRODUCT_IDS.map(id => ({ ...shelves[id], sold: book.sold[id] ?? 0 }));
    const sum = (column: keyof (typeof lines)[number]): number =>
      lines.reduce((total, line) => total + line[column], 0);
    const agrees = lines.every(({ delivered, stock, sold }) => delivered === stock + sold);
    return { delivered: sum('delivered'), stock: sum('stock'), sold: sum('sold'), agrees };
  });
}
