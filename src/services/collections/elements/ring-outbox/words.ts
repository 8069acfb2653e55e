import type { OUTBOX_TEXTS } from '../../../../elements/texts/outbox.ts';
import type { Translator } from '../../../../elements/texts/translator.ts';
import type { Tabring } from '../../../../index.ts';
import { codeOf, messageOf } from '../../../../kit/errors.ts';
import type { FieldConflict, OutboxState, PendingAction, RejectedAction } from '../../index.ts';
import { isRecord } from '../../model/schema/update-fields.ts';

type Words = Translator<keyof typeof OUTBOX_TEXTS>;

/** The messages of these codes name ids, which mean nothing to the user. */
const CONSTRAINT_CODES = ['duplicate', 'not-found', 'overlap', 'referenced'] as const;

/** A longer value is cut, so that it does not push the buttons out of sight. */
const VALUE_LENGTH_MAX = 500;

const FIELD_COUNT_MAX = 12;

const ROW_WRITES = /\.(insert|put|update|delete)$/;

const LIBRARY_ERRORS = /^(Access|Collection|Files|Outbox|Tabring)Error$/;

/** The status in a few words. Online it names no count, so that a screen reader is not told of each keystroke. */
export function headline(state: OutboxState, ring: Tabring | undefined, words: Words): string {
  const { status, pending, isBlocked, rejected, localFileCount, error } = state;
  if (status === 'online' && !isBlocked) {
    if (pending.length > 0) return words.text('outbox.saving');
    const count = rejected.length;
    if (count > 0) return words.text('outbox.notSaved', { count });
    if (localFileCount) return words.text('outbox.localFiles', { count: localFileCount });
    // An edit that the disk has refused is in no list.
    return words.text(error === null ? 'outbox.saved' : 'outbox.online');
  }
  const text = words.text(
    ring && isCatchingUp(state, ring)
      ? words.prefer('outbox.catchingUp', 'outbox.connecting')
      : `outbox.${status === 'other-network' ? 'offline' : status}`,
  );
  const count = pending.length;
  return count > 0 ? words.text('outbox.waiting', { status: text, count }) : text;
}

/** The outbox is online only after a whole exchange with the ring, which may first have to download rows or code. */
function isCatchingUp({ status, error }: OutboxState, ring: Tabring): boolean {
  if ((status !== 'offline' && status !== 'connecting') || error !== null) return false;
  if (ring.missing || (ring.status !== 'joined' && ring.status !== 'alone')) return false;
  const { vault } = ring.snapshot();
  if (!vault) return true;
  return ring.status === 'joined' && vault.status !== 'away' && vault.status !== 'unusable';
}

/** What the status means for the user; empty while online. */
export function explanation(state: OutboxState, words: Words): string {
  const { status, lastContactMs, isDurable, pending } = state;
  if (status === 'online' || status === 'connecting') return '';
  const kept = words.text(isDurable ? 'outbox.durable' : 'outbox.notDurable');
  const contact =
    lastContactMs === null
      ? ''
      : `${words.text('outbox.lastContact', { time: words.time(lastContactMs) })} `;
  return pending.length > 0 || isDurable ? contact + kept : contact;
}

/** An error of the application's own action is shown as it is. */
export function describeRejection(
  { error, conflicts }: Pick<RejectedAction, 'error' | 'conflicts'>,
  words: Words,
): string {
  const { name, code = '', message } = error;
  if (code === 'depends-on-rejected') {
    return words.text(error.dependsOn ? 'rejected.dependent' : 'rejected.replaced');
  }
  if (!LIBRARY_ERRORS.test(name)) return message;
  if (code === 'cancelled' || code === 'outcome-unknown') return words.text(`rejected.${code}`);
  if (conflicts) return words.text(conflicts.length > 0 ? 'rejected.changed' : 'rejected.unseen');
  const constraint = CONSTRAINT_CODES.find(each => each === code && name === 'CollectionError');
  return words.text(`rejected.${constraint ?? 'other'}`, { message, code });
}

/** The name of an action. A write of one row also has its values, so that the user knows the row, and can copy them. */
export function describeAction({ name, args }: PendingAction, words: Words): string {
  if (!ROW_WRITES.test(name) || !isRecord(args)) return words.text('outbox.action', { name });

  const { changes, ...others } = args;
  const row = name.endsWith('.update') && isRecord(changes) ? { ...others, ...changes } : args;
  const fields = Object.entries(row).slice(0, FIELD_COUNT_MAX);
  const values = fields.map(([field, value]) => `${field}: ${describeValue(value, words)}`);
  return words.text(words.prefer('outbox.write', 'outbox.action'), {
    name,
    values: values.join(', '),
  });
}

/** Both values of a field. A deletion has no value of its own. */
export function describeConflict(
  { field, mine, theirs }: FieldConflict,
  { name }: RejectedAction,
  words: Words,
): string {
  const values = { field, mine: describeValue(mine, words), theirs: describeValue(theirs, words) };
  return words.text(name.endsWith('.delete') ? 'rejected.theirValue' : 'rejected.values', values);
}

function describeValue(value: unknown, words: Words): string {
  if (value === undefined || value === null || value === '') return words.text('rejected.empty');

  const withoutBytes = (_name: string, part: unknown): unknown =>
    part instanceof Uint8Array ? '…' : part;
  const text = typeof value === 'string' ? value : JSON.stringify(value, withoutBytes);
  if (text.length <= VALUE_LENGTH_MAX) return text;
  return `${text.slice(0, VALUE_LENGTH_MAX).toWellFormed()}…`;
}

export function describeProblem(error: unknown, words: Words): string {
  const code = codeOf(error);
  if (code === 'store-full') return words.text('outbox.full');
  return words.text('outbox.failed', {
    message: messageOf(error),
    code: typeof code === 'string' ? code : '',
  });
}
