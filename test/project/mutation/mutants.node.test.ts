import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe, it } from 'node:test';
import { temporaryFolder } from '../../support/runner/built.ts';
import { ROOT } from '../../support/runner/files.ts';
import { isLong, long } from '../../support/scale.ts';
import { AREAS } from './areas.ts';
import { readCatchers, saveCatcher, type Catcher } from './catchers.ts';
import { changedSince } from './changed.ts';
import { mutate, type Area, type Mutant } from './mutant.ts';
import { runMutants } from './run-mutants.ts';

const MUTANTS = AREAS.flatMap(({ mutants }) => mutants);

const FIXTURES = 'test/project/mutation/fixtures';
const [PASSING, FAILING] = [`${FIXTURES}/passing.ts`, `${FIXTURES}/failing.ts`];

type Fixture = { readonly stored?: Catcher; readonly test?: string };

/** A mutant that replaces `source` in the fixture. */
function mutantOf(name: string, source: string, replacement = `${source}0`): Mutant {
  return { name, file: `${FIXTURES}/subject.ts`, source, replacement, why: '' };
}

/** Tries the mutants in one copy of the tree. Resolves to the catcher of each, or to why it has none. */
async function tryAll(mutants: readonly Mutant[], { stored, test = PASSING }: Fixture = {}) {
  const area: Area = { name: 'fixture', tests: [test], mutants };
  const catchers = new Map(stored && mutants.map(({ name }) => [name, stored] as const));
  const trials = await runMutants([area], { jobs: 1, catchers });
  return trials.map(trial => {
    if (trial.type !== 'caught') return `${trial.type}: ${trial.message}`;
    return { ...trial.catcher, didSearch: trial.didSearch };
  });
}

async function tryOut(source: string, fixture?: Fixture) {
  const [outcome] = await tryAll([mutantOf('x', source)], fixture);
  return outcome;
}

const titled = (title: string): Catcher => ({ file: PASSING, title: `the subject > ${title}` });

function command(...args: string[]) {
  const run = [
    '--import',
    './test/support/runner/strip-types.mjs',
    'test/project/mutation/run.ts',
    ...args,
  ];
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

  it('have stored catchers only in test files that are there, and that their area lists', () => {
    for (const [name, { file }] of readCatchers()) {
      const area = AREAS.find(({ mutants }) => mutants.some(mutant => mutant.name === name));
      assert.ok(area, `catchers.json names ${name}, which is no mutant`);
      assert.ok(existsSync(resolve(ROOT, file)), `${name}: ${file} is not there`);
      assert.ok(area.tests.includes(file), `${name}: ${area.name} does not list ${file}`);
    }
  });

  it('refuse a source text that is there twice', () => {
    const twice: Mutant = { name: 'x', file: 'a.ts', source: 'one', replacement: 'two', why: '' };
    assert.throws(() => mutate(twice, 'one and one'), /its source is 2 times in a\.ts, not once/);
  });
});

