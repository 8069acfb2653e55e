import * as v from 'valibot';
import { count } from '../../kernel/schema.ts';

const slot = v.pipe(count, v.maxValue(65_535));

/** A set of slots in messages: ascending runs `[first, last]`, both included. */
export const slotRuns = v.pipe(
  v.array(
    v.pipe(
      v.tuple([slot, slot]),
      v.check(([first, last]) => first <= last),
    ),
  ),
  v.maxLength(65_536),
  v.check(runs => runs.every(([first], i) => i === 0 || first > (runs[i - 1]?.[1] ?? -1))),
);

export type SlotRuns = v.InferOutput<typeof slotRuns>;

const GROUPS_MAX = 65_536;
/** A slot may occur twice: with its epoch and the one before. */
const GROUPED_SLOTS_MAX = 2 * 65_536;

/** A list of groups of slots with equal content. */
export const groups = <T extends v.GenericSchema>(schema: T) =>
  v.pipe(
    v.array(schema),
    v.maxLength(GROUPS_MAX),
    v.check(list => slotsIn(list) <= GROUPED_SLOTS_MAX),
  );

function slotsIn(list: readonly unknown[]): number {
  let sum = 0;
  for (const one of list as readonly { readonly slots?: SlotRuns }[]) {
    if (one.slots) sum += countSlots(one.slots);
  }
  return sum;
}

export function toRuns(slots: Iterable<number>): SlotRuns {
  const runs: SlotRuns = [];
  let run: [number, number] | undefined;
  Uint32Array.from(slots)
    .sort()
    .forEach(slot => {
      if (run && run[1] >= slot - 1) {
        run[1] = slot;
      } else {
        run = [slot, slot];
        runs.push(run);
      }
    });
  return runs;
}

/** In ascending order. */
export function* slotsOf(runs: SlotRuns): Iterable<number> {
  for (const [first, last] of runs) for (let slot = first; slot <= last; slot++) yield slot;
}

export function countSlots(runs: SlotRuns): number {
  return runs.reduce((sum, [first, last]) => sum + last - first + 1, 0);
}

/** Groups slots with equal content, so that they share a part of a message: `key` is equal for equal content. */
export class SlotGroups<T> {
  readonly #groups = new Map<string, { readonly of: T; readonly slots: number[] }>();

  add(key: string, slot: number, of: T): void {
    const group = this.#groups.get(key);
    if (group) group.slots.push(slot);
    else this.#groups.set(key, { of, slots: [slot] });
  }

  get isEmpty(): boolean {
    return this.#groups.size === 0;
  }

  map<U>(form: (of: T, slots: SlotRuns) => U): U[] {
    return [...this.#groups.values()].map(({ of, slots }) => form(of, toRuns(slots)));
  }
}
