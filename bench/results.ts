import { readFileSync, writeFileSync } from 'node:fs';
import { table } from './table.ts';

const FILE = new URL('../BENCHMARKS.md', import.meta.url);
const TABLE = /^\|.*(?:\n\|.*)+/gm;

/** Whether BENCHMARKS.md has a place for the tables of this benchmark. */
export function hasPlace(name: string): boolean {
  return readFileSync(FILE, 'utf8').includes(`<!-- ${name} -->`);
}

/** Puts tables into BENCHMARKS.md: see `withTables`. */
export function writeTable(name: string, markdown: string): void {
  writeFileSync(FILE, withTables(readFileSync(FILE, 'utf8'), name, markdown));
}

/**
 * The page with these tables between `<!-- name -->` and `<!-- /name -->`, without their columns of targets. A row of
 * the summary that links to their section gets the figure of the row with the same label.
 */
export function withTables(page: string, name: string, markdown: string): string {
  const [open, close] = [`<!-- ${name} -->`, `<!-- /${name} -->`];
  const [from, to] = [page.indexOf(open), page.indexOf(close)];
  if (from < 0 || to < from) throw new Error(`BENCHMARKS.md lacks ${open} or ${close}`);
  const tables = mapRows(markdown, (row, head) =>
    row.filter((_, i) => head[i]?.toLowerCase() !== 'target'),
  );
  const before = page.slice(0, from + open.length);
  const title = before.match(/(?<=^## ).*/gm)?.at(-1) ?? '';
  const measured = tables.match(TABLE)?.flatMap(rowsOf) ?? [];
  const summarized = mapRows(before, row => {
    const [label = '', , ...rest] = row;
    const figure = measured.find(([what]) => what === label)?.[1]?.replace(/( \(|, ).*/, '');
    return figure && rest.at(-1)?.startsWith(`[${title}]`) ? [label, figure, ...rest] : row;
  });
  return `${summarized}\n\n${tables}\n\n${page.slice(to)}`;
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
