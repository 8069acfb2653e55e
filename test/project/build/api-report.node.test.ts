import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { diffLines } from 'diff';
import { apiReport, REPORT_PATH } from '../../../scripts/api/report.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { packedPackage } from '../../support/runner/package.ts';
import { long } from '../../support/scale.ts';

/** The lines that differ, with the sign of a diff. */
function changes(before: string, after: string): string[] {
  return diffLines(before, after)
    .filter(({ added, removed }) => added || removed)
    .flatMap(({ added, value }) =>
      value
        .trimEnd()
        .split('\n')
        .map(line => `${added ? '+' : '-'} ${line.trim()}`),
    );
}

describe('the report of the public API', () => {
  const types = join(packedPackage(), 'dist/types');
  const report = apiReport(types);

  it('is the one in api-report.txt', () => {
    const lines = changes(readFileSync(REPORT_PATH, 'utf8'), report);
    const advice = 'The public API has changed. If no released program breaks, run `npm run api`.';
    assert.ok(lines.length === 0, `${advice}\n${lines.join('\n')}`);
  });

  long(it)('changes with a signature, but not with a comment', () => {
    const copy = temporaryFolder();
    cpSync(types, copy, { recursive: true });
    const file = join(copy, 'api/tabring.d.ts');
    const text = readFileSync(file, 'utf8').replaceAll('/**', '/** Changed.');
    writeFileSync(file, text.replace('static join(', 'static join(first: 1, '));
    const [removed, added, ...others] = changes(report, apiReport(copy));
    assert.match(removed ?? '', /^- static join\(/);
    assert.match(added ?? '', /^\+ static join\(first: 1, /);
    assert.deepEqual(others, []);
  });
});
