/*
 * Generators of schemas, rows and queries. Values come from small sets, so that calls meet each other.
 */

import * as fc from 'fast-check';
import { A_DATE, INFINITY, QUERY_FIELDS, UNDEFINED } from './program.ts';
import type { Query, Row, Schema } from './program.ts';

export type Shape = Readonly<Record<string, fc.Arbitrary<unknown>>>;

const { constant, constantFrom: pick } = fc;
export const yes = constant(true);

/** The value in this percentage of cases; `record` leaves it out otherwise. */
export function maybe<T>(percent: number, value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> {
  return weighted<T | undefined>([percent, value], [100 - percent, constant(undefined)]);
}

export function weighted<T>(
  ...choices: readonly (readonly [number, fc.Arbitrary<T>])[]
): fc.Arbitrary<T> {
  return fc.oneof(...choices.map(([weight, arbitrary]) => ({ weight, arbitrary })));
}

export function record<T = object>(shape: Shape): fc.Arbitrary<T> {
  return fc.record(shape).map(value => JSON.parse(JSON.stringify(value)) as T);
}

export const typed = (type: string, shape: Shape = {}) =>
  record({ type: constant(type), ...shape });
export const several = <T>(value: fc.Arbitrary<T>, minLength: number, maxLength: number) =>
  fc.array(value, { minLength, maxLength, size: 'max' });

const rule = (shape: Shape) => maybe(60, record({ isLate: maybe(30, yes), ...shape }));
export const schemas = record<Schema>({
  isZod: maybe(50, yes),
  hasDefault: maybe(50, yes),
  hasTransform: maybe(50, yes),
  unique: rule({ isFolded: maybe(30, yes) }),
  noOverlap: rule({ openEnd: maybe(30, yes) }),
  list: rule({ cascades: maybe(40, yes) }),
  parent: maybe(60, rule({ cascades: maybe(40, yes) })),
  indexes: fc.subarray([...QUERY_FIELDS], { maxLength: 2 }),
  newIndex: maybe(30, pick(...QUERY_FIELDS)),
  renamed: maybe(70, pick('code', 'room', 'to', 'list', 'price', 'note')),
  hasColor: maybe(30, yes),
  hasNewActions: maybe(30, yes),
});

export const itemIds = pick('a', 'b', 'c', 'd');
export const listIds = pick(1, 2);
export const ids = weighted<string | number>([4, itemIds], [1, listIds]);
const codes = pick('x', 'X', 'xy', 'y');
const tags = pick('food', 'food', 'fuel');
export const rooms = pick('hall', 'hall', 'hall', 'attic');
export const files = pick('empty', 'short', 'short', 'long', 'long', 'long', 'huge');
export const notes = pick('roof', 'new roof', 'cellar');

/** The hour, as a number or in one of three spellings of an ISO time. */
function timeOf(hour: number, spelling: number | null): string | number {
  if (spelling === null) return hour;
  const endings = [`${hour}:00:00Z`, `${hour}:00:00.000Z`, `${hour + 2}:00:00+02:00`];
  return `2027-03-01T${endings[spelling]}`;
}

export function valuesOf(schema: Schema, isIso: boolean) {
  const spellings = isIso ? pick(0, 1, 2) : constant(null);
  const hours = fc.integer({ min: 10, max: 15 });
  const times = fc.tuple(hours, spellings).map(([hour, spelling]) => timeOf(hour, spelling));
  const lengths = pick(
    1,
    1,
    1,
    1,
    2,
    2,
    2,
    4,
    4,
    0,
    null,
    isIso || schema.noOverlap?.isLate ? 1 : INFINITY,
  );
  const intervals = fc.tuple(hours, lengths, spellings, spellings).map(([hour, length, a, b]) => ({
    from: timeOf(hour, a),
    to: typeof length === 'number' ? timeOf(hour + length, b) : length,
  }));
  const fields = (percent: number, blank: readonly unknown[]): fc.Arbitrary<Row> => {
    const field = (value: fc.Arbitrary<unknown>, share = 1, none = blank) =>
      maybe(
        Math.round(percent * share),
        none.length > 0 ? weighted([5, value], [1, pick(...none)]) : value,
      );
    const own = record<Row>({
      id: itemIds,
      code: field(weighted<unknown>([25, codes], [1, constant(7)]), 1, [null, ...blank]),
      room: field(rooms, schema.hasGroups ? 1.9 : 1.5),
      file: field(files, schema.hasFiles ? 1.5 : 0, [null, ...blank]),
      list: field(listIds, 1, [null, ...blank]),
      parent: field(itemIds, schema.parent ? 0.7 : 0.1, [null, ...blank]),
      price: field(pick(1, 2, 5)),
      note: field(notes),
      meta: field(record({ tags: several(notes, 0, 2), rank: maybe(30, constant(2)) }), 0.6),
      tags: field(several(tags, 0, 3)),
      extra: maybe(2, constant(A_DATE)),
      color: field(constant('red'), schema.hasColor ? 1 : 0),
    });
    return fc
      .tuple(own, maybe(1.5 * percent, intervals))
      .map(([row, span]) => ({ ...row, ...span }));
  };
  const query = (by: string, values: fc.Arbitrary<unknown>, shape: Shape = {}, prefix?: string) => {
    const bounds = record({ from: maybe(60, values), to: maybe(40, values) });
    const range = prefix ? weighted<object>([3, bounds], [1, constant({ prefix })]) : bounds;
    const is = by === 'id' ? values : weighted([4, values], [1, constant(null)]);
    const base = {
      by: constant(by),
      reverse: maybe(25, yes),
      tag: maybe(25, tags),
      isUnordered: maybe(30, yes),
      ...('room' in shape && { isAnywhere: maybe(25, yes) }),
      ...shape,
    };
    const lists = {
      among: several(is, 0, 3),
      ...('room' in shape && { rooms: maybe(50, several(pick('hall', 'attic', null), 1, 3)) }),
    };
    const merged = 'room' in shape ? [{ range, rooms: constant(['hall', 'attic']) }] : [];
    return fc.oneof(
      ...[{}, { is }, { range }, lists, ...merged].map(more => record<Query>({ ...base, ...more })),
    );
  };
  const queries = fc.oneof(
    query('id', itemIds),
    query('code', codes, {}, 'x'),
    query('list', listIds),
    query('price', pick(2, 5, 200, 500), { room: maybe(85, rooms) }),
    query('from', times, { room: rooms }),
  );
  return { schema, items: fields(50, []), patches: fields(24, [UNDEFINED]), queries };
}
