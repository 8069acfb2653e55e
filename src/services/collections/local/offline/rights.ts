import * as v from 'valibot';
import type { Caller } from './contract.ts';

const LEVELS = ['visitor', 'reader', 'writer', 'admin'] as const;

const level = v.picklist(LEVELS);
const rightsSchema = v.object({ level, groups: v.record(v.string(), level) });

/** Whether a client's copies may have rows that its user can no longer read. `stored` has the rights they were made with. */
export function hasLostRights(stored: unknown, user: Caller): boolean {
  // An earlier release stored none.
  if (!v.is(rightsSchema, stored)) return user.id !== '' && user.level === 'visitor';
  const isBelow = (now: Caller['level'] = 'visitor', before: Caller['level']): boolean =>
    LEVELS.indexOf(now) < LEVELS.indexOf(before);
  return (
    isBelow(user.level, stored.level) ||
    Object.entries(stored.groups).some(([group, before]) => isBelow(user.groups[group], before))
  );
}
