export function sleep(ms: number): Promise<void> {
  return new Promise(resolve => void setTimeout(resolve, ms));
}

/** Resolves when the condition holds. If it never does, the test's own timeout ends the wait. */
export async function until(condition: () => boolean | Promise<boolean>, everyMs = 5) {
  while (!(await condition())) await sleep(everyMs);
}
