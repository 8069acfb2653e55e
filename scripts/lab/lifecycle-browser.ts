import { spawn, type ChildProcess } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { chromium, type Browser, type ConnectOverCDPTransport } from 'playwright-core';
import { readMessages, writeMessage } from '../../member/devtools.ts';

/** What Playwright would switch off to keep a browser from calling home or asking questions. */
const QUIET_FLAGS = [
  '--disable-breakpad',
  '--disable-default-apps',
  '--disable-dev-shm-usage',
  '--disable-extensions',
  '--disable-field-trial-config',
  '--disable-search-engine-choice-screen',
  '--no-default-browser-check',
  '--password-store=basic',
  '--use-mock-keychain',
];

const LAUNCH_TIMEOUT_MS = 60_000;

export interface LifecycleLaunch {
  readonly executablePath: string;
  readonly profile: string;
  readonly args: readonly string[];
  /** Starts a process group, so that one signal reaches all processes of the browser. */
  readonly detached?: boolean;
}

interface ChromiumProcess {
  readonly child: ChildProcess;
  /** The DevTools pipe that the browser reads. */
  readonly input: Writable;
  /** The DevTools pipe that the browser writes. */
  readonly output: Readable;
}

/** Starts the browser of `launchForLifecycle`, without connecting Playwright to it. */
export function spawnChromium(launch: LifecycleLaunch): ChromiumProcess {
  const { executablePath, profile, args, detached = false } = launch;
  const own = [`--user-data-dir=${profile}`, '--remote-debugging-pipe'];
  const child = spawn(executablePath, [...QUIET_FLAGS, ...args, ...own, 'about:blank'], {
    // The pipes end with this process, however it ends, and the browser ends with them.
    stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'],
    detached,
  });
  return { child, input: child.stdio[3] as Writable, output: child.stdio[4] as Readable };
}

/**
 * A Chromium that treats its tabs as a user's does: all but the front one are hidden, throttled and
 * can be frozen. One that Playwright starts never does, whatever the flags: it tells every page
 * that it has the focus.
 */
export async function launchForLifecycle(launch: LifecycleLaunch): Promise<Browser> {
  const { child, input, output } = spawnChromium(launch);
  const failed = new Promise<never>((_, reject) => {
    child.once('error', reject);
    child.once('exit', code => reject(new Error(`Chromium ended with code ${code}`)));
  });
  const transport = pipeTransport(input, output);
  const options = { noDefaults: true, isLocal: true, timeout: LAUNCH_TIMEOUT_MS };
  try {
    return await Promise.race([chromium.connectOverCDP(transport, options), failed]);
  } catch (error) {
    child.kill('SIGKILL');
    throw error;
  }
}

function pipeTransport(input: Writable, output: Readable): ConnectOverCDPTransport {
  const transport: ConnectOverCDPTransport = {
    send: message => writeMessage(input, withoutFocusEmulation(message)),
    close: () => void input.end(),
  };
  readMessages(output, message => transport.onmessage?.(message));
  output.on('close', () => transport.onclose?.('the browser is gone'));
  // A message to a browser that is just being killed: its end is told by `close`.
  input.on('error', () => {});
  return transport;
}

/** Playwright emulates the focus even with `noDefaults`, and a page with an emulated focus is never hidden. */
function withoutFocusEmulation(message: object): object {
  const isEmulation =
    'method' in message && message.method === 'Emulation.setFocusEmulationEnabled';
  return isEmulation ? { ...message, params: { enabled: false } } : message;
}
