import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { npmCommand } from '../../scripts/npm.ts';
import { long, sample } from '../support/scale.ts';
import { builtCommand } from '../support/runner/built.ts';
import { ROOT } from '../support/runner/files.ts';
import { UsageError } from './command/cli-options.ts';
import { main } from './command/cli.ts';

const COMMAND = await builtCommand('test/simulation/command/run.ts');

function simulate(...args: string[]) {
  const command = [COMMAND, ...args];
  return spawnSync(process.execPath, command, { cwd: ROOT, encoding: 'utf8', timeout: 60_000 });
}

function report(...args: string[]): Record<string, unknown> {
  const { status, stdout, stderr } = simulate(...args, '--json');
  assert.equal(status, 0, stderr);
  return JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '') as Record<string, unknown>;
}

describe('the simulator’s command', () => {
  it('reports in JSON on its last line, and repeats itself from a seed', () => {
    const args = ['--nodes', '5', '--keys', '4', '--slots', '16', '--seed'];
    const [one, again, other] = [report(...args, '5'), report(...args, '5'), report(...args, '6')];
    assert.equal(one['seed'], 5);
    assert.equal(one['nodes'], 5);
    assert.equal(one['violations'], 0);
    assert.equal(one['readRight'], 4);
    for (const name of ['events', 'virtualSeconds']) {
      assert.ok(typeof one[name] === 'number' && one[name] > 0, name);
    }
    assert.deepEqual(one, again);
    assert.notEqual(one['traceHash'], other['traceHash']);
  });

  it('runs the smallest ring there is', () => {
    assert.equal(report('--nodes', '1', '--keys', '2')['readRight'], 2);
  });

  it('refuses bad options, says what is wrong, and exits with 2', t => {
    const cases: [string, RegExp][] = [
      ['--nodes 0', /--nodes must be an integer from 1 to 10000, got "0"/],
      ['--nodes many', /--nodes must be an integer/],
      ['--seed -1', /seed/],
      ['--degree 9', /--degree must be an integer from 1 to 8/],
      ['--nodes 8 --crashes 5', /--crashes must be an integer from 0 to 4/],
      ['--sed 1', /--sed/],
      ['--nodes 10001 --duration 1', /--nodes must be an integer from 1 to 10000/],
      ['--faults crash,flood', /--faults must be a comma-separated list of .*, got "flood"/],
      [
        '--workload dance',
        /--workload must be one of none, lookup, .*, append, bank, set, range, store/,
      ],
      ['--workload lookup --keys 3', /--keys cannot be used with/],
      [
        '--workload lookup --faults loss',
        /--faults must be a comma-separated list of .*, got "loss"/,
      ],
      ['--nodes 4 --slots 100', /--slots must be a power of two, got "100"/],
      ['--workload register --slots 0', /--slots must be an integer from 1 to 65536/],
      ['--workload store --faults all', /--faults cannot be used with/],
      ['--seeds 5', /--seeds must be a range/],
      ['--seeds 5..1', /--seeds must be a range from the lower/],
      ['--duration long', /--duration must be a number/],
      ['--latency 20..1 --duration 1', /--latency must be a distribution/],
      ['--plan [{"kind":"flood"}]', /--plan: /],
      ['--plan /nowhere/plan.json', /--plan: /],
      ['--explore --nodes 6', /--nodes must be an integer from 2 to 5/],
      ['--explore-commit-orders all', /--explore-commit-orders must be one of one, groups, /],
      ['--explore-commit-orders one --leads 4', /--leads must be an integer from 0 to 3/],
      [
        '--explore-views dance',
        /--explore-views must be one of same, different, newcomer, owner, one, pair, guest, trio, junior, juniors, heir, host, witness, got "dance"/,
      ],
      ['--explore-views same --degree 6', /--degree must be an integer from 2 to 5, got "6"/],
      ['--explore-views same --late 3', /--late must be an integer from 0 to 2, got "3"/],
      ['--explore-views same --states all', /--states must be an integer/],
      ['--explore --faults all', /--faults cannot be used with --explore/],
      ['--people --no-shrink', /--no-shrink cannot be used with --people/],
      ['--schedules 5', /--schedules cannot be used with/],
      ['--nodes 4..8 --duration 1', /--nodes can be a range only together with --seeds/],
    ];
    for (const [args, message] of cases) {
      const argv = t.mock.property(process, 'argv', [
        process.execPath,
        COMMAND,
        ...args.split(' '),
      ]);
      assert.throws(main, { constructor: UsageError, message }, args);
      argv.mock.restore();
    }
    for (const [args, message] of sample(cases)) {
      const { status, stderr, stdout } = simulate(...args.split(' '));
      assert.equal(status, 2, args);
      assert.match(stderr, message);
      assert.equal(stdout, '', 'nothing for whoever reads the report');
    }
  });

  it('explains itself, started as the README says', () => {
    const args = ['run', '--silent', 'sim', '--', '--help'];
    const { status, stdout } = spawnSync(...npmCommand(args), { cwd: ROOT, encoding: 'utf8' });
    assert.equal(status, 0);
    const options =
      'nodes seed keys crashes degree json duration faults workload seeds plan latency sessions ' +
      'arity plain explore schedules no-shrink bound unlinkable slots';
    for (const option of options.split(' ')) assert.ok(stdout.includes(`--${option}`), option);
  });

  long(it)('runs lookups in a storm, and reports what they came to', () => {
    const args = ['--nodes', '12', '--duration', '10', '--faults', 'all', '--workload', 'lookup'];
    const { memoryMiB, heapKiBPerPeer, ...one } = report(...args, '--seed', '4');
    assert.ok(Number(memoryMiB) > 0 && Number(heapKiBPerPeer) > 0);
    assert.equal(one['violations'], 0);
    assert.equal(one['workload'], 'lookup');
    assert.ok(Number(one['lookupsAnswered']) > 50);
    assert.ok(Number(one['planned']) > 5);
    const { memoryMiB: _, heapKiBPerPeer: __, ...again } = report(...args, '--seed', '4');
    assert.deepEqual(again, one);
  });

  long(it)('reads and writes registers in a storm, at any degree', () => {
    const args = ['--nodes', '6', '--duration', '8', '--faults', 'all', '--workload', 'register'];
    const { memoryMiB: _, heapKiBPerPeer: __, ...one } = report(...args, '--degree', '3');
    assert.equal(one['violations'], 0);
    assert.equal(one['workload'], 'register');
    for (const name of ['operationsTried', 'operationsAcknowledged', 'views', 'slotChanges']) {
      assert.ok(Number(one[name]) > 0, name);
    }
    for (const name of ['operationsRefused', 'operationsUnknown', 'keyUnavailableMsMax']) {
      assert.equal(typeof one[name], 'number', name);
    }
    const options = ['--degree', '5', '--slots', '8', '--keys', '3', '--seeds', '1..2'];
    const batch = report(...args, ...options, '--plain');
    assert.deepEqual([batch['runs'], batch['violations']], [2, 0]);
  });

  long(it)('commits transactions in a storm', () => {
    for (const workload of ['append', 'bank', 'set']) {
      const args = ['--nodes', '5', '--duration', '2', '--faults', 'crash', '--slots', '8'];
      const one = report('--workload', workload, ...args);
      assert.equal(one['violations'], 0);
      assert.ok(Number(one['transactionsCommitted']) > 10);
    }
  });

  it('broadcasts', () => {
    const one = report('--nodes', '10', '--duration', '5', '--workload', 'broadcast');
    assert.equal(one['violations'], 0);
    assert.equal(one['broadcastsMissed'], 0);
    assert.ok(Number(one['broadcasts']) > 5);
  });

  it('runs one seed after the other, with sizes of their own', () => {
    const batch = report(...'--seeds 1..4 --nodes 2..9 --duration 3 --faults pause'.split(' '));
    assert.deepEqual(
      [batch['seeds'], batch['runs'], batch['violations'], batch['failedSeeds']],
      ['1..4', 4, 0, []],
    );
    assert.deepEqual([batch['claimsSample'], batch['cycleSample']], [1, 1]);
  });

  it('states on what sample of the changes it has looked for one cycle', () => {
    const one = report('--nodes', '130', '--duration', '0', '--plain');
    assert.deepEqual([one['claimsSample'], one['cycleSample']], [1, 1 / 4]);
  });

  it('tells the command that repeats a failing run, and that of a smaller one', () => {
    // No crash is noticed within a second: a bound that cannot be kept.
    const crash = { kind: 'crash', atMs: 4_990, place: 2, downMs: null, isWiped: false };
    const drift = { kind: 'drift', atMs: 1_000, place: 3, rate: 1.1 };
    const given = JSON.stringify([drift, crash]);
    const args = ['--nodes', '6', '--duration', '5', '--bound', '1', '--plan', given];
    const { status, stderr, stdout } = simulate(...args, '--json');
    assert.equal(status, 1, stderr);
    const figures = JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '') as { violations: number };
    assert.ok(figures.violations > 0);
    assert.match(stderr, /^violation \(healing/m);
    assert.match(stderr, /^again: npm run sim -- .*--plan '.*' --json --seed 1$/m);
    const smaller = /^again, smaller: npm run sim -- (.*)$/m.exec(stderr)?.[1] ?? '';
    const plan = /--plan '(.*)'/.exec(smaller)?.[1] ?? '';
    assert.deepEqual(JSON.parse(plan), [crash]);
    const words = smaller
      .replace(/--plan '.*'/, '')
      .trim()
      .split(/ +/);
    const repeated = simulate(...words, '--plan', plan, '--no-shrink');
    assert.equal(repeated.status, 1, repeated.stderr);
  });

  it('tells commands that repeat failing runs of every kind', () => {
    const slow = ['--latency', '3000..3000', '--bound', '1', '--duration', '0', '--no-shrink'];
    for (const args of [
      ['--seeds', '7..7', '--nodes', '3'],
      ['--workload', 'register', '--keys', '4', '--slots', '8', '--nodes', '2'],
    ]) {
      const { status, stderr } = simulate(...args, ...slow);
      assert.equal(status, 1, stderr);
      const again = /^again: npm run sim -- (.*)$/m.exec(stderr)?.[1] ?? '';
      const repeated = simulate(...again.split(' '));
      assert.equal(repeated.status, 1, `${again}\n${repeated.stderr}`);
      assert.match(repeated.stderr, /^violation \(/m);
    }
  });

  it('explores orders, and repeats one of them', () => {
    const explored = report('--explore', '--schedules', '40');
    assert.equal(explored['violations'], 0);
    assert.equal(explored['schedules'], 40);
    assert.ok(Number(explored['states']) > 40);
    assert.equal(report('--explore', '--schedule', '1,0,1')['violations'], 0);
    assert.equal(report('--explore', '--schedule=')['violations'], 0);
  });

  it('reports how many states of view changes there are, and that it has been to all of them', () => {
    const one = report('--explore-views', 'same', '--degree', '2', '--learners');
    assert.ok(Number(one['states']) > 5_000, 'states');
    assert.ok(Number(one['transitions']) > Number(one['states']), 'transitions');
    assert.ok(Number(one['depth']) > 20, 'depth');
    assert.equal(one['isExhaustive'], true);
    assert.equal(one['violations'], 0);
  });
});
