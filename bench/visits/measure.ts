import { newProfile } from '../../scripts/lab/browser.ts';
import { withLab, type Lab } from '../../scripts/lab/lab.ts';
import { withBuilt } from '../lab.ts';
import { table, tell, whole } from '../table.ts';
import { expensesOf } from './expenses.ts';
import type { Expense } from './pages/club.ts';
import { diskBytesOf, Visit, type Cost } from './visit.ts';
import { serveYjs } from './yjs-server.ts';

const TABRING = 'bench/visits/pages/tabring.html';
const YJS = 'bench/visits/pages/yjs.html';

const ROW_COUNTS = [2_000, 20_000, 100_000];

/** The size for which the targets in megabytes are set. */
const TARGET_ROW_COUNT = 20_000;

interface Library {
  readonly page: string;
  readonly port: number;
  /** For a library whose page cannot tell that the server has a row. */
  untilStored?(id: string): Promise<void>;
}

interface Figures {
  readonly first: Cost;
  readonly back: Cost;
  readonly beside: Cost;
  readonly heapBytes: number;
  readonly diskBytes: number;
}

/** What short visits to many rows cost with a vault, and with Yjs. Prints a table for each size. */
export function measure(rowCount: number | null): Promise<string> {
  return withBuilt([TABRING, YJS], async folder => {
    const tables: string[] = [];
    for (const rows of (rowCount ? [rowCount] : ROW_COUNTS).map(expensesOf)) {
      const own = await withLab({ folder, signaling: ['--grace-ms', '0'] }, lab =>
        visits(lab, { page: TABRING, port: lab.signaling.port }, rows),
      );
      tell(`tabring: ${JSON.stringify(own)}`);
      const server = await serveYjs();
      const yjs = await withLab({ folder }, lab =>
        visits(lab, { page: YJS, ...server }, rows),
      ).finally(() => server.close());
      tables.push(tableOf(rows, own, yjs));
      tell(`measured:\n${tables.at(-1)}`);
    }
    return tables.join('\n\n');
  });
}

/** Ann fills the list. Bob comes on a new device. Ann returns, and Bob returns while her page is open. */
async function visits(lab: Lab, library: Library, rows: readonly Expense[]): Promise<Figures> {
  const [ann, bob] = [newProfile(), newProfile()];
  let count = 0;
  const add = async ({ tab }: Visit): Promise<void> => {
    const row = { ...(rows[0] as Expense), id: `visit ${++count}`, at: Date.now() };
    await tab.evaluate(async given => (await window.club).add(given), row);
    await library.untilStored?.(row.id);
  };
  /** Until the last visitor's row shows, and this one's is committed. */
  const visit = async (profile: string): Promise<[Visit, Cost]> => {
    const begun = await Visit.begin(lab, { ...library, profile });
    await begun.tab.evaluate(async id => (await window.club).untilShown(id), `visit ${count}`);
    await add(begun);
    const cost = await begun.cost();
    await begun.rest();
    return [begun, cost];
  };

  const founder = await Visit.begin(lab, { ...library, profile: ann, isFilling: true });
  const json = JSON.stringify(rows);
  // `Tab.evaluate` would end a large import after four minutes.
  await founder.tab.page.evaluate(async text => (await window.club).fill(JSON.parse(text)), json);
  tell(`imported: ${JSON.stringify(await founder.cost())}`);
  await add(founder);
  await founder.rest();
  await founder.end();

  const [newcomer, first] = await visit(bob);
  await newcomer.end();
  const diskBytes = diskBytesOf(bob);
  const [open, back] = await visit(ann);
  const heapBytes = await open.heapBytes();
  const [second, beside] = await visit(bob);
  await second.end();
  await open.end();
  return { first, back, beside, heapBytes, diskBytes };
}

function tableOf(rows: readonly Expense[], own: Figures, yjs: Figures): string {
  const jsonBytes = JSON.stringify(rows).length;
  const mb = (bytes: number): string => `${(bytes / 1e6).toFixed(bytes < 1e6 ? 3 : 1)} MB`;
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
  const fixed = (target: string): string => (rows.length === TARGET_ROW_COUNT ? target : '');
  const lines: [what: string, read: (figures: Figures) => string, target: string][] = [
    ['New device: download', ({ first }) => mb(first.downBytes), mb(2 * jsonBytes)],
    [
      'New device: time',
      ({ first }) => seconds(first.processorMs),
      seconds(4 * yjs.first.processorMs),
    ],
    ['Return: time', ({ back }) => seconds(back.processorMs), seconds(1.5 * yjs.back.processorMs)],
    ['Return: traffic', ({ back }) => mb(back.bytes), ''],
    ['Return: round trips', ({ back }) => whole(back.tripCount), '20'],
    ['Return: heap', ({ heapBytes }) => mb(heapBytes), fixed('45 MB')],
    ['Return beside an open tab', ({ beside }) => mb(beside.bytes), fixed('0.8 MB')],
    ['Disk', ({ diskBytes }) => mb(diskBytes), mb(4 * jsonBytes)],
  ];
  return table(
    [`${whole(rows.length)} rows, ${mb(jsonBytes)} of JSON`, 'tabring', 'Yjs', 'Target'],
    lines.map(([what, read, target]) => [what, read(own), read(yjs), target]),
  );
}
