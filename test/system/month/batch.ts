// A child process of `run.ts`: runs some seeds, and sends their reports to its parent.
import { runMonth } from './storm.ts';

export type Batch = {
  readonly seeds: readonly number[];
  readonly hasMark: boolean;
  readonly isLogged: boolean;
};

const { seeds, hasMark, isLogged } = JSON.parse(process.argv[2] ?? '') as Batch;
for (const seed of seeds) {
  const report = await runMonth(seed, { hasMark, ...(isLogged && { log: console.log }) });
  await new Promise(resolve => process.send?.({ seed, ...report }, resolve));
}
