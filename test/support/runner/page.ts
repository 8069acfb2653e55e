import { resolve } from 'node:path';
import { startTestRunner } from '@web/test-runner';
import { findChromium, headlessShellOf } from '../../../scripts/chromium.ts';
import { servedTests } from './built.ts';
import { longestFirst } from './durations.ts';
import { ROOT } from './files.ts';
import { pageTests } from './page-config.ts';
import { PageErrors, pageReporter } from './page-reporter.ts';
import { runnerArguments, writeResults } from './summary.ts';

// Runs the test files inside pages.
const { resultsPath, files } = runnerArguments();
const pageErrors = new PageErrors();
const chromium = await findChromium({ report: () => {} });
const executablePath = headlessShellOf(chromium) ?? chromium;
const runner = await startTestRunner({
  config: {
    ...(await pageTests({ executablePath, onPageError: pageErrors.add })),
    files: longestFirst(files).map(file => resolve(ROOT, file)),
    middleware: [await servedTests(files)],
    reporters: [pageReporter(pageErrors, results => writeResults(resultsPath, results))],
  },
  readCliArgs: false,
  readFileConfig: false,
  autoExitProcess: false,
});
// Otherwise it has said why, and is about to end this process.
if (runner) {
  runner.on('finished', () => void runner.stop());
  await new Promise(stopped => runner.on('stopped', stopped));
}
