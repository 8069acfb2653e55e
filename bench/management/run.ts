// node --import tsx bench/management/run.ts [PART …]: each loop on against off. See PARTS.
import { pathToFileURL } from 'node:url';
import { frameworkRows } from './framework/rows.ts';
import { REAL_TAB_LINES } from './real-tab-rows.ts';
import type { Row } from './row.ts';
import { SIMULATED_LINES } from './simulated-rows.ts';

const PARTS: Readonly<Record<string, () => Promise<Row[]>>> = {
  ...SIMULATED_LINES,
  ...REAL_TAB_LINES,
  framework: frameworkRows,
};

export async function measure(parts: readonly string[] = Object.keys(PARTS)): Promise<string> {
  const lines = [
    '| loop and measure | off | on | target | met |',
    '| --- | --- | --- | --- | --- |',
  ];
  for (const name of parts) {
    const rowsOf = Object.hasOwn(PARTS, name) && PARTS[name];
    if (!rowsOf) {
      throw new Error(`the part must be one of ${Object.keys(PARTS).join(', ')}, got ${name}`);
    }
    for (const { line, off, on, target, isMet } of await rowsOf()) {
      lines.push(`| ${line} | ${off} | ${on} | ${target} | ${isMet ? 'yes' : 'no'} |`);
    }
  }
  return lines.join('\n');
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  console.log(await measure(process.argv.length > 2 ? process.argv.slice(2) : undefined));
}
