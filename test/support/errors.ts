import type { CodedError } from '../../src/index.ts';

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
