import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { BROWSER_SESSION, DevTools } from '../member/devtools.ts';
import { CHROMIUM_FLAGS, findChromium, ONLY_THIS_MACHINE } from '../scripts/chromium.ts';
import { newProfile, removeProfile } from '../scripts/lab/browser.ts';
import type { Lab } from '../scripts/lab/lab.ts';
import { spawnChromium } from '../scripts/lab/lifecycle-browser.ts';
import type { Row } from './table.ts';

const PUPIL_COUNT = 30;

/** Traffic is measured for this long. Each pupil writes three times in a lesson. */
const LESSON_MS = 30_000;
const WRITE_COUNT = 3;

/** Evaluates an expression in a pupil's page, and resolves to whether it has succeeded. */
type Pupil = (expression: string) => Promise<boolean>;

/**
 * The server's load for a class in which every link is a tunnel. The browser runs without Playwright, which is told of
 * every websocket frame: for 30 tabs that takes more processor time than the tabs do.
 */
export async function isolatedClass(lab: Lab, page: string): Promise<Row[]> {
  const [executablePath, profile] = [await findChromium({ report: () => {} }), newProfile()];
  const args = [...CHROMIUM_FLAGS, ONLY_THIS_MACHINE];
  const { child, input, output } = spawnChromium({ executablePath, profile, args });
  try {
    const [tools, emptyMemory, pupils] = [
      new DevTools(output, input),
      memoryOf(lab),
      [] as Pupil[],
    ];
    const url = `${new URL(page, lab.url).href}?class#${lab.signaling.url}`;
    while (pupils.length < PUPIL_COUNT) pupils.push(await openPupil(tools, url));
    await wait(LESSON_MS / 2); // The replicas and copies arrive.
    const idle = await rateOf(lab, wait(LESSON_MS));
    const lesson = Promise.all(pupils.map(write));
    const busy = await rateOf(lab, lesson);
    const failedCount = (await lesson).flat().filter(isDone => !isDone).length;
    return [
      ['A class of 30: tunnels', String((await statusOf(lab)).tunnels), ''],
      ["The server's memory", `${memoryOf(lab)} MiB; empty ${emptyMemory} MiB`, ''],
      ['Traffic that it passes on', `${idle} idle; ${busy} with 3 writes a second`, ''],
      ['Failed writes', `${failedCount} of ${WRITE_COUNT * PUPIL_COUNT}`, ''],
    ];
  } finally {
    child.kill();
    await once(child, 'close');
    removeProfile(profile);
  }
}

async function openPupil(tools: DevTools, url: string): Promise<Pupil> {
  const ask = (method: string, params: object) =>
    tools.send<object>(BROWSER_SESSION, method, params);
  const context = await ask('Target.createBrowserContext', {});
  const target = await ask('Target.createTarget', { ...context, url: 'about:blank' });
  const attached = await ask('Target.attachToTarget', { ...target, flatten: true });
  const { sessionId } = attached as { sessionId: string };
  await tools.send(sessionId, 'Page.enable');
  // The adapter of peerjs would restore the class from its prefixed name.
  const source = 'delete window.RTCPeerConnection; delete window.webkitRTCPeerConnection';
  await tools.send(sessionId, 'Page.addScriptToEvaluateOnNewDocument', { source });
  const loaded = new Promise(resolve => tools.on(sessionId, 'Page.loadEventFired', resolve));
  await tools.send(sessionId, 'Page.navigate', { url });
  await loaded;
  const pupil: Pupil = async expression => {
    const params = { expression, awaitPromise: true };
    return !(
      'exceptionDetails' in (await tools.send<object>(sessionId, 'Runtime.evaluate', params))
    );
  };
  if (!(await pupil('club.then(({ ring }) => void (window.ring = ring))'))) {
    throw new Error('a pupil could not join');
  }
  return pupil;
}

async function write(pupil: Pupil, index: number): Promise<boolean[]> {
  const intervalMs = LESSON_MS / WRITE_COUNT;
  const writes = Array.from({ length: WRITE_COUNT }, async (_, round) => {
    await wait((round + index / PUPIL_COUNT) * intervalMs);
    return pupil(`ring.put('k${index}', ${round})`);
  });
  return Promise.all(writes);
}

async function statusOf(lab: Lab): Promise<{ tunnels: number; tunnelBytes: number }> {
  return (await fetch(lab.signaling.url)).json();
}

async function rateOf(lab: Lab, work: Promise<unknown>): Promise<string> {
  const [before, beganMs] = [await statusOf(lab), performance.now()];
  await work;
  const bytes = (await statusOf(lab)).tunnelBytes - before.tunnelBytes;
  return `${(bytes / (performance.now() - beganMs)).toFixed(0)} kB/s`;
}

function memoryOf(lab: Lab): string {
  const kibibytes = execFileSync('ps', ['-o', 'rss=', '-p', String(lab.signaling.pid)]);
  return (Number(kibibytes) / 1_024).toFixed(0);
}
