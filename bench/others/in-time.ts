/** What takes longer than this is given up, unless it is given more. */
export const LATE_MS = 60_000;

/** Undefined when it takes too long. */
export async function inTime<T>(promise: Promise<T>, lateMs = LATE_MS): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<undefined>(resolve => {
    timer = setTimeout(() => resolve(undefined), lateMs);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}