describe('the check by mutants', () => {
  it('runs only the stored catcher, also if that is a long test', async () => {
    const stored = titled('has a third');
    // A search would end at the broken test.
    assert.deepEqual(await tryOut('THIRD = 3', { stored, test: FAILING }), {
      ...stored,
      didSearch: false,
    });
  });

  long(it)('searches the area if the stored catcher is missing, gone or of no use', async () => {
    const found = { ...titled('has a first'), didSearch: true };
    assert.deepEqual(await tryOut('FIRST = 1'), found);
    for (const stored of [titled('has a third'), { file: 'test/gone.test.ts', title: null }]) {
      assert.deepEqual(await tryOut('FIRST = 1', { stored }), found);
    }
  });

  long(it)('takes the whole file if a test catches the mutant only after another one', async () => {
    const stored = titled('has had a second in the test before');
    assert.deepEqual(await tryOut('SECOND = 2', { stored }), {
      file: PASSING,
      title: null,
      didSearch: true,
    });
  });

  it('counts no test that also fails without the mutant', async () => {
    const stored = { file: FAILING, title: 'a broken test > always fails' };
    assert.equal(
      await tryOut('FIRST = 1', { stored, test: FAILING }),
      `void: ${FAILING} fails without the mutant: with or without a mutant`,
    );
  });

  it('tells what survives, what has no end, and what cannot be tried', async () => {
    const outcomes = await tryAll([
      mutantOf('untested', 'UNTESTED = 4'),
      mutantOf('endless', 'UNTESTED = 4', 'UNTESTED = await new Promise(() => {})'),
      mutantOf('x', 'no such text'),
    ]);
    assert.deepEqual(outcomes, [
      'survived: 3 tests passed',
      { file: PASSING, title: null, didSearch: true },
      `void: x: its source is 0 times in ${FIXTURES}/subject.ts, not once`,
    ]);
  });

  it('saves and removes one catcher, and keeps the others', () => {
    const path = join(temporaryFolder(), 'catchers.json');
    writeFileSync(path, '{}');
    for (const name of ['a', 'b', 'c']) saveCatcher(name, titled(name), path);
    saveCatcher('a', { file: FAILING, title: null }, path);
    saveCatcher('b', null, path);
    assert.deepEqual(Object.fromEntries(readCatchers(path)), {
      a: { file: FAILING, title: null },
      c: titled('c'),
    });
  });

  it('selects the mutants whose source, catcher or definition has changed', () => {
    const root = temporaryFolder();
    const identity = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com'];
    const git = (...args: string[]) =>
      execFileSync('git', [...identity, '-c', 'commit.gpgsign=false', ...args], {
        cwd: root,
        stdio: 'pipe',
      });
    const write = (text: string, ...files: string[]): void =>
      files.forEach(file => writeFileSync(join(root, file), text));
    git('init', '--initial-branch=main');
    write('old', 'committed.ts', 'edited.ts', 'same.ts', 'tested.test.ts');
    git('add', '.');
    git('commit', '--message=Begin');
    git('switch', '--create', 'topic');
    write('new', 'committed.ts');
    git('commit', '--all', '--message=Change');
    write('new', 'edited.ts', 'tested.test.ts');
    mkdirSync(join(root, 'test/project/mutation'), { recursive: true });
    write(`'defined': {}`, 'test/project/mutation/area.ts');

    const catchers = new Map([['tested', { file: 'tested.test.ts', title: null }]]);
    const names = ['committed', 'edited', 'same', 'tested', 'defined'];
    const chosen = (commit: string): string[] => {
      const isChosen = changedSince(commit, catchers, root);
      return names.filter(name =>
        isChosen({ name, file: `${name}.ts`, source: '', replacement: '', why: '' }),
      );
    };
    assert.deepEqual(chosen('main'), ['committed', 'edited', 'tested', 'defined']);
    assert.deepEqual(chosen('HEAD'), ['edited', 'tested', 'defined']);
  });

  it('catches defects by tests of Mocha and of node:test, says by which, and leaves the sources alone', () => {
    const ofMocha = isLong ? ['promise-not-kept', 'promises-lower-ballots'] : ['promise-not-kept'];
    const chosen = [...ofMocha, 'torn-tail-stays'];
    const files = MUTANTS.filter(({ name }) => chosen.includes(name)).map(({ file }) => file);
    const read = () => files.map(file => readFileSync(resolve(ROOT, file), 'utf8'));
    const before = read();
    const { status, stdout, stderr } = command(...chosen.flatMap(name => ['--only', name]));
    assert.equal(status, 0, stdout + stderr);
    for (const name of chosen) assert.match(stdout, new RegExp(`caught +${name} .*\\w`));
    assert.match(stdout, new RegExp(`${chosen.length} of ${chosen.length} caught`));
    assert.deepEqual(read(), before);
  });

  it('refuses bad options, says what is wrong, and exits with 2', () => {
    const cases: [string[], RegExp][] = [
      [['--only', 'nobody'], /no mutant and no area is called "nobody"/],
      [['--jobs', '0'], /--jobs must be an integer from 1 to 16, got '0'/],
      [['--jobs', 'many'], /--jobs must be an integer/],
      [['--since', 'HEAD'], /--since needs --changed/],
      [['--changed', '--since', 'no-such-commit'], /cannot compare with "no-such-commit"/],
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
    for (const option of [
      '--only',
      '--changed',
      '--since',
      '--missing',
      '--save',
      '--jobs',
      '--list',
      '--help',
    ]) {
      assert.ok(stdout.includes(option), option);
    }
    const names = command('--list').stdout;
    for (const { name } of MUTANTS) assert.ok(names.includes(name), name);
  });
});
