/** A row of the shop that is measured. */
export type Order = {
  readonly id: string;
  readonly customer: string;
  readonly day: string;
  readonly cents: number;
  readonly items: readonly string[];
  readonly note: string;
  readonly photo?: unknown;
};

const GOODS = ['apples', 'butter', 'coffee', 'dates', 'eggs', 'flour', 'grapes', 'honey', 'ink'];
const FIRST_DAY_MS = Date.UTC(2025, 0, 1);
const DAY_MS = 86_400_000;
const CUSTOMER_COUNT = 60;

export const DAY_COUNT = 730;

export const dayOf = (number: number): string =>
  new Date(FIRST_DAY_MS + number * DAY_MS).toISOString().slice(0, 10);

/** Orders with scattered keys and days, notes of different lengths, and a few busy customers. Each call returns the same. */
export function ordersOf(count: number): Order[] {
  // Lehmer's generator, which repeats no state.
  let state = 1;
  const next = (): number => (state = (state * 48_271) % 0x7fff_ffff);
  const below = (bound: number): number => next() % bound;
  const goods = (most: number): string[] =>
    Array.from({ length: below(most + 1) }, () => GOODS[below(GOODS.length)] ?? '');

  return Array.from({ length: count }, () => ({
    id: next().toString(36),
    customer: `customer ${below(1 + below(CUSTOMER_COUNT))}`,
    day: dayOf(below(DAY_COUNT)),
    cents: below(20_000),
    items: goods(4),
    note: goods(12).join(' '),
  }));
}
