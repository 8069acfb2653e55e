import * as v from 'valibot';
import { isSameBytes } from '../../../kernel/bytes.ts';
import { decode, encode } from '../../../kernel/codec.ts';
import { digestOf } from '../../content/partition-key.ts';
import { authorOf, isCutOff } from './cut-off.ts';

/*
 * What a key or a row has gone through in continuations, so that a merge applies each change exactly once, by whichever
 * route it arrives. The core uses this for keys, and collections for rows. See docs/internals/merges.md.
 */

/** An encoded value; null for none; or the digest of a value that is not kept. */
export type State = Uint8Array | null | string;

/** The value was in a slot of which the continuation had no copy. It equals no other state. */
export const UNKNOWN = '';

/** A digest that no value has, so the change conflicts with whatever else the receiver has. */
export const UNCERTAIN = '?';

/** The value with which the lineage began. Only its base has that value, so `withOwnStep` fills it in. */
const START = '.';

/** The stamp of a change that its author cannot extend any more. */
export const FINAL = Number.MAX_SAFE_INTEGER;

/** The stamp of a write that may arrive again under another id. With it, the receipt keeps the digest of the value. */
const UNDECIDED = 1;

/** Part of the id of a `copyStep`. */
export const OF_COPY = '.at';

/** Whether this is the id of a `copyStep`. */
export const isCopy = (id: string): boolean => id.includes(OF_COPY);

/** Whether this is the id of a `copyStep` by that author. */
export const isCopyBy = (author: string, id: string): boolean => id.startsWith(author + OF_COPY);

/** A longer trail keeps only the digests of its oldest values. */
const TRAIL_BYTES_MAX = 256 * 1024;

/** A trail forgets older changes. One of them is applied again only if a store from before so many merges returns. */
const STEP_COUNT_MAX = 4_000;

export const state = v.custom<State>(
  known => known === null || known instanceof Uint8Array || typeof known === 'string',
);

const step = v.object({
  /** The author's tag, "." and the change's name. Empty for an inherited value, which is no change. */
  id: v.string(),
  /** The author may write on after a continuation has copied it. The step covers the writes above `from` up to `stamp`. */
  from: v.number(),
  stamp: v.number(),
  /** The values around the step in the lineage that holds the trail. */
  before: state,
  after: state,
  /** The author's value at `stamp`. */
  own: state,
  /** The receiver may have this change without a receipt, so an equal value there is no second change. */
  mayBeKnown: v.optional(v.boolean(), false),
  /** The author has stored the former value again, perhaps after deleting it. That conflicts only with a deletion. */
  isRewrite: v.optional(v.boolean(), false),
});

const past = v.object({
  /**
   * The values that merges have given the key or row in ordinary lineages, oldest first: the tag of that lineage, the
   * id and the stamp of the step, the value's digest, and whether there was none before. The id is empty if the step's
   * author has not had that value.
   */
  results: v.array(
    v.tuple([v.string(), v.string(), v.number(), v.nullable(v.string()), v.boolean()]),
  ),
  /** The digests of a row before and after a collection has rewritten it in a newer form. */
  rewrites: v.array(v.tuple([v.string(), v.string()])),
});

/** What stands in for the base that an ordinary lineage lacks. See `past.ts`. */
export type Past = v.InferOutput<typeof past>;

export const NO_PAST: Past = { results: [], rewrites: [] };

export const isEmptyPast = ({ results, rewrites }: Past): boolean => !results[0] && !rewrites[0];

/** Only a `copyStep` has its sender's `past`, and its `receipts` if all are known. No trail stores them with the step. */
export type Step = v.InferOutput<typeof step> & Partial<Readonly<Pick<Trail, 'past' | 'receipts'>>>;

/** How much of a change a lineage has. */
type Receipt = { readonly stamp: number; readonly own: State };

export type Trail = {
  /** By id, oldest first. */
  readonly receipts: Map<string, Receipt>;
  /** The changes since the ordinary lineage, in order. Only a continuation keeps them. */
  steps: Step[];
  /** The tag of the continuation that has last applied a change, and the number of its own changes before that. */
  author: string;
  count: number;
  /** The key; or the collection and the sort key of the row. */
  readonly subject: readonly string[];
  past: Past;
};

