import { codeOf, CollectionError, type CollectionErrorCode } from '../errors.ts';
import { OutboxError, type OutboxErrorCode } from './errors.ts';
import type { Failure } from './records.ts';

/** A failure is stored in the ring. */
const TEXT_LENGTH_MAX = 300;

/** These say nothing about the action or the rows: the same call may succeed later, or in another tab. */
const TRANSIENT_CODES = new Set<unknown>([
  'aborted',
  'busy',
  'conflict',
  'incomplete',
  'index-building',
  'left',
  'no-majority',
  'outcome-unknown',
  'store-failed',
  'store-full',
  'store-lost',
  'superseded',
  'timeout',
  'unreachable',
]);

/** An application's own error is never transient, whatever its code. */
export function isTransient(error: unknown): boolean {
  const isOwn =
    error instanceof Error &&
    ['TabringError', 'CollectionError', 'OutboxError'].includes(error.name);
  return isOwn && TRANSIENT_CODES.has(codeOf(error));
}

export function isDiskError(error: unknown): boolean {
  return codeOf(error) === 'store-full' || codeOf(error) === 'store-failed';
}

export function failureOf(error: unknown): Failure {
  const short = (text: unknown): string => String(text).slice(0, TEXT_LENGTH_MAX).toWellFormed();
  const { name, message } = error instanceof Error ? error : { name: 'Error', message: error };
  const code = codeOf(error);
  return {
    name: short(name),
    message: short(message),
    code: typeof code === 'string' ? short(code) : null,
  };
}

export function errorOf({ name, message, code }: Failure): Error {
  if (name === 'CollectionError') return new CollectionError(code as CollectionErrorCode, message);
  if (name === 'OutboxError') return new OutboxError(code as OutboxErrorCode, message);
  return Object.assign(new Error(message), { name }, code !== null && { code });
}
