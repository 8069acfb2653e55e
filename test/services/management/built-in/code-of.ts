/** The code of the error with which a call rejects, or `no error`. */
export function codeOf(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => 'no error',
    (error: { code?: string }) => error.code ?? error,
  );
}
