export const PRODUCTS = {
  tea: { name: 'Green tea', cents: 650 },
  coffee: { name: 'Coffee beans', cents: 1_150 },
  cocoa: { name: 'Cocoa', cents: 480 },
  honey: { name: 'Honey', cents: 790 },
  mug: { name: 'Mug', cents: 1_200 },
} as const;

export type Product = keyof typeof PRODUCTS;

export const PRODUCT_IDS = Object.keys(PRODUCTS) as Product[];

/** A number of pieces for each product. */
export type Items = { [P in Product]?: number };

/** The products of which there is at least one piece, with their counts. */
export function linesOf(items: Items): [product: Product, count: number][] {
  return PRODUCT_IDS.flatMap(product => (items[product] ? [[product, items[product]]] : []));
}

export function countOf(items: Items): number {
  return linesOf(items).reduce((sum, [, count]) => sum + count, 0);
}

export function priceOf(items: Items): number {
  return linesOf(items).reduce((sum, [product, count]) => sum + count * PRODUCTS[product].cents, 0);
}
