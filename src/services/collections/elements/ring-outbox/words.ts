import type { OutboxState, RejectedAction } from '../../index.ts';
import { codeOf, messageOf } from '../../../../kit/errors.ts';

const TIME = new Intl.DateTimeFormat('en', { dateStyle: 'medium', timeStyle: 'short' });

export function changes(count: number): string {
  return `${count.toLocaleString('en')} ${count === 1 ? 'change' : 'changes'}`;
}

/** The status in a few words. Online it names no count, so that a screen reader is not told of each keystroke. */
export function headline({ status, pending, isBlocked, rejected }: OutboxState): string {
  const waiting = pending.length > 0 ? ` · ${changes(pending.length)} waiting` : '';
  if (status === 'connecting') return `Connecting…${waiting}`;
  if (status !== 'online') return `Offline${waiting}`;
  if (isBlocked) return `Online${waiting}`;
  if (pending.length > 0) return 'Saving…';
  return rejected.length > 0 ? `${changes(rejected.length)} not saved` : 'All changes saved';
}

/** What the status means for the user; empty while online. */
export function explanation({ status, lastContactMs, isDurable, pending }: OutboxState): string {
  if (status === 'online' || status === 'connecting') return '';
  const kept = isDurable
    ? 'Changes are kept in this browser and sent later.'
    : 'Changes are lost if this tab closes.';
  const contact = lastContactMs === null ? '' : `Last contact: ${TIME.format(lastContactMs)}. `;
  return pending.length > 0 || isDurable ? contact + kept : contact;
}

const REASONS = new Map<unknown, string>([
  ['duplicate', 'Such an entry exists already.'],
  ['not-found', 'What it changes or refers to does not exist any more.'],
  ['overlap', 'It overlaps another entry.'],
  ['referenced', 'Other entries still refer to it.'],
]);

/** The messages of constraints and dependencies name ids, which mean nothing to the user. */
export function describeRejection({ error }: RejectedAction): string {
  if (error.name === 'CollectionError') return REASONS.get(error.code) ?? error.message;
  if (error.code !== 'depends-on-rejected') return error.message;
  return error.dependsOn
    ? 'It depends on an earlier change that was not saved.'
    : 'What it changes was deleted or replaced in the meantime.';
}

export function describeProblem(error: unknown): string {
  const isFull = codeOf(error) === 'store-full';
  if (isFull) return 'The disk is full. Changes cannot be saved or sent until there is room.';
  return `The outbox does not work: ${messageOf(error)}`;
}
