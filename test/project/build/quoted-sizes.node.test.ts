import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { describe, it } from 'node:test';
import { builtKilobytes, QUOTES, SIZES_FILE } from '../../../scripts/quoted-sizes.ts';
import { read } from '../documentation/pages.ts';

/** Sizes drift with every change; a quote that is further off than this is no longer true. */
const TOLERANCE = 0.04;

describe('the sizes quoted in README.md and BENCHMARKS.md', () => {
  // The build writes the sizes; `.ci/run` builds before it runs the system tests.
  it('are those of the last build', { skip: !existsSync(SIZES_FILE) && 'not built yet' }, () => {
    for (const { page, entry, pattern } of QUOTES) {
      const quoted = Number(pattern.exec(read(page))?.[0]);
      const built = builtKilobytes(entry);
      assert.ok(
        Math.abs(quoted - built) / built < TOLERANCE,
        `${page} quotes ${quoted} kB for ${entry}, the build has ${built} kB: npm run sizes`,
      );
    }
  });
});
