import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { chromium } from 'playwright-core';
import { found, installedChromium, run, versionOf } from '../member/installed-chromium.ts';

/**
 * Features that tests switch off. Chromium heeds only the last `--disable-features`, so ours must
 * repeat those of Playwright's own list that keep a browser from calling home or from rewriting
 * plain-HTTP addresses.
 */
const DISABLED_FEATURES = [
  'WebRtcHideLocalIpsWithMdns', // Host candidates as addresses: namespaces have no mDNS.
  'HttpsUpgrades',
  'HttpsFirstBalancedModeAutoEnable',
  'DestroyProfileOnBrowserClose',
  'MediaRouter',
  'PaintHolding',
  'OptimizationHints',
  'NetworkTimeServiceQuerying',
  'AimEnabled',
  'PreconnectToSearch',
  // Two pages behind the address bar of every window: a quarter of what a test with three tabs takes.
  'WebUIOmniboxPopup',
  'WebUIOmniboxAimPopup',
];

/** Flags every Chromium of the tests is started with, besides those Playwright adds. */
export const CHROMIUM_FLAGS: readonly string[] = [
  '--headless',
  // The sandbox refuses to start as root, which is what containers run as.
  ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  `--disable-features=${DISABLED_FEATURES.join(',')}`,
];

/** For tests: nothing but this machine can be found, whatever a page or the browser itself looks for. */
export const ONLY_THIS_MACHINE =
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost, EXCLUDE *.localhost, EXCLUDE *.local';

/** A test's tab lives for seconds. Optimizing code that is only warm costs it about a tenth more than it saves. */
export const OPTIMIZE_LATE =
  '--js-flags=--invocation-count-for-maglev=8000 --invocation-count-for-turbofan=100000';

/** 170 MB on a slow line; where the download is blocked it fails within seconds. */
const DOWNLOAD_TIMEOUT_MS = 5 * 60_000;
/** Some 100 packages on a bare Debian. */
const APT_TIMEOUT_MS = 15 * 60_000;

export interface FindOptions {
  /** Takes each line that says what was found or done. */
  readonly report?: (line: string) => void;
}

/**
 * Returns the path of a Chromium or Chrome that starts. It tries, in this order: `CHROME_PATH`, a
 * browser of this system, Debian's `chromium` package (only as root on Debian), and Playwright's
 * build. The package comes before the download, so that every run of CI tests one known browser.
 */
export async function findChromium({ report = line => console.log(line) }: FindOptions = {}) {
  const path =
    (await installedChromium(report)) ??
    (await fromDebian(report)) ??
    (await fromPlaywright(report));
  if (path !== undefined) return path;
  throw new Error(
    'No Chromium or Chrome found, and none could be installed. Install one, or set CHROME_PATH to ' +
      'the path of its executable.',
  );
}

/**
 * Debian's `chromium-headless-shell`, if it is installed beside this Chromium. It has the same engine, and builds no
 * window for each context.
 */
export function headlessShellOf(chromiumPath: string): string | undefined {
  const path = `${chromiumPath}-headless-shell`;
  return existsSync(path) ? path : undefined;
}

async function fromPlaywright(report: (line: string) => void): Promise<string | undefined> {
  const path = chromium.executablePath();
  if (existsSync(path)) {
    const version = await versionOf(path);
    if (version !== undefined) return found(path, version, 'downloaded earlier', report);
  }
  report("chromium: not installed; downloading Playwright's build");
  const manifest = createRequire(import.meta.url).resolve('playwright-core/package.json');
  const { code, output } = await run(
    process.execPath,
    [join(dirname(manifest), 'cli.js'), 'install', 'chromium'],
    { timeoutMs: DOWNLOAD_TIMEOUT_MS },
  );
  if (code !== 0) {
    report(`chromium: the download failed: ${reason(output)}`);
    return undefined;
  }
  const version = existsSync(path) ? await versionOf(path) : undefined;
  if (version !== undefined) return found(path, version, 'downloaded by Playwright', report);
  report(`chromium: downloaded ${path}, but it does not start here (libraries missing?)`);
  return undefined;
}

/** Ubuntu has `/etc/debian_version` too, but its `chromium` package only installs a snap. */
function isDebian(): boolean {
  const release = '/etc/os-release';
  return existsSync(release) && /^ID=debian$/m.test(readFileSync(release, 'utf8'));
}

async function fromDebian(report: (line: string) => void): Promise<string | undefined> {
  if (!isDebian() || process.getuid?.() !== 0) return undefined;

  report('chromium: installing the Debian package "chromium" (apt-get update, apt-get install)');
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  const lock = ['-o', 'DPkg::Lock::Timeout=300']; // Another installation may be under way.
  for (const args of [['update'], ['install', '-y', 'chromium']]) {
    const options = { timeoutMs: APT_TIMEOUT_MS, env };
    const { code, output } = await run('apt-get', [...lock, ...args], options);
    if (code !== 0) {
      report(`chromium: apt-get ${args.join(' ')} failed: ${reason(output)}`);
      return undefined;
    }
  }
  const version = await versionOf('/usr/bin/chromium');
  if (version === undefined) {
    report('chromium: the package is installed, but its program does not start');
    return undefined;
  }
  return found('/usr/bin/chromium', version, 'installed by apt-get', report);
}

/** The last words of a failed command, which is where it says why; stack traces are not for users. */
function reason(output: string): string {
  const lines = output.split('\n').filter(line => line.trim() !== '' && !/^\s+at /.test(line));
  return lines.slice(-3).join(' | ') || 'no output';
}

// Run as a program it only makes sure that there is a Chromium, for instance before the network goes.
if (process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href) {
  findChromium().catch((error: unknown) => {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 1;
  });
}
