import { UsageError } from './cli-options.ts';
import { main } from './cli.ts';

try {
  process.exitCode = main();
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\nRun npm run sim -- --help for all options.`);
  process.exitCode = 2;
}
