import * as v from 'valibot';
import { decode, encode } from '../../../kernel/codec.ts';
import { isOriginsKey, recordKey } from '../origins-key.ts';
import type { Labels } from './key-kinds.ts';
import { shortDigest } from './names.ts';
import type { Put } from './records.ts';
import { digestOfState, state, type State } from './steps.ts';

/*
 * The records by which a slot tells what has changed in it. They are items of that slot.
 *
 * - Its **base** has the values with which a continuation began.
 * - Its **marks** of an ordinary lineage have the counters and digests of the latest copy of that lineage.
 */

/** A record ends at this size, which is enough for it to stay on disk. A larger value is an item of its own. */
const RECORD_BYTES = 256 * 1024;

/** Separates the deliveries of a route. */
export const HOP = '\n';

const record = v.object({
  /** For marks, the id of the lineage. Empty for the base. */
  of: v.string(),
  /** The route of these marks: the deliveries that have carried them. They count when all of those are complete. */
  delivery: v.string(),
  /** A key without an entry was absent, and had at most this counter. */
  floor: v.number(),
  labels: v.array(v.tuple([v.string(), v.string()])),
  entries: v.array(v.tuple([v.string(), v.number(), state])),
});

export type CopyRecord = v.InferOutput<typeof record>;

export type Mark = { readonly counter: number; readonly state: State };

/** One copy of a slot. */
export type Copy = { readonly floor: number; readonly entries: Map<string, Mark> };

export const baseKey = (slot: number, number: number): string => recordKey(slot, `base/${number}`);

export function marksKey(slot: number, of: string, number: number): string {
  return recordKey(slot, `marks/${shortDigest(of, 12)}/${number}`);
}

/** Present in a lineage that has marks of this one. */
export const markedKey = (of: string): string => recordKey(0, `marked/${of}`);

const largeKey = (slot: number, digest: string): string => recordKey(slot, `base/large/${digest}`);

export function keyTrailKey(slot: number, key: string): string {
  return recordKey(slot, `trail/${shortDigest(key, 24)}`);
}

export const isBaseKey = (key: string): boolean => isOriginsKey(key) && key.includes('/base/');
export const isKeyTrail = (key: string): boolean => isOriginsKey(key) && key.includes('/trail/');

export function parseCopyRecord(bytes: Uint8Array | null): CopyRecord | null {
  const parsed = v.safeParse(record, bytes && decode(bytes)?.value, { abortEarly: true });
  return parsed.success ? parsed.output : null;
}

/** The values of the records of a copy, which `keyOf` numbers. */
export function copyItems(
  slot: number,
  { floor, entries }: Copy,
  about: { readonly of: string; readonly delivery: string; readonly labels: Labels },
  keyOf: (number: number) => string,
): Put[] {
  const puts: Put[] = [];
  const parts: CopyRecord['entries'][] = [[]];
  let bytes = 0;
  for (const [key, { counter, state: known }] of entries) {
    const isLarge = known instanceof Uint8Array && known.length > RECORD_BYTES;
    const kept = isLarge ? digestOfState(known) : known;
    if (isLarge) puts.push({ key: largeKey(slot, kept as string), value: known });
    if (bytes >= RECORD_BYTES) {
      parts.push([]);
      bytes = 0;
    }
    bytes += 3 * key.length + (kept?.length ?? 0);
    parts.at(-1)?.push([key, counter, kept]);
  }
  const { of, delivery } = about;
  const records = parts.map((part, at) => {
    const labels = at === 0 ? [...about.labels] : [];
    return { key: keyOf(at), value: encode({ of, delivery, floor, labels, entries: part }) };
  });
  return [...puts, ...records];
}

/** The copies of one slot, gathered from their records. */
export class Copies {
  readonly labels: Labels = new Map();
  /** By lineage and route. */
  readonly #copies = new Map<string, Map<string, Copy>>();

  static of(slot: number, values: ReadonlyMap<string, Uint8Array | null>): Copies {
    const copies = new Copies();
    for (const [key, value] of values) {
      const found =
        isOriginsKey(key) && /\/(base|marks\/\w+)\/\d+$/.test(key) && parseCopyRecord(value);
      if (found) copies.add(found, digest => values.get(largeKey(slot, digest)));
    }
    return copies;
  }

  /** The deliveries that have brought marks. */
  get deliveries(): string[] {
    const routes = [...this.#copies.values()].flatMap(all => [...all.keys()]);
    return routes.flatMap(route => route.split(HOP));
  }

  get lineages(): string[] {
    return [...this.#copies.keys()];
  }

  /** The lineages whose marks no delivery has brought: this one descends from them. */
  get ancestors(): string[] {
    return [...this.#copies].flatMap(([of, routes]) => (of !== '' && routes.has('') ? of : []));
  }

  routesOf(of: string): [string, Copy][] {
    return [...(this.#copies.get(of) ?? [])];
  }

  get base(): Copy | undefined {
    return this.#copies.get('')?.get('');
  }

  add(
    { of, delivery, floor, labels, entries }: CopyRecord,
    largeValue?: (digest: string) => Uint8Array | null | undefined,
  ): void {
    const all = this.#copies.get(of) ?? new Map<string, Copy>();
    const copy = all.get(delivery) ?? { floor, entries: new Map() };
    this.#copies.set(of, all.set(delivery, copy));
    for (const [partition, label] of labels) this.labels.set(partition, label);
    for (const [key, counter, known] of entries) {
      const value = of === '' && typeof known === 'string' && largeValue?.(known);
      copy.entries.set(key, { counter, state: value || known });
    }
  }

  /** The latest of all that is known of this lineage. `counts` says whether a delivery is complete. */
  marksOf(of: string, counts: (delivery: string) => boolean = () => true): Copy {
    const copies = this.routesOf(of).flatMap(([route, copy]) =>
      route.split(HOP).every(counts) ? copy : [],
    );
    const entries = new Map<string, Mark>();
    for (const key of new Set(copies.flatMap(copy => [...copy.entries.keys()]))) {
      const marks = copies.map(copy => markIn(copy, key));
      entries.set(
        key,
        marks.reduce((a, b) => (b.counter > a.counter ? b : a)),
      );
    }
    return { floor: Math.max(0, ...copies.map(({ floor }) => floor)), entries };
  }
}

/** A deletion is forgotten only below the floor, and a new key begins above it. So counters also order absent keys. */
export function markIn({ floor, entries }: Copy, key: string): Mark {
  return entries.get(key) ?? { counter: floor, state: null };
}
