import { RingObject } from 'tabring/objects';
import { linesOf, PRODUCT_IDS, PRODUCTS, type Items, type Product } from './products.ts';

const FULL_STOCK = 40;
const LOW_STOCK = 15;
const DELIVERY_MS = 3_000;

/** `delivered` counts all pieces that ever arrived. Each of them is in stock or in an order. */
export type Shelves = Record<Product, { stock: number; delivered: number }>;

/** The first tier: what is in stock. */
export class Catalogue extends RingObject<Shelves> {
  static type = 'shop.catalogue';
  static create = () =>
    Object.fromEntries(PRODUCT_IDS.map(id => [id, { stock: FULL_STOCK, delivered: FULL_STOCK }]));
  static reads = ['shelves'];

  shelves(): Shelves {
    return this.state;
  }

  /** A method that throws changes nothing, so a missing product also restores the earlier ones. */
  take(items: Items): void {
    for (const [product, count] of linesOf(items)) {
      const shelf = this.state[product];
      if (shelf.stock < count) {
        throw new Error(`${PRODUCTS[product].name}: only ${shelf.stock} left in stock`);
      }
      shelf.stock -= count;
      if (shelf.stock < LOW_STOCK && this.alarmMs === null) this.setAlarm(this.nowMs + DELIVERY_MS);
    }
  }

  /** A delivery arrives. It arrives once, even if the tab that ordered it is gone. */
  alarm(): void {
    for (const shelf of Object.values(this.state)) {
      shelf.delivered += FULL_STOCK - shelf.stock;
      shelf.stock = FULL_STOCK;
    }
  }
}
