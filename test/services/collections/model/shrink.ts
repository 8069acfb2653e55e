import { REQUIRED, type Program } from './program.ts';

/** All values with one element, or one optional property, less. Later elements go first, and larger parts before smaller. */
function* simpler(value: unknown): Generator {
  if (typeof value !== 'object' || value === null) return;
  const entries = Object.entries(value);
  const rebuild = (kept: [string, unknown][]): unknown =>
    Array.isArray(value) ? kept.map(([, element]) => element) : Object.fromEntries(kept);
  for (const [key] of entries.toReversed()) {
    if (!REQUIRED.has(key)) yield rebuild(entries.filter(([other]) => other !== key));
  }
  for (const [at, [key, part]] of [...entries.entries()].reverse()) {
    for (const less of simpler(part)) yield rebuild(entries.with(at, [key, less]));
  }
}

/**
 * The smallest program found that still fails, within `processorMsMax`. The shrinker of fast-check starts again after each
 * success, and cannot shrink a schema without drawing new steps, so it needs far more runs.
 */
export async function shrink(
  program: Program,
  fails: (program: Program) => Promise<boolean>,
  processorMsMax: number,
): Promise<Program> {
  let best = program;
  const start = process.cpuUsage();
  const hasTime = (): boolean => process.cpuUsage(start).user < 1_000 * processorMsMax;
  const adopt = async (candidate: Program): Promise<boolean> => {
    const isAdopted = hasTime() && (await fails(candidate));
    if (isAdopted) best = candidate;
    return isAdopted;
  };
  for (let size = best.steps.length >> 1; size > 1; size >>= 1) {
    for (let at = best.steps.length - 1 - size; at >= 0; at -= size) {
      await adopt({ ...best, steps: best.steps.toSpliced(at, size) });
    }
  }
  for (let former; former !== best && hasTime();) {
    former = best;
    for (let at = 0; hasTime();) {
      const candidate = [...simpler(best)][at] as Program | undefined;
      if (!candidate) break;
      if (!(await adopt(candidate))) at += 1;
    }
  }
  return best;
}
