import { fnv } from '../../kernel/bytes.ts';

/** FNV-1a with a final mixing step, so that the XOR of many hashes is well spread. */
export function hash(text: string, seed: number): number {
  let state = fnv(text, seed);
  state = Math.imul(state ^ (state >>> 16), 0x85ebca6b);
  return state ^ (state >>> 13);
}
