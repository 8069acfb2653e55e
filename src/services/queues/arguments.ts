import { utf8Length } from '../../kit/bytes.ts';
import { sizeOf } from '../../kit/value-size.ts';
import type { CallOptions, Tabring, Transaction } from '../../index.ts';
import { checks, invalid } from './errors.ts';
import {
  BODY_BYTES_MAX,
  CAPACITY_BYTES_MAX,
  CAPACITY_BYTES_MIN,
  LANE_COUNT_MAX,
  NAME_BYTES_MAX,
} from './limits.ts';
import { stamp, type Stamped } from './stamps.ts';
import type { MessageOptions, QueueOptions } from './types.ts';
import { copyBody } from './values.ts';

const YEAR_MS = 365 * 24 * 3_600_000;

/** A checked message that has not been stored yet. */
export interface Outgoing extends Stamped {
  readonly bytes: number;
  readonly isDroppable: boolean;
}

export function checkName(what: string, name: unknown): string {
  const isText = typeof name === 'string' && name !== '' && name.isWellFormed();
  if (isText && utf8Length(name) <= NAME_BYTES_MAX) return name;
  throw checks.refusal(what, `a string of 1 to ${NAME_BYTES_MAX} bytes`, name);
}

/** The queues of subscriptions have names that start with this. */
export const SUBSCRIPTION_PREFIX = 'topic:';

export function checkQueueName(name: unknown): void {
  if (!checkName('name', name).startsWith(SUBSCRIPTION_PREFIX)) return;
  throw invalid(
    `name must not start with "${SUBSCRIPTION_PREFIX}", which is reserved for subscriptions`,
  );
}

export function checkTransaction(tx: Transaction): Transaction {
  if (typeof tx?.abort === 'function' && typeof tx.partition === 'function') return tx;
  throw checks.refusal('tx', "the argument of a transaction's function", tx);
}

/** Checks the options that all calls share. */
export function checkCall(options: CallOptions): void {
  const { priority = 'normal' } = checks.wait(options);
  if (priority === 'normal' || priority === 'background') return;
  throw checks.refusal('priority', "'normal' or 'background'", priority);
}

export function checkQueueOptions(options: QueueOptions): void {
  checks.object('options', options);
  const { lanes = 1, capacity = CAPACITY_BYTES_MAX, attempts = 1, retryDelayMs = 0 } = options;
  checks.integer('lanes', lanes, [1, LANE_COUNT_MAX]);
  checks.integer('capacity', capacity, [CAPACITY_BYTES_MIN, CAPACITY_BYTES_MAX]);
  checks.integer('attempts', attempts, [1, 1_000]);
  checks.number('retryDelayMs', retryDelayMs, [0, 3_600_000]);
  checks.optional('function', { onError: options.onError });
}

/** Checks and copies a message, so that later changes by the caller have no effect. */
export function prepareMessage(
  ring: Tabring,
  content: { readonly body: unknown; readonly subject?: string },
  options: MessageOptions,
): Outgoing {
  checks.object('options', options);
  const { key = '', id, delayMs = 0, expiresMs, isDroppable = false } = options;
  checks.number('delayMs', delayMs, [0, YEAR_MS]);
  if (expiresMs !== undefined) checks.number('expiresMs', expiresMs, [1, YEAR_MS]);
  checks.type('isDroppable', isDroppable, 'boolean');
  const body = copyBody(content.body);
  const bodyBytes = sizeOf(body);
  if (bodyBytes > BODY_BYTES_MAX) {
    throw invalid(`a message must be at most 32 KiB, got ${bodyBytes} bytes`);
  }
  const { atMs, guessedMs } = stamp(ring);
  const envelope = {
    atMs,
    ...(key !== '' && { key: checkName('key', key) }),
    ...(id !== undefined && { id: checkName('id', id) }),
    ...('subject' in content && { subject: checkName('subject', content.subject) }),
    ...(delayMs > 0 && { dueMs: atMs + delayMs }),
    ...(expiresMs !== undefined && { endMs: atMs + expiresMs }),
  };
  const bytes = sizeOf(envelope) + sizeOf('body') + bodyBytes;
  return { message: { ...envelope, body }, bytes, isDroppable, guessedMs };
}
