import * as v from 'valibot';
import { compare } from '../../collections/sql/index.ts';
import type { Value } from '../../../index.ts';
import type { Attribute } from './query-result.ts';

export const TOP_MAX = 32;

const number = v.pipe(v.number(), v.finite());
export const attributeSchema = v.union([v.null(), v.boolean(), number, v.string()]);

/** The state of one aggregate over some of the tabs. It describes itself, so a tab merges it without the query. */
export const partialSchema = v.union([
  v.tuple([v.literal('count'), number]),
  v.tuple([v.literal('sum'), number, number]),
  v.tuple([v.literal('avg'), number, number]),
  v.tuple([v.literal('min'), attributeSchema]),
  v.tuple([v.literal('max'), attributeSchema]),
  v.tuple([v.literal('quantile'), number, v.array(v.tuple([number, number]))]),
  v.tuple([v.literal('top'), number, v.array(v.tuple([attributeSchema, v.string()]))]),
]);
export type PartialAggregate = v.InferOutput<typeof partialSchema>;

/** An aggregate function, with the constant of `quantile` and `top`. */
export interface AggregateCall {
  readonly name: PartialAggregate[0];
  readonly parameter: number;
}

/** The state for one tab. Null is ignored, and so is a text where a number is needed. */
export function partialOf(
  { name, parameter }: AggregateCall,
  value: Attribute,
  tab: string,
): PartialAggregate {
  const numeric = value === null || typeof value === 'string' ? null : Number(value);
  switch (name) {
    case 'count':
      return [name, value === null ? 0 : 1];
    case 'sum':
    case 'avg':
      return numeric === null ? [name, 0, 0] : [name, 1, numeric];
    case 'min':
    case 'max':
      return [name, value];
    case 'quantile':
      // Two significant digits make a histogram with 90 buckets for each power of ten.
      return [name, parameter, numeric === null ? [] : [[bounded(+numeric.toPrecision(2)), 1]]];
    case 'top':
      return [name, parameter, value === null ? [] : [[value, tab]]];
  }
}

/** Associative and commutative, apart from the rounding of sums. Throws if the functions differ. */
export function mergePartials(
  a: PartialAggregate,
  other: PartialAggregate | undefined,
): PartialAggregate {
  if (a[0] !== other?.[0]) throw new Error(`cannot merge ${a[0]} with ${other?.[0]}`);
  switch (a[0]) {
    case 'count':
      return [a[0], bounded(a[1] + (other as typeof a)[1])];
    case 'sum':
    case 'avg':
      return [a[0], bounded(a[1] + (other as typeof a)[1]), bounded(a[2] + (other as typeof a)[2])];
    case 'min':
    case 'max': {
      const values = [a[1], (other as typeof a)[1]]
        .filter(value => value !== null)
        .sort(compareStrictly);
      return [a[0], values.at(a[0] === 'min' ? 0 : -1) ?? null];
    }
    case 'quantile': {
      const counts = new Map(a[2]);
      for (const [value, count] of (other as typeof a)[2]) {
        counts.set(value, (counts.get(value) ?? 0) + count);
      }
      return [a[0], a[1], [...counts].sort(([x], [y]) => x - y)];
    }
    case 'top': {
      const all = [...a[2], ...(other as typeof a)[2]];
      all.sort((x, y) => compare(y[0], x[0]) || compare(x[1], y[1]));
      return [a[0], a[1], all.slice(0, Math.min(a[1], TOP_MAX))];
    }
  }
}

/** The value of the aggregate. */
export function finish(partial: PartialAggregate): Value {
  switch (partial[0]) {
    case 'count':
    case 'min':
    case 'max':
      return partial[1];
    case 'sum':
      return partial[1] === 0 ? null : partial[2];
    case 'avg':
      return partial[1] === 0 ? null : bounded(partial[2] / partial[1]);
    case 'quantile': {
      let rank = partial[1] * partial[2].reduce((total, [, count]) => total + count, 0);
      // The tolerance keeps a product such as 0.7 * 10 from rounding up to the next rank.
      return partial[2].find(([, count]) => (rank -= count) < 1e-9)?.[0] ?? null;
    }
    case 'top':
      return partial[2].map(([value, id]) => ({ id, value }));
  }
}

/** Messages cannot hold an infinite number. */
function bounded(value: number): number {
  return Math.max(-Number.MAX_VALUE, Math.min(value, Number.MAX_VALUE));
}

/** SQL has `true = 1`. Telling them apart keeps `min` and `max` independent of the order of merges. */
function compareStrictly(a: Attribute, b: Attribute): number {
  return compare(a, b) || compare(typeof a, typeof b);
}
