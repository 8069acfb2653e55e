import { setTimeout as wait } from 'node:timers/promises';
import { table, tell, whole } from '../table.ts';
import { expensesOf } from '../visits/expenses.ts';
import { serveYjs } from '../visits/yjs-server.ts';
import { TRIP_MS } from './line.ts';
import type { Phone } from './phone.ts';
import { tutorialSources, YJS_SOURCES } from './sites.ts';
import { onStage, type Stage } from './stage.ts';

const NAMES = expensesOf(300).map(({ title }, at) => `${title} ${at}`);
const [LISTED, OFFLINE] = [NAMES.slice(0, 200), NAMES.slice(200)];

/** The founder adds so many items at a time. */
const STEP_COUNT = 20;

/** The background work of a step ends within this time. */
const REST_MS = 3_000;

/** By then a newcomer's ring is calm, and its peers rest. */
const CALM_MS = 90_000;
const IDLE_MS = 60_000;

interface FirstVisit {
  readonly rowsMs: number;
  readonly codeBytes: number;
  readonly editMs: number;
}

interface Figures {
  readonly alone: FirstVisit;
  readonly beside: FirstVisit;
  readonly returnMs: number;
  readonly editMs: number;
  readonly secondEditMs: number;
  readonly idleMsPerHour: number;
  readonly idleBytesPerHour: number;
  readonly offlineMs: number;
}

/** The tutorial's list on mobile lines, and the same list with Yjs. */
export async function measure(): Promise<string> {
  const own = await onStage(tutorialSources(), null, play);
  tell(`tabring: ${JSON.stringify(own)}`);
  const server = await serveYjs();
  return tableOf(own, await onStage(YJS_SOURCES, server, play).finally(() => server.close()));
}

/** Ann makes the list. Bob taps its link while she is away, and Cyd after she has returned. */
async function play({ newPhone, untilStored }: Stage): Promise<Figures> {
  const commit = async (phone: Phone, ...names: string[]): Promise<void> => {
    await phone.add(names);
    await untilStored(phone, names.at(-1) ?? '');
  };
  const ann = await newPhone();
  ann.line.isFast = true;
  await ann.open('');
  await ann.tab.page.click('#new');
  await ann.tab.page.locator('form button:enabled').waitFor();
  for (let at = 0; at < LISTED.length; at += STEP_COUNT) {
    await commit(ann, ...LISTED.slice(at, at + STEP_COUNT));
  }
  const fragment = new URL(ann.tab.page.url()).hash;
  await wait(REST_MS);
  await ann.tab.close();
  ann.line.isFast = false;

  const tap = async (phone: Phone, name: string): Promise<FirstVisit> => {
    await wait(REST_MS); // The browser has started.
    await phone.open(fragment);
    const rowsMs = await phone.untilListed(LISTED.at(-1) ?? '');
    await commit(phone, name);
    const visit = {
      rowsMs,
      editMs: await phone.nowMs(),
      codeBytes: await phone.codeBytesAt(rowsMs),
    };
    tell(`first visit: ${JSON.stringify(visit)}`);
    await wait(REST_MS);
    return visit;
  };
  const bob = await newPhone();
  const alone = await tap(bob, 'of Bob');
  await bob.tab.close();
  await wait(TRIP_MS);
  await bob.end();

  await ann.open(fragment);
  await ann.untilListed(LISTED.at(-1) ?? '');
  await commit(ann, 'of Ann');
  await ann.untilListed('of Bob');
  const returnMs = await ann.nowMs();
  const editMs = await medianMs(name => commit(ann, `${name} of Ann`));
  const idleMsPerHour = await perIdleHour(() => ann.processorMs());

  const cyd = await newPhone();
  const beside = await tap(cyd, 'of Cyd');
  const secondEditMs = await medianMs(name => commit(cyd, `${name} of Cyd`));
  const idleBytesPerHour = await perIdleHour(() => ann.line.bytes + cyd.line.bytes);
  await cyd.tab.close();
  await wait(REST_MS);
  await cyd.end();

  ann.line.isCut = true;
  ann.line.dropConnections();
  await ann.add(OFFLINE);
  await wait(REST_MS);
  ann.line.isCut = false;
  const offlineMs = await durationOf(async () => {
    await ann.tab.evaluate(() => void dispatchEvent(new Event('online')));
    await untilStored(ann, OFFLINE.at(-1) ?? '');
  });
  return {
    alone,
    beside,
    returnMs,
    editMs,
    secondEditMs,
    idleMsPerHour,
    idleBytesPerHour,
    offlineMs,
  };
}

/** How much a total grows in an hour without edits. */
async function perIdleHour(readTotal: () => number | Promise<number>): Promise<number> {
  await wait(CALM_MS);
  const before = await readTotal();
  await wait(IDLE_MS);
  return (((await readTotal()) - before) * 3_600_000) / IDLE_MS;
}

async function durationOf(work: () => Promise<void>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}

async function medianMs(edit: (name: string) => Promise<void>): Promise<number> {
  const durations: number[] = [];
  for (const name of ['tea', 'rice', 'salt']) {
    await wait(REST_MS / 3);
    durations.push(await durationOf(() => edit(name)));
  }
  return durations.sort((a, b) => a - b)[1] ?? NaN;
}

function tableOf(own: Figures, yjs: Figures): string {
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
  const lines: [what: string, read: (figures: Figures) => string, target: string][] = [
    ['Code before the first rows', ({ alone }) => `${whole(alone.codeBytes / 1_000)} kB`, '200 kB'],
    ['First rows, alone', ({ alone }) => seconds(alone.rowsMs), seconds(2 * yjs.alone.rowsMs)],
    [
      'First rows, second person',
      ({ beside }) => seconds(beside.rowsMs),
      seconds(2 * yjs.beside.rowsMs),
    ],
    ['First edit, alone', ({ alone }) => seconds(alone.editMs), ''],
    ['First edit, second person', ({ beside }) => seconds(beside.editMs), '8 s'],
    ['Return and one edit', ({ returnMs }) => seconds(returnMs), ''],
    ['A later edit, alone', ({ editMs }) => seconds(editMs), ''],
    ['A later edit, second person', ({ secondEditMs }) => seconds(secondEditMs), '1 s'],
    ['100 offline edits', ({ offlineMs }) => seconds(offlineMs), ''],
    ['One idle tab, processor time an hour', one => seconds(one.idleMsPerHour), ''],
    ['Two idle phones, an hour', one => `${(one.idleBytesPerHour / 1e6).toFixed(1)} MB`, '3 MB'],
  ];
  return table(
    [`${LISTED.length} items`, 'tabring', 'Yjs', 'Target'],
    lines.map(([what, read, target]) => [what, read(own), read(yjs), target]),
  );
}
