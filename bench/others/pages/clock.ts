/** The same clock in all pages of a machine. */
export const nowMs = (): number => performance.timeOrigin + performance.now();

/** How long each of some runs takes, one after the other. */
export async function timed(
  count: number,
  run: (i: number) => Promise<unknown>,
): Promise<number[]> {
  const times: number[] = [];
  for (let i = 0; i < count; i++) {
    const beganMs = performance.now();
    await run(i);
    times.push(performance.now() - beganMs);
  }
  return times;
}

export const rest = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms));
