import type { Space } from 'tabring/objects';
import { Cart } from './cart.ts';
import type { Order } from './orders.ts';
import { PRODUCT_IDS } from './products.ts';

export const CUSTOMERS = ['Ada', 'Ben', 'Cleo', 'Dina', 'Emil', 'Fay', 'Gus'] as const;

const PIECES_IN_ORDER = 3;

/** A simulated customer checks out a full cart, or adds a product to it. Resolves to the order, if any. */
export async function shopAtRandom(space: Space): Promise<Order | null> {
  const anyOf = <T>(all: readonly T[]): T =>
    all[Math.floor(space.ring.environment.random() * all.length)] as T;
  const cart = space.get(Cart, anyOf(CUSTOMERS));
  if ((await cart.count()) >= PIECES_IN_ORDER) return cart.checkOut();
  await cart.add(anyOf(PRODUCT_IDS));
  return null;
}
