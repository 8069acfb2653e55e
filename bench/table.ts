/** A figure of a benchmark. The last column is its target, or what it compares with. */
export type Row = readonly [what: string, measured: string, target: string];

type Cell = string | number;

/** A table in Markdown, as the formatter writes it: columns of equal width. */
export function table(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const lines = [head, ...rows.map(row => row.map(String))];
  const widths = head.map((_, i) => Math.max(3, ...lines.map(line => (line[i] ?? '').length)));
  const write = (line: readonly string[]): string =>
    `| ${widths.map((width, i) => (line[i] ?? '').padEnd(width)).join(' | ')} |`;
  const rule = `| ${widths.map(width => '-'.repeat(width)).join(' | ')} |`;
  return [write(head), rule, ...lines.slice(1).map(write)].join('\n');
}

/** A rounded number with thousands separators. */
export const whole = (value: number): string => Math.round(value).toLocaleString('en-US');

/** Reports progress, apart from the tables. */
export function tell(text: string): void {
  console.error(`${String(Math.round(process.uptime())).padStart(5)} s  ${text}`);
}
