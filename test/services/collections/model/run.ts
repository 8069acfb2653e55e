import { mock } from 'node:test';
import type { StormReport } from '../../../support/storm.ts';
import { Driver } from './driver.ts';
import { generate } from './generate.ts';
import type { Program } from './program.ts';
import { shrink } from './shrink.ts';
import { Difference } from './tabs.ts';

const SHRINK_MS_MAX = 8_000;

export interface Result extends Omit<StormReport, 'violations'> {
  readonly difference: Difference | null;
  /** The number of steps that have begun. */
  readonly stepCount: number;
}

export async function runProgram(program: Program): Promise<Result> {
  const driver = new Driver(program);
  const { sim } = driver.tabs;
  let stepCount = 0;
  const work = async (): Promise<void> => {
    await driver.begin();
    for (const step of program.steps) {
      stepCount += 1;
      await driver.step(step);
    }
    await driver.end();
  };
  // Programs give the library cause to warn, for example of old rows that break a new index.
  const warn = mock.method(console, 'warn', () => {});
  const difference = await sim.drive(work, { withinMs: 3_600_000 }).then(() => null, differenceOf);
  warn.mock.restore();
  return { difference, stepCount, counts: driver.judge.counts, traceHash: sim.traceHash };
}

function differenceOf(error: unknown): Difference {
  if (error instanceof Difference) return error;
  const { code, name, stack } = error as Error & { readonly code?: string };
  return new Difference(`an unexpected ${code ?? name}`, stack?.split('\n').slice(0, 4).join(' '));
}

/** Runs a program, or the one of a seed. Reports a difference with the smallest program found that shows its kind. */
export async function runModel(
  given: number | Program,
  { shrinks = true } = {},
): Promise<StormReport> {
  const program = typeof given === 'number' ? await generate(given) : given;
  const { difference: first, stepCount, ...report } = await runProgram(program);
  if (!first) return { ...report, violations: [] };
  if (!shrinks) return { ...report, violations: [`step ${stepCount}: ${first.message}`] };
  let last = first;
  const fails = async (candidate: Program): Promise<boolean> => {
    const { difference } = await runProgram(candidate);
    if (difference?.kind === first.kind) last = difference;
    return difference?.kind === first.kind;
  };
  const begun = { ...program, steps: program.steps.slice(0, stepCount) };
  const smallest = JSON.stringify(await shrink(begun, fails, SHRINK_MS_MAX));
  return {
    ...report,
    violations: [`${last.message}\nshrunk: npm run sim -- model --program '${smallest}'`],
  };
}
