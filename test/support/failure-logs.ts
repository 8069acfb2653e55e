import { afterEach, type TestContext } from 'node:test';
import { Log } from '../../scripts/lab/log.ts';
import { indent } from './runner/file-report.ts';

/** Makes each failure in this process report what its tabs and servers have said, also those of a shared lab. */
export function reportLogsOfFailures(): void {
  afterEach(context => {
    const test = context as TestContext & { readonly error: Error | null };
    const said = test.error ? Log.takeAll() : '';
    if (said !== '') test.diagnostic(said);
    Log.forgetEnded();
  });
  // No `afterEach` follows a `before` or an `after` that fails.
  process.once('exit', code => {
    const said = (process.exitCode ?? code) === 0 ? '' : Log.takeAll();
    if (said !== '') console.log(indent(said));
  });
}
