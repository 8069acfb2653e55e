import type { BrowserContext } from 'playwright-core';
import * as lab from '../../../scripts/lab/lab.ts';
import { reportLogsOfFailures } from '../../support/failure-logs.ts';
import { builtPages, builtSignaling } from '../../support/runner/built.ts';
import { isLong } from '../../support/scale.ts';

export { Tab, TabBrowser, type BrowserOptions } from '../../../scripts/lab/lab.ts';

const [, script = ''] = process.argv;

// Other programs use this module too, and a hook would turn them into runs of node:test.
if (/\.test\.\w+$/.test(script)) reportLogsOfFailures();

/** How a page ends, waits in a dialog or comes back depends on the parts of the browser that the shell lacks. */
const needsFullBrowser = /[\\/]lifecycle[\\/][^\\/]+$/.test(script);

/** The cheapest browser that a test can use. With `--long` it is the full one, and pages animate. */
export const BROWSER_DEFAULTS: lab.BrowserOptions = {
  prefersShell: !isLong && !needsFullBrowser,
  optimizesLate: true,
  isStill: !isLong,
};

/**
 * Without `folder`, tabs are served the project's built pages: `/index.html` is the demo, and
 * `/test/system/tabs/pages/x.html` is a page of the tests.
 */
export type LabOptions = Partial<lab.LabOptions>;

async function withPages(options: LabOptions): Promise<lab.LabOptions> {
  const folder = options.folder ?? (await builtPages());
  const signalingScript = await builtSignaling();
  return { browserDefaults: BROWSER_DEFAULTS, ...options, folder, signalingScript };
}

export type Lab = lab.Lab;

export const Lab = {
  /** Starts a lab that several tests share. The caller must close it. */
  start: async (options: LabOptions = {}): Promise<Lab> => lab.Lab.start(await withPages(options)),
};

/** Runs a test in a lab of its own. */
export async function withLab<T>(options: LabOptions, test: (lab: Lab) => Promise<T>): Promise<T> {
  return lab.withLab(await withPages(options), test);
}

export type BrowserTest<T = void> = (browser: lab.TabBrowser, lab: Lab) => Promise<T>;

/** Runs a test in a lab of its own, with one new browser. */
export function withBrowser<T>(
  options: LabOptions & lab.BrowserOptions,
  test: BrowserTest<T>,
): Promise<T> {
  return withLab(options, async started => test(await started.launch(options), started));
}

/** Runs a test in a new context of a browser that several tests share. */
export async function withContext(
  browser: lab.TabBrowser,
  test: (context: BrowserContext) => Promise<void>,
): Promise<void> {
  await using context = await browser.newContext();
  await test(context);
}

/** A signaling server that names a founder at once, and does not wait for former members. */
export const NO_GRACE = { signaling: ['--grace-ms', '0'] };

/** The same without tunnels, for a test that watches or disturbs WebRTC itself. */
export const WEBRTC_ONLY = { signaling: [...NO_GRACE.signaling, '--no-tunnels'] };

/** A script that takes WebRTC from a page. simple-peer falls back on the prefixed name, so that must go too. */
export const DELETE_WEBRTC =
  'delete window.RTCPeerConnection; delete window.webkitRTCPeerConnection';
