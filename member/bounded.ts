/** Resolves to true when the promise has settled, either way, or to false after the timeout. */
export async function settlesWithin(
  timeoutMs: number,
  promise: Promise<unknown>,
): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<boolean>(resolve => (timer = setTimeout(resolve, timeoutMs, false)));
  try {
    return await Promise.race([Promise.allSettled([promise]).then(() => true), late]);
  } finally {
    clearTimeout(timer);
  }
}
