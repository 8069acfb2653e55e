import { codeOf, isVaultFull, messageOf } from '../../../kit/errors.ts';
import type { Reporter } from '../../../kit/listeners.ts';
import {
  CollectionError,
  type Failure,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import {
  checkedRowOf,
  failedCheckOf,
  failureOf,
  hintOf,
  isTransient,
  limitOf,
  TRANSACTION_LIMITS,
} from '../../collections/remote/gateway-side.ts';
import { AccessError, Refusal } from '../errors.ts';

/** The texts of collections can quote other rows, so a client gets these instead. */
const TEXTS = new Map<unknown, string>([
  [
    'depends-on-rejected',
    'the row is not the one that this edit was made for: that row is gone, or was never created',
  ],
  ['changed', 'this edit would replace a change that its author has not seen'],
  ['duplicate', 'another row has the same key, or the same value in a unique index'],
  ['invalid-argument', 'the gateway has refused an argument, a condition or a cursor'],
  ['invalid-row', "the gateway's validator has refused the row"],
  [
    'no-index',
    'no index of the gateway serves this query together with the group or the fields of its read rule',
  ],
  ['not-found', 'the row, or a row that it refers to, does not exist'],
  ['outdated', 'the page and the gateway have different versions of the rows: reload the page'],
  ['overlap', 'the row overlaps another row'],
  ['referenced', 'another row refers to this row'],
]);

const NO_INDEX_FOR_ACTION =
  "no index of the gateway serves a query of this edit: the gateway adds no group to an action's query";

const tooMuch = (limit: unknown): string =>
  `the write or action does too much: the limit is ${String(limit)}`;

/** By the names of limits. An error's own text has sizes and fields, which may be those of hidden rows. */
const LIMIT_TEXTS: Readonly<Record<string, (max: number) => string>> = {
  'index-bytes': max =>
    `the key, or the values of an index, are too long: the limit is ${max} bytes`,
  'query-combinations': max =>
    `the in conditions of a query, together with the user's groups, may have at most ${max.toLocaleString('en-US')} combinations`,
  'transaction-bytes': max => tooMuch(TRANSACTION_LIMITS['transaction-bytes']?.(max)),
  'transaction-keys': max => tooMuch(TRANSACTION_LIMITS['transaction-keys']?.(max)),
  'transaction-rows': max => tooMuch(`${max} rows in insertAll`),
  'value-bytes': max => `the row is too large: the limit is ${max / 2 ** 20} MiB`,
  'value-depth': max => `the row is nested too deeply: the limit is ${max} levels`,
};

/** Names the path of a value that the client itself has sent. */
export class UnknownField extends CollectionError {
  constructor(collection: string, path: string) {
    const text = `the gateway's validator of ${collection} would drop the field ${path.slice(0, 100)}`;
    super('outdated', `${text}: deploy the gateway, or reload the page`);
  }
}

export function denied(): AccessError {
  return new AccessError('denied', 'no rule of the gateway allows this for this user');
}

/** Whether the ring has refused a write because a partition or its tabs are full. */
export function isStoreFull(error: unknown): boolean {
  return limitOf(error)?.name === 'partition-values';
}

/** An action cannot know whether its caller may attach a file, so this is no mistake of the action. */
export function isRefusedFile(error: unknown): boolean {
  return error instanceof AccessError && ['denied', 'no-space', 'over-quota'].includes(error.code);
}

export function noRoom(): AccessError {
  const limit = 'it has at most 160,000 records of files, and 10,000 rows with one file';
  return new AccessError('no-space', `the network has no room for a further attachment: ${limit}`);
}

/**
 * The message of a check is the application's own text for the user. Its row may be one that the client has not named,
 * as in a cascade. Null for any other error.
 */
export function checkFailure(
  error: unknown,
  mayRead: (collection: string, row: StoredRow) => boolean,
): Failure | null {
  const check = failedCheckOf(error);
  const row = checkedRowOf(error);
  if (!check || !row) return null;
  if (mayRead(check.collection, row)) return failureOf(error);

  const { id: _, ...withoutRow } = check;
  return failureOf(new CollectionError('check-failed', messageOf(error), { check: withoutRow }));
}

/** What a client may know of an error. An error that the gateway cannot name is reported. */
export function publicFailure(
  error: unknown,
  reporter: Reporter,
  { isOfWrite = false } = {},
): Failure {
  // No text of these two classes contains stored data, unless the application has put it there.
  if (error instanceof Refusal || error instanceof AccessError) return failureOf(error);
  if (error instanceof UnknownField) return failureOf(error);
  if (isVaultFull(error)) {
    return failureOf(new AccessError('no-space', "the network's vault is full: delete data first"));
  }
  const code = codeOf(error);
  if (isTransient(error)) {
    return failureOf(
      new AccessError('unreachable', `the gateway could not complete the call (${String(code)})`),
    );
  }
  const { name } = failureOf(error);
  const limit = limitOf(error);
  const hint = hintOf(error);
  const usual = TEXTS.get(code);
  // The advice has only the names of fields. Those of an action's query are not the client's business.
  const advised = isOfWrite
    ? NO_INDEX_FOR_ACTION
    : hint === undefined
      ? usual
      : `${usual}: ${hint}`;
  const message =
    (limit && LIMIT_TEXTS[limit.name]?.(limit.max)) ??
    (code === 'no-index' ? advised : (hint ?? usual));
  if (message !== undefined && ['CollectionError', 'OutboxError', 'TabringError'].includes(name)) {
    return {
      name: name === 'OutboxError' ? name : 'CollectionError',
      code: String(code),
      message,
      ...(limit && { limit }),
    };
  }
  reporter.reportError(error);
  return failureOf(new AccessError('failed', 'the call has failed at the gateway'));
}
