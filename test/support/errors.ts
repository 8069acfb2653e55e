import { expect } from 'chai';
import {
  TabringError,
  type CodedError,
  type TabringErrorCode,
} from '../../src/core/kernel/errors.ts';

/** A promise, or a function that may throw or reject. */
type Call = Promise<unknown> | (() => unknown);

const resultOf = async (call: Call): Promise<unknown> =>
  typeof call === 'function' ? call() : call;

/** The error with which a call fails. Rejects if the call succeeds. */
export async function errorOf(call: Call): Promise<Error & { code?: string }> {
  const [result] = await Promise.allSettled([resultOf(call)]);
  if (result.status === 'rejected') return result.reason as Error;
  throw new Error(`the call must fail, but returned ${JSON.stringify(result.value)}`);
}

/** The code of the error with which a call fails, the error itself if it has none, or `no error`. */
export function codeOf(call: Call): Promise<unknown> {
  return resultOf(call).then(
    () => 'no error',
    (error: { code?: unknown }) => error.code ?? error,
  );
}

/** Makes a `codeOf` that resolves to `ok` for a success, and rejects with any error of another class. */
export function codesOf(kind: abstract new (...args: never[]) => CodedError) {
  return (call: Call): Promise<string> =>
    resultOf(call).then(
      () => 'ok',
      (error: unknown) => (error instanceof kind ? error.code : Promise.reject(error)),
    );
}

export const tabringCodeOf = codesOf(TabringError);

/** Like `errorOf`, for a call that must fail with a `TabringError`. */
export async function tabringErrorOf(call: Call): Promise<TabringError> {
  const error = await errorOf(call);
  expect(error).to.be.instanceOf(TabringError);
  return error as TabringError;
}

/** Expects a call to fail with a `TabringError` of this code. */
export async function expectCode(call: Call, code: TabringErrorCode, what?: string): Promise<void> {
  expect(await tabringCodeOf(call), what).to.equal(code);
}
