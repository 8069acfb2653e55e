import { spawn } from 'node:child_process';
import { accessSync, constants, existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';

/** `--version` starts no browser; half a minute is for a cold disk. */
const VERSION_TIMEOUT_MS = 30_000;

/**
 * The path of a Chromium or Chrome that starts: that in `CHROME_PATH`, else one of this system; undefined if there is
 * none. Throws if `CHROME_PATH` is wrong. `report` takes a line that says which one was found.
 */
export async function installedChromium(
  report: (line: string) => void,
): Promise<string | undefined> {
  const asked = process.env['CHROME_PATH'];
  if (asked) return askedFor(asked, report);
  for (const path of systemPaths()) {
    const version = existsSync(path) ? await versionOf(path) : undefined;
    if (version !== undefined) return found(path, version, 'found on this system', report);
  }
  return undefined;
}

async function askedFor(path: string, report: (line: string) => void): Promise<string> {
  if (!existsSync(path)) throw new Error(`CHROME_PATH is set to ${path}, which does not exist.`);
  const version = await versionOf(path);
  if (version === undefined) {
    throw new Error(`CHROME_PATH is set to ${path}, which does not start as Chromium or Chrome.`);
  }
  return found(path, version, 'from CHROME_PATH', report);
}

/** Reports the browser, and returns its path. */
export function found(
  path: string,
  version: string,
  how: string,
  report: (line: string) => void,
): string {
  report(`chromium: ${path} (${version}), ${how}`);
  return path;
}

function systemPaths(): string[] {
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter(folder => folder !== '');
  if (process.platform === 'darwin') {
    const roots = ['/Applications', join(homedir(), 'Applications')];
    return roots.flatMap(root => [
      join(root, 'Google Chrome.app/Contents/MacOS/Google Chrome'),
      join(root, 'Chromium.app/Contents/MacOS/Chromium'),
    ]);
  }
  if (process.platform === 'win32') {
    const roots = ['PROGRAMFILES', 'PROGRAMFILES(X86)', 'LOCALAPPDATA'].flatMap(
      name => process.env[name] ?? [],
    );
    return [
      ...roots.map(root => join(root, 'Google/Chrome/Application/chrome.exe')),
      ...roots.map(root => join(root, 'Chromium/Application/chrome.exe')),
      ...folders.map(folder => join(folder, 'chrome.exe')),
    ];
  }
  const names = ['chromium', 'google-chrome-stable', 'google-chrome', 'chrome', 'chromium-browser'];
  const usual = ['/usr/bin', '/usr/local/bin', '/opt/google/chrome', '/snap/bin'];
  // A snap cannot see every folder; it is the last resort wherever PATH has it.
  const inOrder = [...folders, ...usual].filter(folder => folder !== '/snap/bin');
  return [...new Set([...inOrder, '/snap/bin'])].flatMap(folder =>
    names.map(name => join(folder, name)),
  );
}

/** What the executable says of itself; undefined if it does not start (a stub, a missing library). */
export async function versionOf(path: string): Promise<string | undefined> {
  try {
    accessSync(path, constants.X_OK);
  } catch {
    return undefined; // Not a program: the same as not there.
  }
  // Chrome on Windows opens a window instead of telling its version.
  if (process.platform === 'win32') return 'version not asked on Windows';
  const { code, output } = await run(path, ['--version'], { timeoutMs: VERSION_TIMEOUT_MS });
  const version = /\bChrom(?:e|ium)\b[^\d\n]*[\d.]+/.exec(output)?.[0];
  return code === 0 ? version : undefined;
}

/** Runs a program to its end or its deadline; collects what it printed. Never rejects. */
export function run(
  program: string,
  args: readonly string[],
  { timeoutMs, env = process.env }: { timeoutMs: number; env?: NodeJS.ProcessEnv },
): Promise<{ code: number; output: string }> {
  return new Promise(resolve => {
    let output = '';
    const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    const timer = setTimeout(() => {
      output += `\nstopped after ${timeoutMs / 1000} s`;
      child.kill('SIGKILL');
    }, timeoutMs);
    const collect = (chunk: Buffer): void => void (output += chunk.toString());
    child.stdout.on('data', collect);
    child.stderr.on('data', collect);
    child.on('error', error => (output += `\n${error.message}`));
    child.on('close', code => {
      clearTimeout(timer);
      resolve({ code: code ?? 1, output });
    });
  });
}
