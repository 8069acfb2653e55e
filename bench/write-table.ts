import { readFileSync, writeFileSync } from 'node:fs';

const ROOT = new URL('..', import.meta.url);

/** Puts a table into a file, between `<!-- name -->` and `<!-- /name -->`. */
export function writeTable(fileName: string, name: string, table: string): void {
  const file = new URL(fileName, ROOT);
  const text = readFileSync(file, 'utf8');
  const [open, close] = [`<!-- ${name} -->`, `<!-- /${name} -->`];
  const [from, to] = [text.indexOf(open), text.indexOf(close)];
  if (from < 0 || to < from) throw new Error(`${fileName} lacks ${open} or ${close}`);
  const head = text.slice(0, from + open.length);
  writeFileSync(file, `${head}\n\n${table}\n\n${text.slice(to)}`);
}
