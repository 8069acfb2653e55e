import { named } from '../../scripts/arguments.ts';
import { table } from '../table.ts';
import { frameworkRows } from './framework/rows.ts';
import { REAL_TAB_LINES } from './real-tab-rows.ts';
import type { Row } from './row.ts';
import { SIMULATED_LINES } from './simulated-rows.ts';

const PARTS: Readonly<Record<string, () => Promise<Row[]>>> = {
  ...SIMULATED_LINES,
  ...REAL_TAB_LINES,
  framework: frameworkRows,
};

/** Measures each loop on against off. Returns a Markdown table. */
export async function measure(names: readonly string[] = Object.keys(PARTS)): Promise<string> {
  const rows: Row[] = [];
  for (const part of names.map(name => named('PART', PARTS, name))) rows.push(...(await part()));
  return table(
    ['loop and measure', 'off', 'on', 'target', 'met'],
    rows.map(({ line, off, on, target, isMet }) => [line, off, on, target, isMet ? 'yes' : 'no']),
  );
}
