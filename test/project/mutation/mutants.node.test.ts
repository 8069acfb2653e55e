import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { describe, it } from 'node:test';
import { ROOT } from '../../support/runner/files.ts';
import { AREAS } from './areas.ts';
import { mutate, type Area, type Mutant } from './mutant.ts';
import { runMutants } from './run-mutants.ts';

const MUTANTS = AREAS.flatMap(({ mutants }) => mutants);

/** Tests of a second, and a change that changes nothing they could notice. */
const HARMLESS: Area = {
  name: 'harmless',
  tests: ['test/core/ring/ring-state.test.ts'],
  mutants: [
    {
      name: 'a-comment',
      file: 'src/core/ring/ring-state.ts',
      source: 'const GONE_COUNT_MAX = 256;',
      replacement: 'const GONE_COUNT_MAX = 256; // As before.',
      why: 'It is not wrong: it has to survive.',
    },
    {
      name: 'waits',
      file: 'src/core/ring/ring-state.ts',
      source: 'const GONE_COUNT_MAX = 256;',
      replacement: 'const GONE_COUNT_MAX = await new Promise(() => {});',
      why: 'It has no end.',
    },
    {
      name: 'not-there',
      file: 'src/core/ring/ring-state.ts',
      source: 'no such text',
      replacement: 'nor this',
      why: 'It cannot be tried.',
    },
  ],
};

function command(...args: string[]) {
  const run = ['--import', 'tsx', 'test/project/mutation/run.ts', ...args];
  return spawnSync(process.execPath, run, { cwd: ROOT, encoding: 'utf8', timeout: 120_000 });
}

describe('the mutants', () => {
  it('have names of their own, and find their source exactly once', () => {
    const names = [...AREAS, ...MUTANTS].map(({ name }) => name);
    assert.equal(new Set(names).size, names.length);
    for (const mutant of MUTANTS) {
      const text = readFileSync(resolve(ROOT, mutant.file), 'utf8');
      assert.notEqual(mutate(mutant, text), text, mutant.name);
    }
  });

  it('are tried with tests that are there', () => {
    for (const file of AREAS.flatMap(({ tests }) => tests)) {
      assert.ok(existsSync(resolve(ROOT, file)), file);
    }
  });

  it('refuse a source text that is there twice', () => {
    const twice: Mutant = { name: 'x', file: 'a.ts', source: 'one', replacement: 'two', why: '' };
    assert.throws(() => mutate(twice, 'one and one'), /its source is 2 times in a\.ts, not once/);
  });
});

describe('the check by mutants', () => {
  it('tells what survives, what has no end, what cannot be tried, and that the source as it is passes', async () => {
    const trials = await runMutants([HARMLESS], { jobs: 1 });
    const outcomes = trials.map(({ mutant, caughtBy, isVoid }) => ({
      name: mutant?.name ?? null,
      isCaught: caughtBy !== null,
      isVoid,
    }));
    assert.deepEqual(outcomes, [
      { name: null, isCaught: false, isVoid: false },
      { name: 'a-comment', isCaught: false, isVoid: false },
      { name: 'waits', isCaught: true, isVoid: false },
      { name: 'not-there', isCaught: false, isVoid: true },
    ]);
  });

  it('catches a defect of each kind, says by what, and leaves the sources alone', () => {
    const chosen = ['promise-not-kept', 'promises-lower-ballots', 'acceptance-not-kept'];
    const files = MUTANTS.filter(({ name }) => chosen.includes(name)).map(({ file }) => file);
    const read = () => files.map(file => readFileSync(resolve(ROOT, file), 'utf8'));
    const before = read();
    const { status, stdout, stderr } = command(...chosen.flatMap(name => ['--only', name]));
    assert.equal(status, 0, stdout + stderr);
    for (const name of chosen) assert.match(stdout, new RegExp(`caught +${name} .*\\w`));
    assert.match(stdout, /3 of 3 caught/);
    assert.deepEqual(read(), before);
  });

  it('refuses bad options, says what is wrong, and exits with 2', () => {
    const cases: [string[], RegExp][] = [
      [['--only', 'nobody'], /no mutant and no area is called "nobody"/],
      [['--jobs', '0'], /--jobs must be an integer from 1 to 16, got '0'/],
      [['--jobs', 'many'], /--jobs must be an integer/],
      [['--onyl', 'x'], /--onyl/],
      [['goodbye-ignored'], /goodbye-ignored/],
    ];
    for (const [args, message] of cases) {
      const { status, stderr, stdout } = command(...args);
      assert.equal(status, 2, args.join(' '));
      assert.match(stderr, message);
      assert.match(stderr, /npm run mutants --/);
      assert.equal(stdout, '');
    }
  });

  it('documents itself', () => {
    const { status, stdout } = command('--help');
    assert.equal(status, 0);
    for (const option of ['--only', '--jobs', '--list', '--help']) {
      assert.ok(stdout.includes(option), option);
    }
    const names = command('--list').stdout;
    for (const { name } of MUTANTS) assert.ok(names.includes(name), name);
  });
});
