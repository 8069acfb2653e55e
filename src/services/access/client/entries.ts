import type { Value } from '../../../index.ts';
import type { Answer, Update } from '../protocol/frames.ts';

/** Applies the update of a subscription, and returns the keys that it concerns. */
export function applyUpdate<Entry>(
  entries: Map<string, Entry>,
  { items, value }: Answer,
): string[] {
  const keys = (value as Update).isWhole ? [...entries.keys()] : [];
  if ((value as Update).isWhole) entries.clear();
  for (const [key, entry] of items as readonly (readonly [string, Value])[]) {
    keys.push(key);
    if (entry === null) entries.delete(key);
    else entries.set(key, entry as Entry);
  }
  return keys;
}
