import type { Fields } from '../../../model/schema/update-fields.ts';
import type { Rejection, SavedAction } from '../disk/records.ts';
import type { Patch } from './older-edits.ts';
import { namedFields } from './seen-values.ts';

/*
 * Suppose that Ann drags a slider from 10 to 50 while she is offline, and Bob sets it to 30. Her first edit is rejected. The
 * other 39 were made on top of it, so they join that rejection, which then has the value 50. If each were sent by itself, she
 * would get many rejections, and the edit from 30 to 31 would replace Bob's value, although she has never seen it.
 *
 * Only her browser decides that, so it takes no commit. An edit that she makes after she has heard of the rejection is based
 * on Bob's value, and is sent as usual.
 */

/** Whether a built-in write was rejected because it would have replaced another person's change. */
export function isConflict({ action, failure }: Rejection): boolean {
  return action.kind === 'row' && action.expected !== undefined && failure.code === 'changed';
}

/** The rejection that a pending action joins; undefined if the action is to be sent. */
export function rejectionJoinedBy(
  action: SavedAction,
  rejections: readonly Rejection[],
): Rejection | undefined {
  const { expected, group, name } = action;
  if (!expected || name === 'delete') return undefined;

  return rejections.findLast(rejection => {
    const { action: first, lastJoined = first.position } = rejection;
    if (lastJoined <= expected.settled || !isConflict(rejection)) return false;
    if (first.group !== group || first.expected?.id !== expected.id) return false;
    if (first.name === 'delete') return false;

    // A `put` writes all fields.
    if (first.name === 'put' || name === 'put') return true;
    const fields = namedFields(first);
    return namedFields(action).some(field => fields.includes(field));
  });
}

/** The position of the last of these pending actions that will join the rejection; 0 if none will. */
export function lastJoining(rejection: Rejection, pending: readonly SavedAction[]): number {
  let grown = rejection;
  let position = 0;

  for (const action of pending) {
    if (!rejectionJoinedBy(action, [grown])) continue;
    grown = joined(grown, action);
    ({ position } = action);
  }
  return position;
}

/** The rejection with the action's values. It is a further rejection if the two cannot be combined. */
export function joined(rejection: Rejection, action: SavedAction): Rejection {
  const { action: first, failure } = rejection;
  const write = action.name === 'put' ? action : patched(first, action);
  if (!write) return { action, failure };

  // It keeps its id and its place, so that the user is told once, and a button for it stays valid.
  const { writer, number, position, seen } = first;
  const { seen: _, ...rest } = write;
  const files = (first.files ?? action.files) && {
    files: [...new Set([...(first.files ?? []), ...(action.files ?? [])])],
  };
  const combined = { ...rest, writer, number, position, ...(seen && { seen }), ...files };
  return { ...rejection, action: combined, lastJoined: action.position };
}

/** The first write with the changes of a later patch. Null if their stored form is unknown. */
function patched(first: SavedAction, patch: SavedAction): SavedAction | null {
  if (first.version !== patch.version) return null;
  const { id, changes } = patch.args as Patch;
  const byteCount = Math.max(first.byteCount, patch.byteCount);

  if (first.name === 'update') {
    const { base, ...rest } = first;
    const args = { id, changes: { ...(first.args as Patch).changes, ...changes } };
    const values = base && patch.base && { ...base.values, ...patch.base.values };
    return { ...rest, args, byteCount, ...(values && { base: { row: base.row, values } }) };
  }

  // A `put` has the validator's output, and for a gateway also its input.
  if (!patch.base) return null;
  const args = withValues(first.args, patch.base.values);
  return { ...first, args, input: withValues(first.input ?? first.args, changes), byteCount };
}

function withValues(row: unknown, values: Fields): Fields {
  const fields = Object.entries({ ...(row as Fields), ...values });
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}
