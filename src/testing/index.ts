/*
 * `tabring/testing`: tests an application's pages in real browsers, with Playwright. Runs in Node.
 */

import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import type { Browser } from 'playwright-core';
import { BrowserNetwork, type TestNetwork } from './network.ts';
import { SignalingProcess, TemporaryVaults } from './signaling-process.ts';

export type { LockOptions } from './lock-options.ts';
export type { PersonOptions, TestNetwork } from './network.ts';
export type { SettledOptions } from './obstacles.ts';
export type { Person } from './person.ts';

/** Options of `testNetwork`. */
export interface TestNetworkOptions {
  /** A browser of Playwright that runs on this machine. */
  readonly browser: Pick<Browser, 'newContext'>;
}

/** The variables that would give the server the configuration of a deployment. */
const SERVER_VARIABLE = /^(STUN|TURN|TABRING)_/;

/** Starts a signaling server on loopback, for people in separate contexts of the browser. Call `close` at the end. */
export async function testNetwork(options: TestNetworkOptions): Promise<TestNetwork> {
  const browser = options?.browser;
  if (typeof browser?.newContext !== 'function') {
    throw new TypeError(
      'testNetwork needs a Playwright browser, as in testNetwork({ browser: await chromium.launch() })',
    );
  }
  const root = dirname(createRequire(import.meta.url).resolve('tabring/package.json'));
  const vaults = new TemporaryVaults();
  const server = await SignalingProcess.start({
    command: [join(root, 'dist/tabring-signaling.js')],
    host: '127.0.0.1',
    port: 0,
    args: ['--grace-ms', '0', ...vaults.args], // A new server has no former members to wait for.
    env: Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !SERVER_VARIABLE.test(name)),
    ),
  });
  const onClose = (): Promise<void> => server.stop().then(() => vaults.remove());
  return new BrowserNetwork({ browser, signaling: server.url, onClose });
}