const index = v.number();
const flag = v.boolean();

/** Steps and receipts name their values by their places in `states`, so that each is stored once. */
const storedTrail = v.object({
  subject: v.array(v.string()),
  author: v.string(),
  count: v.number(),
  states: v.array(state),
  finals: v.array(v.string()),
  receipts: v.array(v.tuple([v.string(), v.number(), index])),
  steps: v.array(v.tuple([v.string(), v.number(), v.number(), index, index, index, flag, flag])),
  past: v.optional(past, NO_PAST),
});

export function digestOfState(known: State): string | null {
  return known instanceof Uint8Array ? digestOf(known) : known;
}

export function isSameState(a: State, b: State): boolean {
  if (a instanceof Uint8Array && b instanceof Uint8Array) return isSameBytes(a, b);
  return (
    a !== UNKNOWN && (a === null || b === null ? a === b : digestOfState(a) === digestOfState(b))
  );
}

/** Whether a value has a number that its base lacks. If both sides have that value, both may have added to the number. */
export function hasNewNumber(base: unknown, value: unknown): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) {
    return typeof value === 'number' && value !== base;
  }
  return Object.entries(value).some(([name, part]) =>
    hasNewNumber(Reflect.get(Object(base), name), part),
  );
}

/** The trail in these bytes; an empty one if there is none. */
export function readTrail(bytes: Uint8Array | null | undefined, subject: readonly string[]): Trail {
  const parsed = v.safeParse(storedTrail, bytes && decode(bytes)?.value, { abortEarly: true });
  if (!parsed.success) {
    return { receipts: new Map(), steps: [], author: '', count: 0, subject, past: NO_PAST };
  }
  const { states, finals, receipts, steps, ...rest } = parsed.output;
  const at = (place: number): State => (place < states.length ? (states[place] ?? null) : UNKNOWN);
  return {
    ...rest,
    receipts: new Map([
      ...finals.map((id): [string, Receipt] => [id, { stamp: FINAL, own: null }]),
      ...receipts.map(([id, stamp, own]): [string, Receipt] => [id, { stamp, own: at(own) }]),
    ]),
    steps: steps.map(([id, from, stamp, before, after, own, mayBeKnown, isRewrite]) => {
      const values = { before: at(before), after: at(after), own: at(own) };
      return { id, from, stamp, ...values, mayBeKnown, isRewrite };
    }),
  };
}

export function encodeTrail({ subject, author, count, ...trail }: Trail): Uint8Array {
  const states: State[] = [];
  const places = new Map<string | null, number>();
  const placeOf = (known: State): number => {
    const name = digestOfState(known);
    const place = places.get(name) ?? states.push(known) - 1;
    places.set(name, place);
    if (known instanceof Uint8Array) states[place] = known;
    return place;
  };
  const all = [...trail.receipts].slice(-STEP_COUNT_MAX);
  const finals = all.flatMap(([id, { stamp }]) => (stamp === FINAL ? id : []));
  const receipts = all.flatMap(([id, { stamp, own }]) =>
    stamp === FINAL ? [] : [[id, stamp, placeOf(own)]],
  );
  const kept = trail.steps.slice(-STEP_COUNT_MAX);
  // The oldest step that is kept takes over the effects of those before it.
  if (kept[0] && trail.steps[0]) kept[0] = { ...kept[0], before: trail.steps[0].before };
  const steps = kept.map(({ id, from, stamp, before, after, own, mayBeKnown, isRewrite }) => {
    return [id, from, stamp, placeOf(before), placeOf(after), placeOf(own), mayBeKnown, isRewrite];
  });
  let leftBytes = TRAIL_BYTES_MAX;
  const fitted = states.toReversed().map(known => {
    if (!(known instanceof Uint8Array) || known.length > leftBytes) return digestOfState(known);
    leftBytes -= known.length;
    return known;
  });
  const stored = { subject, author, count, states: fitted.toReversed(), finals, receipts, steps };
  return encode(isEmptyPast(trail.past) ? stored : { ...stored, past: trail.past });
}

