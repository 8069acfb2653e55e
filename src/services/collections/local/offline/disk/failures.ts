import { codeOf, retryReasonOf } from '../../../../../kit/errors.ts';
import {
  CollectionError,
  failedCheckOf,
  limitOf,
  type CollectionErrorCode,
} from '../../../model/errors.ts';
import { OutboxError, type OutboxErrorCode } from './errors.ts';
import type { Failure } from './records.ts';

/** A failure is stored in the ring. */
const TEXT_LENGTH_MAX = 300;

/** Whether the error says nothing about the action or the rows. An application's own error does, whatever its code. */
export function isTransient(error: unknown): boolean {
  const isOwn =
    error instanceof Error &&
    ['TabringError', 'CollectionError', 'OutboxError', 'AccessError'].includes(error.name);
  return isOwn && retryReasonOf(codeOf(error)) !== undefined;
}

export function isDiskError(error: unknown): boolean {
  return codeOf(error) === 'store-full' || codeOf(error) === 'store-failed';
}

export function failureOf(error: unknown): Failure {
  const short = (text: unknown): string => String(text).slice(0, TEXT_LENGTH_MAX).toWellFormed();
  const { name, message } = error instanceof Error ? error : { name: 'Error', message: error };
  const code = codeOf(error);
  const limit = limitOf(error);
  const check = failedCheckOf(error);
  return {
    ...(check && { check: { ...check, name: short(check.name) } }),
    ...(limit && { limit: { name: short(limit.name), max: limit.max } }),
    name: short(name),
    message: short(message),
    code: typeof code === 'string' ? short(code) : null,
    ...(error instanceof OutboxError && error.dependsOn && { dependsOn: short(error.dependsOn) }),
  };
}

/** Restores the errors of other services, by their names. */
export const revivers = /* @__PURE__ */ new Map<string, (failure: Failure) => Error>();

export function errorOf(failure: Failure): Error {
  const { name, message, code, dependsOn, limit, check } = failure;
  const revive = revivers.get(name);
  if (revive) return revive(failure);
  if (name === 'CollectionError') {
    return new CollectionError(code as CollectionErrorCode, message, { limit, check });
  }
  if (name === 'OutboxError') {
    return new OutboxError(code as OutboxErrorCode, message, { dependsOn });
  }
  return Object.assign(new Error(message), { name }, code !== null && { code }, limit && { limit });
}
