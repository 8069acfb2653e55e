const POLL_MS = 10;

/** Reads until what was read is good, or the time is over; returns what was read last. */
export async function untilTrue<T>(
  read: () => T | Promise<T>,
  isGood: (value: T) => boolean,
  timeoutMs: number,
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const value = await read();
    if (isGood(value) || performance.now() >= deadline) return value;
    await new Promise(resolve => setTimeout(resolve, POLL_MS));
  }
}

/** Rejects when the promise takes longer. The message says what was waited for. */
export async function within<T>(what: string, timeoutMs: number, promise: Promise<T>): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`${what}: timed out after ${timeoutMs} ms`)),
      timeoutMs,
    );
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}
