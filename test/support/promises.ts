import { expect } from 'chai';
import { TabringError, type TabringErrorCode } from '../../src/core/kernel/errors.ts';

/** The `TabringError` that a promise must be rejected with. */
export async function errorOf(promise: Promise<unknown>): Promise<TabringError> {
  const error: unknown = await promise.then(
    () => expect.fail('it was fulfilled'),
    (reason: unknown) => reason,
  );
  expect(error).to.be.instanceOf(TabringError);
  return error as TabringError;
}

export async function codeOf(promise: Promise<unknown>): Promise<TabringErrorCode> {
  return (await errorOf(promise)).code;
}

export function sleep(ms: number): Promise<void> {
  return new Promise(resolve => void setTimeout(resolve, ms));
}

/** Resolves when the condition holds. If it never does, the test's own timeout ends the wait. */
export async function until(condition: () => boolean | Promise<boolean>, everyMs = 5) {
  while (!(await condition())) await sleep(everyMs);
}
