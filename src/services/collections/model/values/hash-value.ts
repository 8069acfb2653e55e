import type { Value } from '../../../../index.ts';

/**
 * A 48-bit hash that ignores the order of fields. It is stored, so it must not change. It uses no library, because a
 * page that loads collections through an import map would have to list that library.
 */
export function hashOf(value: Value): number {
  const text = JSON.stringify(value, (_name, part: unknown) => {
    if (part instanceof Uint8Array) return [`bytes ${part.join()}`];
    if (typeof part !== 'object' || part === null || Array.isArray(part)) return part;
    return Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
  return hash24(text, 0x9e3779b1) * 2 ** 24 + hash24(text, 0x85ebca6b);
}

function hash24(text: string, factor: number): number {
  let state = text.length;
  for (let i = 0; i < text.length; i++) {
    state = Math.imul(state ^ text.charCodeAt(i), factor);
    state ^= state >>> 15;
  }
  return Math.imul(state, factor) >>> 8;
}
