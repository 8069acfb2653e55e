import type { Lab, Tab } from '../../scripts/lab/lab.ts';
import { median, ms, quantile } from '../quantile.ts';
import { inLabs } from '../lab.ts';
import { table, whole, type Row } from '../table.ts';
import type { Edit } from './page.ts';

const PAGE = 'bench/offline/page.html';

export type Size = {
  readonly rowCount: number;
  readonly openCount: number;
  readonly editCount: number;
};

const FULL: Size = { rowCount: 5_000, openCount: 5, editCount: 30 };

/** Measures an offline collection in a browser with a profile on disk. Resolves to a Markdown table. */
export async function measure(size: Size = FULL): Promise<string> {
  const rows = await inLabs([PAGE], [lab => measureIn(lab, size)], { signaling: true });
  return table([`offline, ${whole(size.rowCount)} rows`, 'result', 'target'], rows);
}

async function measureIn(lab: Lab, { rowCount, openCount, editCount }: Size): Promise<Row[]> {
  const { url } = lab.signaling;
  const browser = await lab.launch({ profile: true });
  let tab = await browser.openTab(`/${PAGE}`);
  await tab.evaluate(signaling => window.offlineBench.open(signaling, { isFirst: true }), url);
  await tab.evaluate(count => window.offlineBench.fill(count), rowCount);
  await lab.stopSignaling();
  const opens: { joinMs: number; pageMs: number }[] = [];
  while (opens.length < openCount) {
    await tab.close();
    tab = await browser.openTab(`/${PAGE}`);
    opens.push(await tab.evaluate(signaling => window.offlineBench.open(signaling), url));
  }
  const times = (values: number[]): string => `${ms(median(values))}, ${ms(quantile(values, 1))}`;
  const ids = Array.from({ length: editCount }, (_, at) => rowCount + at);
  return [
    [
      '`join` resolves without a server: median, slowest',
      times(opens.map(({ joinMs }) => joinMs)),
      '',
    ],
    ['the first page is drawn after', times(opens.map(({ pageMs }) => pageMs)), '300 ms'],
    await edits(
      tab,
      'patch',
      ids.map(() => rowCount - 1),
    ),
    await edits(tab, 'insert', ids),
  ];
}

async function edits(tab: Tab, kind: 'patch' | 'insert', ids: readonly number[]): Promise<Row> {
  const all: Edit[] = [];
  for (const id of ids) {
    all.push(await tab.evaluate(given => window.offlineBench.edit(...given), [kind, id] as const));
  }
  const inFrame = all.filter(({ isInFrame }) => isInFrame).length;
  const result = `${inFrame} of ${all.length} (median ${ms(median(all.map(edit => edit.ms)))})`;
  return [`${kind}: drawn before the next frame`, result, 'all'];
}
