import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../scripts/root.ts';
import { table } from './table.ts';

const SUMMARY = 'BENCHMARKS.md';
const TABLE = /^\|.*(?:\n\|.*)+/gm;

/** The pages that show results, as paths from the root. */
export const RESULT_PAGES = [
  SUMMARY,
  ...readdirSync(join(ROOT, 'bench'))
    .map(name => (name.endsWith('.md') ? `bench/${name}` : `bench/${name}/README.md`))
    .filter(page => existsSync(join(ROOT, page))),
];

const read = (page: string): string => readFileSync(join(ROOT, page), 'utf8');

/** The page that has a place for the tables of this benchmark. */
export function pageOf(name: string): string | undefined {
  return RESULT_PAGES.find(page => read(page).includes(`<!-- ${name} -->`));
}

/** Puts tables into their page, and their figures into the summary. */
export function writeTable(name: string, markdown: string): void {
  const page = pageOf(name);
  if (page === undefined) throw new Error(`no page of results has <!-- ${name} -->`);
  const text = withTables(read(page), name, markdown);
  writeFileSync(join(ROOT, page), text);
  writeFileSync(join(ROOT, SUMMARY), withFigures(read(SUMMARY), { page: text, name }));
}

/** The page with these tables between `<!-- name -->` and `<!-- /name -->`, without their columns of targets. */
export function withTables(page: string, name: string, markdown: string): string {
  const { before, after } = splitAt(page, name);
  const tables = mapRows(markdown, (row, head) =>
    row.filter((_, i) => head[i]?.toLowerCase() !== 'target'),
  );
  return `${before}\n\n${tables}\n\n${after}`;
}

/** Each row of the summary that links to a benchmark's section gets the figure of the row with the same label there. */
export function withFigures(
  summary: string,
  { page, name }: { page: string; name: string },
): string {
  const { before, tables } = splitAt(page, name);
  const title = before.match(/(?<=^#+ ).*/gm)?.at(-1) ?? '';
  const measured = tables.match(TABLE)?.flatMap(rowsOf) ?? [];
  return mapRows(summary, row => {
    const [label = '', , ...rest] = row;
    const figure = measured.find(([what]) => what === label)?.[1]?.replace(/( \(|, ).*/, '');
    return figure && rest.at(-1)?.startsWith(`[${title}]`) ? [label, figure, ...rest] : row;
  });
}

function splitAt(page: string, name: string): { before: string; tables: string; after: string } {
  const [open, close] = [`<!-- ${name} -->`, `<!-- /${name} -->`];
  const [from, to] = [page.indexOf(open), page.indexOf(close)];
  if (from < 0 || to < from) throw new Error(`the page lacks ${open} or ${close}`);
  const start = from + open.length;
  return { before: page.slice(0, start), tables: page.slice(start, to), after: page.slice(to) };
}

/** The head and the rows of a table. */
function rowsOf(text: string): string[][] {
  const lines = text.split('\n').toSpliced(1, 1);
  return lines.map(line => line.split(/ *\| */).slice(1, -1));
}

function mapRows(markdown: string, change: (row: string[], head: string[]) => string[]): string {
  return markdown.replace(TABLE, text => {
    const [head = [], ...rows] = rowsOf(text);
    return table(
      change(head, head),
      rows.map(row => change(row, head)),
    );
  });
}
