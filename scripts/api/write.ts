import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildDeclarations } from '../build/declarations.ts';
import { ENTRIES, NODE_ENTRIES } from '../build/entries.ts';
import { apiReport, REPORT_PATH } from './report.ts';

const folder = mkdtempSync(join(tmpdir(), 'tabring-types-'));
try {
  await buildDeclarations(Object.values({ ...ENTRIES, ...NODE_ENTRIES }), folder, false);
  writeFileSync(REPORT_PATH, apiReport(folder));
  console.log(
    `Wrote ${REPORT_PATH}. Check its diff: a removed or changed line may break a program.`,
  );
} finally {
  rmSync(folder, { recursive: true, force: true });
}
