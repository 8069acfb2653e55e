import { mkdtempSync, rmSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { withLab, type Lab, type Tab } from '../../scripts/lab/lab.ts';
import type { Tabring } from '../../src/index.ts';
import type { Collection } from '../../src/services/collections/index.ts';
import { HttpLine } from '../../src/services/views/http-line.ts';
import type { Publication } from '../../src/services/views/index.ts';
import { accessOf } from '../../src/services/views/read-secret.ts';
import { table, whole } from '../table.ts';
import { Phone } from '../tapped-link/phone.ts';
import { startProxy, type Proxy } from '../tapped-link/proxy.ts';
import { buildSite, YJS_SOURCES, type Sources } from '../tapped-link/sites.ts';
import { expensesOf } from '../visits/expenses.ts';
import type { Expense } from '../visits/pages/club.ts';
import { serveYjs } from '../visits/yjs-server.ts';
import { SOURCES } from './sites.ts';

declare global {
  interface Window {
    member: Promise<{ ring: Tabring; expenses: Collection<Expense>; shown: Publication }>;
  }
}

type Line = [what: string, figure: string, target: string];

const ROWS = expensesOf(200).map((row, at) => ({ ...row, title: `${row.title} ${at}` }));
const LAST_TITLE = ROWS.at(-1)?.title ?? '';
const READER_COUNT = 1_000;
const LARGE_ROW_COUNT = 5_000;
const RUN_COUNT = 3;

/** A publisher edits five times a second for this long, with a link and without one. */
const EDITING_MS = 15_000;

/** Background work ends within this time. */
const REST_MS = 2_000;

const PARTS: Record<string, () => Promise<Line[]>> = { phone, crowd, publisher };

const seconds = (ms: number): string => `${(ms / 1_000).toFixed(2)} s`;
const median = (values: number[]): number =>
  values.sort((a, b) => a - b)[values.length >> 1] ?? NaN;

/** What read links cost readers, the server and a publisher. `part` is `phone`, `crowd` or `publisher`. */
export async function measure(part?: string): Promise<string> {
  if (part !== undefined && !Object.hasOwn(PARTS, part)) {
    throw new Error(`PART must be one of ${Object.keys(PARTS).join(', ')}, got ${part}`);
  }
  const lines: Line[] = [];
  for (const [name, run] of Object.entries(PARTS)) {
    if (name === (part ?? name)) lines.push(...(await run()));
  }
  return table(['Read links', 'Measured', 'Target'], lines);
}

async function withSite<T>(
  sources: Sources,
  work: (lab: Lab, root: string) => Promise<T>,
): Promise<T> {
  const root = mkdtempSync(join(tmpdir(), 'tabring-bench-'));
  try {
    const folder = await buildSite(root, sources);
    const signaling = ['--site', folder, '--grace-ms', '0'];
    return await withLab({ folder, signaling }, lab => work(lab, root));
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

async function openMember(lab: Lab, rows: readonly Expense[]): Promise<Tab> {
  const tab = await (await lab.launch()).openTab(`http://127.0.0.1:${lab.signaling.port}/`);
  await tab.evaluate(async text => {
    await (await window.member).expenses.insertAll(JSON.parse(text));
  }, JSON.stringify(rows));
  return tab;
}

const linkOf = (tab: Tab): Promise<string> =>
  tab.evaluate(async () => (await window.member).shown.link());

function edit(tab: Tab, id: string, cents: number): Promise<void> {
  return tab.evaluate(
    async given => {
      await (await window.member).expenses.update(given.id, { cents: given.cents });
    },
    { id, cents },
  );
}

/** A new phone taps the link of 200 rows while no member is online. */
async function phone(): Promise<Line[]> {
  const own = await withSite(SOURCES, async (lab, root) => {
    const member = await openMember(lab, ROWS);
    const secret = await linkOf(member);
    await member.close();
    const { port } = lab.signaling;
    return tap(lab, await startProxy(root, { requests: port, sockets: port }), `#${secret}`);
  });

  const server = await serveYjs();
  const yjs = await withSite(YJS_SOURCES, async (lab, root) => {
    const proxy = await startProxy(root, { requests: lab.signaling.port, sockets: server.port });
    const founder = await Phone.start(lab, proxy);
    founder.line.isFast = true;
    await founder.open('');
    await founder.add(ROWS.map(({ title }) => title));
    await server.untilStored(LAST_TITLE);
    await founder.end();
    return tap(lab, proxy, '');
  }).finally(() => server.close());

  return [
    ["A reader's code before the first rows", `${whole(own.codeBytes / 1_000)} kB`, '80 kB'],
    ['First rows on a mobile line', seconds(own.rowsMs), `${seconds(yjs.rowsMs)}, as Yjs`],
  ];
}

async function tap(lab: Lab, proxy: Proxy, fragment: string) {
  const times: number[] = [];
  let codeBytes = 0;
  try {
    for (let count = 0; count < RUN_COUNT; count++) {
      const reader = await Phone.start(lab, proxy);
      await wait(REST_MS); // The browser has started.
      await reader.open(fragment);
      const rowsMs = await reader.untilListed(LAST_TITLE);
      times.push(rowsMs);
      codeBytes = await reader.codeBytesAt(rowsMs);
      await reader.end();
    }
  } finally {
    proxy.close();
  }
  return { rowsMs: median(times), codeBytes };
}

/** From a member's call until the last reader has the whole view. Each reader is a connection of this process. */
function crowd(): Promise<Line[]> {
  return withSite(SOURCES, async lab => {
    const member = await openMember(lab, ROWS);
    const url = new HttpLine(lab.signaling.url).urlOf((await accessOf(await linkOf(member))).place);
    const agent = new Agent({ keepAlive: true });
    const read = (query: string): Promise<{ tag: string; bytes: number }> =>
      new Promise((resolve, reject) => {
        get(url + query, { agent }, response => {
          const { 'tabring-tag': tag, 'content-length': bytes } = response.headers;
          response.resume().on('end', () => resolve({ tag: String(tag), bytes: Number(bytes) }));
        }).on('error', reject);
      });

    const times: number[] = [];
    const { bytes } = await read('');
    for (let count = 0; count < RUN_COUNT; count++) {
      const { tag } = await read('');
      const waiting = Array.from({ length: READER_COUNT }, () => read(`&known=shown.${tag}&wait`));
      await wait(2 * REST_MS);
      const startMs = performance.now();
      await edit(member, ROWS[0]?.id ?? '', count);
      const answers = await Promise.all(waiting);
      times.push(performance.now() - startMs);
      if (answers.some(answer => answer.tag === tag || !(answer.bytes > 0))) {
        throw new Error('a reader has not got the change');
      }
    }
    agent.destroy();
    const what = `${whole(READER_COUNT)} readers have a change of a view of ${whole(bytes / 1_000)} kB`;
    return [[what, seconds(median(times)), '2 s']];
  });
}

function publisher(): Promise<Line[]> {
  return withSite(SOURCES, async lab => {
    const rows = expensesOf(LARGE_ROW_COUNT);
    const member = await openMember(lab, rows);
    const session = await member.page.context().newCDPSession(member.page);
    await session.send('Performance.enable');
    const threadMs = async (): Promise<number> => {
      const { metrics } = await session.send('Performance.getMetrics');
      return 1_000 * (metrics.find(({ name }) => name === 'ThreadTime')?.value ?? NaN);
    };
    const keepEditing = async () => {
      await wait(REST_MS);
      const [startMs, usedMs] = [performance.now(), await threadMs()];
      const times: number[] = [];
      while (performance.now() < startMs + EDITING_MS) {
        const editMs = performance.now();
        await edit(member, rows[times.length]?.id ?? '', Math.floor(editMs));
        times.push(performance.now() - editMs);
        await wait(Math.max(0, editMs + 200 - performance.now()));
      }
      return {
        share: ((await threadMs()) - usedMs) / (performance.now() - startMs),
        editMs: median(times),
      };
    };

    const without = await keepEditing();
    await linkOf(member);
    const linked = await keepEditing();
    const name = `${whole(LARGE_ROW_COUNT)} rows, five edits a second`;
    return [
      [
        `${name}: the publisher's time for the view`,
        `${(100 * (linked.share - without.share)).toFixed(1)} %`,
        '10 %',
      ],
      [
        `${name}: an edit`,
        `${whole(linked.editMs)} ms`,
        `${whole(without.editMs)} ms, as without a link`,
      ],
    ];
  });
}
