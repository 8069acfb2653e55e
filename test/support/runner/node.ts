import { once } from 'node:events';
import { resolve } from 'node:path';
import { run } from 'node:test';
import type { EventData } from 'node:test';
import { inspect } from 'node:util';
import { isLong } from '../scale.ts';
import { buildPages } from './built.ts';
import { fromRoot, longestFirst, ROOT } from './files.ts';
import { buildPackage } from './package.ts';
import { inWords, writeSummary } from './summary.ts';

/** `node.ts SUMMARY FILE …`: runs the test files by node:test and writes what it counted to SUMMARY. */
const [summaryPath, ...files] = process.argv.slice(2);
if (summaryPath === undefined || files.length === 0) {
  throw new Error('usage: node.ts SUMMARY FILE …');
}

/** All tests of one file; a tab test opens and kills browsers. */
const FILE_TIMEOUT_MS = 10 * 60_000;

/** Files that open many tabs at once, each of which takes all of two cores for a while. */
const CROWDED =
  /^test\/system\/tabs\/(adoption|bank|lifecycle|merge|mixed-releases|nine-tabs|ring)\.test\.ts$/;

/** Files that flood a server: that takes a core for seconds, which they do not get beside browsers. */
const FLOODING = /^test\/system\/signaling\/server\.test\.ts$/;

/** Files that use the package as it is installed. */
const OF_PACKAGE = /^test\/system\/(tabs\/(embed|member|policy)|application\/.*)\.test\.ts$/;

const total = { passed: 0, failed: 0, skipped: 0 };
const all = longestFirst(files).map(file => resolve(ROOT, file));
const floods = all.filter(path => FLOODING.test(fromRoot(path)));
const paths = all.filter(path => !floods.includes(path));
await Promise.all([runFiles(floods, 1), buildPages()]); // The pages once for all files.
if (files.some(file => OF_PACKAGE.test(file))) buildPackage(); // Before two of them do at once.
const isCrowded = (path: string): boolean => isLong || CROWDED.test(fromRoot(path));
const others = paths.filter(path => !isCrowded(path));
// Crowded files run alone: beside others their tabs stand still for seconds, and count as suspended.
await runFiles(paths.filter(isCrowded), 1);
await runFiles(others, 2);
console.log(`node: ${inWords(total)}`);
writeSummary(summaryPath, total);

/** Every file is a process, and gets the options of this one (`--import …`). */
async function runFiles(files: string[], concurrency: number): Promise<void> {
  if (files.length === 0) return; // Of none, node:test would run all that it finds.
  /** Of the suites, and of the test within them, that were started last. */
  const names: string[] = [];
  const events = run({ files, concurrency, timeout: FILE_TIMEOUT_MS });
  events.on('test:start', ({ name, nesting }) => names.splice(nesting, Infinity, name));
  events.on('test:pass', event => onPass(event, title(event, names)));
  events.on('test:fail', event => onFail(event, title(event, names)));
  events.on('test:stdout', ({ message }) => process.stdout.write(message));
  events.on('test:stderr', ({ message }) => process.stderr.write(message));
  events.resume(); // Without a reader the stream would stand still.
  await once(events, 'end');
}

function onPass(event: EventData.TestPass, test: string): void {
  const { name, skip, details } = event;
  if (details.type === 'suite' && skip === undefined) return;
  if (isWholeFile(event)) {
    total.failed++;
    console.log(`FAIL ${fromRoot(name)}: the file has no test`);
  } else if (skip !== undefined) {
    total.skipped++;
    console.log(`skip ${test}${typeof skip === 'string' ? `: ${skip}` : ''}`);
  } else {
    total.passed++;
    console.log(`ok   ${test} (${Math.round(details.duration_ms)} ms)`);
  }
}

function onFail(event: EventData.TestFail, test: string): void {
  const error: TestError = event.details.error;
  // It only repeats that something inside it failed, which was counted.
  if (error.failureType === 'subtestsFailed') return;
  if (event.todo !== undefined) {
    total.skipped++;
    console.log(`todo ${test}`);
    return;
  }
  total.failed++;
  const where = isWholeFile(event) ? fromRoot(event.name) : test;
  console.log(`FAIL ${where}\n${reason(error).replaceAll(/^/gm, '     ')}`);
}

/** What node:test hangs on the errors it reports, of which its types say nothing. */
type TestError = Error & {
  readonly failureType?: string;
  readonly exitCode?: number | null;
  readonly signal?: string | null;
};

function reason(error: TestError): string {
  if (error.failureType === 'testTimeoutFailure') return 'timed out';
  if (error.signal) return `the process was ended by ${error.signal}`;
  if (typeof error.exitCode === 'number') return `the process ended with code ${error.exitCode}`;
  if (typeof error.cause === 'string') return error.cause;
  // Of some errors nothing but their words comes over from the process of the test.
  const text = inspect(error.cause ?? error);
  return text === '{}' ? error.message : text;
}

/** A file is reported itself when it has no test, does not load, crashes or never ends. */
function isWholeFile({ name, nesting }: { name: string; nesting: number }): boolean {
  return nesting === 0 && paths.includes(name);
}

/** A suite is reported after what is in it: then its own name is not the last one started. */
function title(
  { name, nesting, file }: { name: string; nesting: number; file?: string },
  names: readonly string[],
): string {
  const path = [...names.slice(0, nesting), name].join(' > ');
  return file === undefined ? path : `${fromRoot(file)}: ${path}`;
}
