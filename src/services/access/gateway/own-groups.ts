import {
  CollectionError,
  type RowStep,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import { rowOrderOf, type RowsFilter } from '../../collections/remote/gateway-side.ts';
import type { User } from '../protocol/levels.ts';
import { levelIn } from './group-rules.ts';

const PAGE_SIZE_MAX = 1_000;

/** Ends the deletion of a hidden row before it writes anything. */
export class HiddenRow extends Error {}

/**
 * What an action with `group` gets, unless it has `reads: 'all'`: a row of another group looks missing, but keeps its key. `fieldOf` returns
 * the group field of a collection.
 */
export function ownGroups(user: User, fieldOf: (name: string) => string | undefined): RowsFilter {
  return (context, rows) => {
    const field = fieldOf(context.name);
    const isOwn = (group: unknown): boolean => levelIn(user, group) !== 'visitor';
    const isVisible = (row: StoredRow): boolean => field === undefined || isOwn(row[field]);
    type Query = Parameters<typeof rows.count>[0];
    const needsNoCheck = ({ equal }: Query): boolean =>
      field === undefined || isOwn(equal.get(field));
    const find: typeof rows.find = async (query, window, limit) => {
      if (needsNoCheck(query)) return await rows.find(query, window, limit);
      const found: StoredRow[] = [];
      let next = { size: limit, after: window.after };
      for (;;) {
        const { rows: some, end } = await rows.find(query, next, next.size + 1);
        found.push(...some.filter(isVisible));
        if (end === null || found.length >= limit) break;
        next = { size: Math.min(2 * next.size, PAGE_SIZE_MAX), after: end };
      }
      // Its cursor must not be that of a hidden row.
      return rowOrderOf(context, query).page(found, window);
    };
    return {
      find,
      count: async query =>
        needsNoCheck(query)
          ? await rows.count(query)
          : (await find(query, { size: Infinity }, Infinity)).rows.length,
      get: async id => {
        const row = await rows.get(id);
        return row && isVisible(row) ? row : undefined;
      },
      apply: async (step, mode) => {
        const change: RowStep['change'] = async stored => {
          if (!stored || field === undefined || isVisible(await context.validator.read(stored))) {
            return await step.change(stored);
          }
          throw (await step.change(undefined)) ? keyTaken() : new HiddenRow();
        };
        try {
          return await rows.apply({ ...step, change }, mode);
        } catch (error) {
          if (error instanceof HiddenRow) return false;
          throw error;
        }
      },
    };
  };
}

export function keyTaken(): CollectionError {
  return new CollectionError('duplicate', 'a hidden row has this key');
}
