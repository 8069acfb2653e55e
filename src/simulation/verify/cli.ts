import { UsageError } from './command/cli-options.ts';
import { main } from './command/cli.ts';

try {
  process.exitCode = main();
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\nRun npm run sim -- --help for all options.`);
  process.exitCode = 2;
}
