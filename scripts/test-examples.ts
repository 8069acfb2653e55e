import { spawn } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import {
  CHROMIUM_FLAGS,
  findChromium,
  headlessShellOf,
  ONLY_THIS_MACHINE,
  OPTIMIZE_LATE,
} from './chromium.ts';
import { ROOT } from './root.ts';

/*
 * `npm run examples`: copies the examples out of the checkout, installs the packed package and their tools from the
 * registry, and runs their tests. Needs a build. Arguments select examples by name, and `--long` adds the long tests.
 */

const STEP_MS = 5 * 60_000;

/** The arguments that leave out an example's long tests. The tests with real tabs have their features. */
const SHORT: Readonly<Record<string, readonly string[]>> = {
  expenses: ['--', '--grep-invert', '@long'],
};

const isLong = process.argv.includes('--long');

/** Resolves to whether the command succeeded. Its output is printed at its end, because others run beside it. */
function run(
  cwd: string,
  [command = '', ...args]: readonly string[],
  env = process.env,
): Promise<boolean> {
  const child = spawn(command, args, { cwd, env, stdio: 'pipe', timeout: STEP_MS });
  let output = '';
  child.stdin.end();
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  }
  child.on('error', error => (output += `${command}: ${error.message}\n`));
  return new Promise(resolve =>
    child.on('close', code => {
      console.log(`\n${basename(cwd)}: ${[basename(command), ...args].join(' ')}\n${output}`);
      resolve(code === 0);
    }),
  );
}

/**
 * The examples start Chromium as their tools do by default, which for Playwright is the headless shell. This wrapper adds
 * what keeps it on this machine and lets it run as root, but leaves WebRTC as users have it.
 */
async function writeChromium(folder: string): Promise<string> {
  const flags = CHROMIUM_FLAGS.filter(flag => !flag.startsWith('--disable-features'));
  const chromium = await findChromium();
  const words = [headlessShellOf(chromium) ?? chromium, ...flags, ONLY_THIS_MACHINE, OPTIMIZE_LATE];
  const command = words.map(word => `'${word.replaceAll("'", `'\\''`)}'`).join(' ');
  const path = join(folder, 'chromium');
  writeFileSync(path, `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  return path;
}

async function testExamples(folder: string, names: readonly string[]): Promise<string[]> {
  const pack = ['npm', 'pack', '--silent', '--ignore-scripts', '--pack-destination', folder];
  if (!(await run(ROOT, pack))) return [...names];
  const env = { ...process.env, CHROME_PATH: await writeChromium(folder) };
  const copyOf = (name: string): string => join(folder, 'examples', name);
  // Installing mostly waits for the registry. Each test takes about one core, and has a port of its own.
  const areInstalled = await Promise.all(names.map(name => install(name, copyOf(name))));
  const failed: string[] = [];
  const queue = names.entries();
  const testRest = async (): Promise<void> => {
    for (const [i, name] of queue) {
      const shortening = isLong ? [] : (SHORT[name] ?? []);
      const test = [join(ROOT, '.ci/netns'), 'npm', 'test', ...shortening];
      if (!areInstalled[i] || !(await run(copyOf(name), test, env))) failed.push(name);
    }
  };
  await Promise.all([testRest(), testRest()]);
  return failed;
}

function install(name: string, copy: string): Promise<boolean> {
  const filter = (path: string) => !/^(node_modules|package-lock\.json)$/.test(basename(path));
  cpSync(join(ROOT, 'examples', name), copy, { recursive: true, filter });
  return run(copy, ['npm', 'install', '--no-audit', '--no-fund']);
}

const all = readdirSync(join(ROOT, 'examples')).filter(name => !name.includes('.'));
const chosen = process.argv.slice(2).filter(argument => argument !== '--long');
if (chosen.some(name => !all.includes(name))) {
  console.log(
    `npm run examples -- [--long] [NAME …]\nTests the examples with the packed package: ${all.join(', ')}.`,
  );
  process.exitCode = chosen.includes('--help') ? 0 : 2;
} else if (existsSync(join(ROOT, 'dist/browser/index.js'))) {
  const names = chosen.length > 0 ? chosen : all;
  const folder = mkdtempSync(join(tmpdir(), 'tabring-examples-'));
  const failed = await testExamples(folder, names).finally(() =>
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 }),
  );
  for (const name of failed) console.log(`FAIL examples/${name}`);
  console.log(`\n${names.length - failed.length} passed, ${failed.length} failed`);
  process.exitCode = failed.length > 0 ? 1 : 0;
} else {
  console.error('The package is not built: run "npm run build" first.');
  process.exitCode = 1;
}
