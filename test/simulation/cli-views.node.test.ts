import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { builtCommand } from '../support/runner/built.ts';
import { ROOT } from '../support/runner/files.ts';

const COMMAND = await builtCommand('src/simulation/verify/cli.ts');

function explore(...args: string[]) {
  const command = [COMMAND, '--explore-views', ...args];
  return spawnSync(process.execPath, command, { cwd: ROOT, encoding: 'utf8', timeout: 60_000 });
}

describe('the simulator’s command, exploring view changes', () => {
  it('reports how many states there are, and that it has been to all of them', () => {
    const { status, stdout, stderr } = explore('same', '--degree', '2', '--learners', '--json');
    assert.equal(status, 0, stderr);
    const report = JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '') as Record<string, unknown>;
    assert.ok(Number(report['states']) > 5_000, 'states');
    assert.ok(Number(report['transitions']) > Number(report['states']), 'transitions');
    assert.ok(Number(report['depth']) > 20, 'depth');
    assert.equal(report['isExhaustive'], true);
    assert.equal(report['violations'], 0);
  });

  it('refuses bad options, and says what is wrong', () => {
    const cases: [string[], RegExp][] = [
      [
        ['dance'],
        /--explore-views must be one of same, different, newcomer, owner, one, pair, guest, trio, junior, juniors, got "dance"/,
      ],
      [['same', '--degree', '6'], /--degree must be an integer from 2 to 5, got "6"/],
      [['same', '--late', '3'], /--late must be an integer from 0 to 2, got "3"/],
      [['same', '--states', 'all'], /--states must be an integer/],
    ];
    for (const [args, message] of cases) {
      const { status, stderr, stdout } = explore(...args);
      assert.equal(status, 2, args.join(' '));
      assert.match(stderr, message);
      assert.equal(stdout, '', 'nothing for whoever reads the report');
    }
  });
});
