import { lstatSync, mkdirSync, readlinkSync, symlinkSync, unlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { whenParentEnds } from '../../../signaling/parent.ts';
import {
  chosen,
  integer,
  named,
  parseArguments,
  runCommand,
  UsageError,
} from '../../../scripts/arguments.ts';
import { isAlive } from '../../../scripts/lab/processes.ts';
import { ROOT } from '../../../scripts/root.ts';
import { findFirefox } from '../../support/firefox.ts';
import { packedPackage } from '../../support/runner/package.ts';
import { EVENT_NAMES } from './events.ts';
import { runMonkey } from './monkey.ts';
import { runSuspension } from './suspension.ts';

const APPS = { react: 'react', site: 'site', album: 'album' } as const;
const NAMES = [...EVENT_NAMES, 'newDevice', 'waking'] as const;

const USAGE = `npm run monkey -- [OPTION …]

Applies random events to the tabs of two real browsers, and checks their data and their progress.
  --seed N      the first seed (default 1)
  --count N     the number of seeds (default 1)
  --seconds N   the duration of each seed; its last round is completed (default 60)
  --app NAME    react or site (default: react for odd seeds, site for even ones); or album,
                which suspends one tab during uploads, and takes only --seed, --count and --lines
  --firefox     one of the two browsers is Firefox
  --phones      the browsers pass for phones, and get the event lock
  --only A,B    only these events: ${NAMES.join(', ')}
  --lines N     the trace lines of each tab that a failure prints (default 40)
  --help        this text`;

/** Commands that start together take turns, because each may rebuild dist/. The lock is a link to its owner's pid. */
async function packInTurn(): Promise<void> {
  const lock = join(ROOT, 'node_modules/.cache/monkey.lock');
  mkdirSync(dirname(lock), { recursive: true });
  while (!tryLock(lock)) await sleep(200);
  try {
    packedPackage();
  } finally {
    unlinkSync(lock);
  }
}

function tryLock(lock: string): boolean {
  try {
    if (lstatSync(lock, { throwIfNoEntry: false }) && !isAlive(Number(readlinkSync(lock)))) {
      unlinkSync(lock);
    }
    symlinkSync(String(process.pid), lock);
    return true;
  } catch (error) {
    // Another command holds the lock, or has just released it.
    if (['EEXIST', 'ENOENT'].includes((error as { code: string }).code)) return false;
    throw error;
  }
}

// An exit runs the handlers that end the browsers and remove their profiles.
process.once('SIGINT', () => process.exit(130));
process.once('SIGTERM', () => process.exit(143));
whenParentEnds(() => process.exit(143));

await runCommand(USAGE, async () => {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
  const { values } = parseArguments({
    options: {
      seed: text,
      count: text,
      seconds: text,
      app: text,
      only: text,
      lines: text,
      firefox: flag,
      phones: flag,
      help: flag,
    },
  });
  if (values.help) return console.log(USAGE);
  const first = integer('seed', values.seed, [0, 2 ** 31]) ?? 1;
  const count = integer('count', values.count, [1, 10_000]) ?? 1;
  const givenApp = values.app === undefined ? undefined : named('--app', APPS, values.app);
  const options = {
    seconds: integer('seconds', values.seconds, [1, 3_600]) ?? 60,
    lineCount: integer('lines', values.lines, [1, 100_000]) ?? undefined,
    only: values.only === undefined ? undefined : chosen(NAMES, values.only),
    firefox: values.firefox ?? false,
    phones: values.phones ?? false,
  };
  if (options.firefox && !findFirefox()) {
    throw new UsageError('--firefox needs Firefox, or FIREFOX_PATH');
  }
  await packInTurn();
  let failedCount = 0;
  for (let seed = first; seed < first + count; seed++) {
    const app = givenApp ?? (seed % 2 === 1 ? 'react' : 'site');
    const title = `seed ${seed}, ${app}${options.firefox ? ', with Firefox' : ''}`;
    try {
      const summary = await (app === 'album'
        ? runSuspension({ seed, lineCount: options.lineCount })
        : runMonkey({ ...options, seed, app }));
      console.log(`ok   ${title}: ${summary}`);
    } catch (error) {
      failedCount++;
      console.log(`FAIL ${title}: ${(error as Error).message}\n`);
    }
  }
  console.log(`${count - failedCount} passed, ${failedCount} failed`);
  process.exitCode = failedCount > 0 ? 1 : 0;
});
