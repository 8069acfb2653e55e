import type { Environment, Transaction } from '../../index.ts';
import { utf8Length } from '../../kit/bytes.ts';
import { sizeOf } from '../../kit/value-size.ts';
import { invalid } from './errors.ts';
import {
  BODY_BYTES_MAX,
  CAPACITY_BYTES_MAX,
  CAPACITY_BYTES_MIN,
  LANE_COUNT_MAX,
  NAME_BYTES_MAX,
} from './limits.ts';
import type { StoredMessage } from './rows.ts';
import type { MessageOptions, QueueOptions } from './types.ts';
import { copyBody } from './values.ts';

const TIMER_MS_MAX = 2 ** 31 - 1;
const YEAR_MS = 365 * 24 * 3_600_000;

/** A checked message that has not been stored yet. */
export interface Outgoing {
  readonly message: StoredMessage;
  readonly bytes: number;
  readonly isDroppable: boolean;
}

function describe(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 40));
  return value === null || typeof value === 'number' ? String(value) : typeof value;
}

export function checkName(what: string, name: unknown): string {
  const isText = typeof name === 'string' && name !== '' && name.isWellFormed();
  if (isText && utf8Length(name) <= NAME_BYTES_MAX) return name;
  throw invalid(`${what} must be a string of 1 to ${NAME_BYTES_MAX} bytes, got ${describe(name)}`);
}

/** The queues of subscriptions have names that start with this. */
export const SUBSCRIPTION_PREFIX = 'topic:';

export function checkQueueName(name: unknown): void {
  if (!checkName('name', name).startsWith(SUBSCRIPTION_PREFIX)) return;
  throw invalid(
    `name must not start with "${SUBSCRIPTION_PREFIX}", which is reserved for subscriptions`,
  );
}

export function checkRing(ring: unknown): void {
  if (hasMethod(ring, 'commit')) return;
  throw invalid(`ring must be the awaited result of Tabring.join, got ${describe(ring)}`);
}

export function checkTransaction(tx: unknown): Transaction {
  if (hasMethod(tx, 'abort') && hasMethod(tx, 'partition')) return tx as Transaction;
  throw invalid(`tx must be the argument of a transaction's function, got ${describe(tx)}`);
}

function hasMethod(value: unknown, name: string): boolean {
  return typeof (value as Record<string, unknown> | null | undefined)?.[name] === 'function';
}

export function checkInteger(what: string, value: unknown, [min, max]: [number, number]): void {
  if (value === undefined) return;
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return;
  throw invalid(`${what} must be an integer from ${min} to ${max}, got ${describe(value)}`);
}

function checkDuration(what: string, value: unknown, [min, max]: [number, number]): void {
  if (value === undefined || (typeof value === 'number' && value >= min && value <= max)) return;
  throw invalid(`${what} must be a number from ${min} to ${max}, got ${describe(value)}`);
}

export function checkType(what: string, value: unknown, type: 'function' | 'boolean'): void {
  if (typeof value !== type) throw invalid(`${what} must be a ${type}, got ${describe(value)}`);
}

export function checkOptions(options: unknown): void {
  if (typeof options === 'object' && options !== null) return;
  throw invalid(`options must be an object, got ${describe(options)}`);
}

/** Checks the options that all calls share. */
export function checkCall(options: object): void {
  checkOptions(options);
  const { timeoutMs, signal, priority } = options as Record<string, unknown>;
  checkDuration('timeoutMs', timeoutMs, [1, TIMER_MS_MAX]);
  if (signal !== undefined && typeof (signal as AbortSignal | null)?.aborted !== 'boolean') {
    throw invalid(`signal must be an AbortSignal, got ${describe(signal)}`);
  }
  if (priority !== undefined && priority !== 'normal' && priority !== 'background') {
    throw invalid(`priority must be 'normal' or 'background', got ${describe(priority)}`);
  }
}

export function checkQueueOptions(options: QueueOptions): void {
  checkOptions(options);
  checkInteger('lanes', options.lanes, [1, LANE_COUNT_MAX]);
  checkInteger('capacity', options.capacity, [CAPACITY_BYTES_MIN, CAPACITY_BYTES_MAX]);
  checkInteger('attempts', options.attempts, [1, 1_000]);
  checkDuration('retryDelayMs', options.retryDelayMs, [0, 3_600_000]);
}

/** Checks and copies a message, so that later changes by the caller have no effect. */
export function prepareMessage(
  environment: Environment,
  content: { readonly body: unknown; readonly subject?: string },
  options: MessageOptions,
): Outgoing {
  checkOptions(options);
  const { key = '', id, delayMs, expiresMs, isDroppable = false } = options;
  checkDuration('delayMs', delayMs, [0, YEAR_MS]);
  checkDuration('expiresMs', expiresMs, [1, YEAR_MS]);
  checkType('isDroppable', isDroppable, 'boolean');
  const body = copyBody(content.body);
  const bodyBytes = sizeOf(body);
  if (bodyBytes > BODY_BYTES_MAX) {
    throw invalid(`a message must be at most 32 KiB, got ${bodyBytes} bytes`);
  }
  const atMs = Math.round(environment.wallMs());
  const envelope = {
    atMs,
    ...(key !== '' && { key: checkName('key', key) }),
    ...(id !== undefined && { id: checkName('id', id) }),
    ...('subject' in content && { subject: checkName('subject', content.subject) }),
    ...(delayMs !== undefined && delayMs > 0 && { dueMs: atMs + delayMs }),
    ...(expiresMs !== undefined && { endMs: atMs + expiresMs }),
  };
  const bytes = sizeOf(envelope) + sizeOf('body') + bodyBytes;
  return { message: { ...envelope, body }, bytes, isDroppable };
}
