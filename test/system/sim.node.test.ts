import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { npmCommand } from '../../scripts/npm.ts';
import { ROOT } from '../../scripts/root.ts';

const npm = (line: string) =>
  spawnSync(...npmCommand(['run', '--silent', ...line.split(' ')]), {
    cwd: ROOT,
    encoding: 'utf8',
  });

describe('npm run sim -- LAYER', () => {
  it('prints the command that repeats a failure', () => {
    const { status, stdout, stderr } = npm('sim -- queries --seed 2 --control outside');
    assert.equal(status, 1, stderr);
    assert.match(stdout, /^again: npm run sim -- queries --seed 2 --control outside$/m);
    assert.match(stdout, /"failedSeeds":\[2\]\}\n$/);
  });

  it("refuses another layer's option", () => {
    const { status, stderr } = npm('sim -- objects --rows 1000');
    assert.equal(status, 2);
    assert.match(stderr, /^objects has no option --rows\n\nnpm run sim -- LAYER/);
  });
});
