import { codeOf, messageOf } from '../../../kit/errors.ts';
import type { Reporter } from '../../../kit/listeners.ts';
import { CollectionError, type Failure } from '../../collections/remote/client-side.ts';
import { failureOf, isTransient } from '../../collections/remote/gateway-side.ts';
import { AccessError, Refusal } from '../errors.ts';

/** The texts of collections can quote other rows, so a client gets these instead. */
const TEXTS = new Map<unknown, string>([
  [
    'depends-on-rejected',
    'the row is not the one that this edit was made for: another row has its key now',
  ],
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

/** The limits that an error may name. Its own text has sizes and fields, which may be those of hidden rows. */
const LIMITS: readonly (readonly [pattern: RegExp, text: string])[] = [
  [
    /^the field (.{1,100}) must be null, or an attachment/,
    'the field $1 must be null, or an attachment: { id, size } as files.add returns it',
  ],
  [/^the size of (an attachment) must be/, 'the size of $1 must be that of its file'],
  [
    /^the in conditions of a query may have at most ([\d,]+)/,
    "the in conditions of a query, together with the user's groups, may have at most $1 combinations",
  ],
  [/the limit is (1 MiB)$/, 'the row is too large: the limit is $1'],
  [
    /is too long for an index: \d+ bytes, and the limit is (\d+)$/,
    'the key, or the values of an index, are too long: the limit is $1 bytes',
  ],
  [
    /is nested too deeply; the limit is (\d+) levels/,
    'the row is nested too deeply: the limit is $1 levels',
  ],
  [
    /^this transaction is full after \d+ changed rows. The limit is ([^:]+):/,
    'the write or action does too much: the limit is $1',
  ],
  [/^a transaction can \w+ at most ([^;]+)/, 'the write or action does too much: the limit is $1'],
];

function limitIn(error: unknown): string | undefined {
  for (const [pattern, text] of LIMITS) {
    const limit = pattern.exec(messageOf(error))?.[1];
    if (limit !== undefined) return text.replace('$1', limit);
  }
  return undefined;
}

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
  return codeOf(error) === 'busy' && messageOf(error).includes('the partition is full');
}

/** An action cannot know whether its caller may attach a file, so this is no mistake of the action. */
export function isRefusedFile(error: unknown): boolean {
  return error instanceof AccessError && ['denied', 'no-space', 'over-quota'].includes(error.code);
}

export function noRoom(): AccessError {
  const limit = 'it has at most 160,000 records of files, and 10,000 rows with one file';
  return new AccessError('no-space', `the network has no room for a further attachment: ${limit}`);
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
  const code = codeOf(error);
  if (isTransient(error)) {
    return failureOf(
      new AccessError('unreachable', `the gateway could not complete the call (${String(code)})`),
    );
  }
  const { name } = failureOf(error);
  const isInvalid = code === 'invalid-argument' || code === 'invalid-row';
  // It has only the names of fields. Those of an action's query are not the client's business.
  const advice =
    code === 'no-index' &&
    !isOfWrite &&
    /: declare indexes: \{[^}]{1,150}\}/.exec(messageOf(error));
  const message =
    (isInvalid ? limitIn(error) : undefined) ?? TEXTS.get(code)?.concat(advice ? advice[0] : '');
  if (message !== undefined && ['CollectionError', 'OutboxError', 'TabringError'].includes(name)) {
    return { name: name === 'OutboxError' ? name : 'CollectionError', code: String(code), message };
  }
  reporter.reportError(error);
  return failureOf(new AccessError('failed', 'the call has failed at the gateway'));
}