/** A change that has just been found by comparing two values. */
export function newStep(id: string, stamp: number, before: State, after: State): Step {
  return { id, from: 0, stamp, before, after, own: after, mayBeKnown: false, isRewrite: false };
}

/** A write that was cut off. One that changes a number is never applied, so its lineage cannot repeat it. */
export function cutOffStep(id: string, before: State, after: State): Step {
  return {
    ...newStep(id, changesNumber(before, after) ? FINAL : UNDECIDED, before, after),
    own: digestOfState(after),
    mayBeKnown: true,
  };
}

/**
 * The difference between two copies of an ordinary lineage. `name` tells it from that lineage's other differences. With
 * `isKin`, the two sides have a common origin, so an equal insertion in the receiver is not sample data.
 */
export function copyStep(
  { author, name, isKin }: Record<'author' | 'name', string> & { isKin?: boolean | undefined },
  before: State,
  after: State,
): Step {
  const one = newStep(author + OF_COPY + name, FINAL, before, after);
  return before === null
    ? { ...one, stamp: UNDECIDED, own: digestOfState(after), mayBeKnown: !isKin }
    : one;
}

export function changesNumber(before: State, after: State): boolean {
  return before !== null && hasNewNumber(valueOfState(before), valueOfState(after));
}

/** What a lineage has written to a key or a row since it began. */
export type Written = {
  readonly start: State;
  readonly current: State;
  readonly stamp: number;
  /** The row has moved to another run, which writes it without a change. */
  readonly hasMoved?: boolean;
};

/** The steps of the author's trail, followed by its writes since the last of them. `written`: null if it has none. */
export function withOwnStep(trail: Trail, author: string, written: Written | null): Step[] {
  if (!written) return trail.steps.filter(({ before }) => before !== START);
  const { start, current, stamp } = written;
  const steps = trail.steps.map(one => (one.before === START ? { ...one, before: start } : one));
  const last = trail.author === author ? steps.at(-1) : undefined;
  const id = `${author}.${last ? trail.count : 0}`;
  const isRewrite = !last && !written.hasMoved && current !== null && isSameState(start, current);
  return [...steps, { ...newStep(id, stamp, last ? last.after : start, current), isRewrite }];
}

/** Notes steps whose effects the value already has. */
export function inherit(trail: Trail, steps: readonly Step[]): void {
  for (const { id, stamp, own } of steps) {
    if (!id || stamp <= (trail.receipts.get(id)?.stamp ?? 0)) continue;
    for (const [cut] of undecidedBefore(id, trail)) {
      trail.receipts.set(cut, { stamp: FINAL, own: null });
    }
    // A receipt outlasts the row's deletion. No later part builds on a copy, so its value need not stay readable.
    trail.receipts.set(id, { stamp, own: isCopy(id) ? digestOfState(own) : own });
  }
}

/** The receipts of the cut-off writes that a new step of their lineage may include. */
export function undecidedBefore(id: string, { receipts }: Trail): [string, Receipt][] {
  const found: [string, Receipt][] = [];
  for (const [other, receipt] of isCutOff(id) ? [] : receipts) {
    const isUndecided = receipt.stamp === UNDECIDED && isCutOff(other);
    if (isUndecided && authorOf(other) === authorOf(id)) found.push([other, receipt]);
  }
  return found;
}

export function valueOfState(known: State): unknown {
  return known instanceof Uint8Array ? decode(known)?.value : undefined;
}

/** In a continuation, ends its own change of the value before it applies those of others. */
export function closeOwnStep(trail: Trail, self: string, current: State): void {
  const last = trail.author === self ? trail.steps.at(-1) : undefined;
  const count = last ? trail.count : 0;
  const own = newStep(`${self}.${count}`, FINAL, last ? last.after : START, current);
  trail.steps.push(own);
  inherit(trail, [own]);
  trail.author = self;
  trail.count = count + 1;
}
