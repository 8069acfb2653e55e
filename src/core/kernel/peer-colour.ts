import { fnv } from './bytes.ts';

/** The number of colours in which the elements show peers. */
export const COLOUR_COUNT = 12;

/** Selects a peer's name and colour. FNV-1a with a final mix, because ids may differ in a single character. */
export function nameHashOf(id: string): number {
  const hash = fnv(id);
  return Math.imul(hash ^ (hash >>> 15), 0x85ebca6b) >>> 8;
}

export function colourIndexOf(id: string): number {
  return nameHashOf(id) % COLOUR_COUNT;
}
