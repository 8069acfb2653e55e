import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { ROOT } from '../../../support/runner/files.ts';
import { UsageError } from '../../../../scripts/arguments.ts';
import type { Figures } from '../../../../bench/others/comparison.ts';
import { FEATURES, OFFLINE, RECORDS, TABLES } from '../../../../bench/others/comparisons.ts';
import { readOptions } from '../../../../bench/others/options.ts';
import { cell, othersTable } from '../../../../bench/others/table.ts';

const FIGURES: Figures = {
  joinBeside: [310, 290, 4_000],
  joinApart: [Infinity, Infinity, 50],
  editBeside: [1.26],
  editApart: [9, 11],
  writesOfOne: [80],
  writesOfAll: [0],
  thousand: [1_234],
};

/** Runs the command; its output, and its exit code. */
function run(...args: readonly string[]) {
  const command = ['--import', 'tsx', 'bench/run.ts', 'others', ...args];
  return spawnSync(process.execPath, command, { cwd: ROOT, encoding: 'utf8' });
}

describe('npm run bench -- others', () => {
  it('says what is wrong with its options', () => {
    const wrong: readonly (readonly [args: string, message: RegExp])[] = [
      ['--rounds 0', /--rounds must be an integer from 1 to 50, got '0'/],
      ['--rounds 1.5', /--rounds must be an integer from 1 to 50, got '1.5'/],
      [
        '--only yjs,gun',
        /--only must be a comma-separated list of tabring,yjs,trystero,libp2p, got 'gun'/,
      ],
      [
        '--tables --only yjs',
        /--only must be a comma-separated list of tabring,tinybase,rxdb,dexie, got 'yjs'/,
      ],
      ['--only yjs --write', /--write needs the whole table, not --only/],
      ['--tables --offline', /give only one of --tables, --offline and --features/],
      ['--features --only rxdb', /list of tabring,dexie,yjs, got 'rxdb'/],
      ['--offline --only yjs', /list of tabring,tinybase,rxdb,dexie, got 'yjs'/],
      ['--unknown', /unknown/i],
    ];
    for (const [args, message] of wrong) {
      assert.throws(() => readOptions(args.split(' ')), { constructor: UsageError, message }, args);
    }
    const { status, stderr } = run('--rounds', 'x');
    assert.equal(status, 2);
    assert.match(stderr, /^--rounds must be an integer.*\n\nnpm run bench -- others \[options\]/);
  });

  it('takes all libraries unless told otherwise, and those it is told in its own order', () => {
    assert.deepEqual(readOptions([]), {
      comparison: RECORDS,
      libraries: ['tabring', 'yjs', 'trystero', 'libp2p'],
      rounds: 3,
      isWritten: false,
    });
    assert.deepEqual(readOptions(['--only', 'yjs,tabring'])?.libraries, ['tabring', 'yjs']);
    assert.equal(readOptions(['--help']), null);
  });

  it('measures tables of rows when it is told to, with libraries that have them', () => {
    const options = readOptions(['--tables', '--write']);
    assert.equal(options?.comparison, TABLES);
    assert.deepEqual(options.libraries, ['tabring', 'tinybase', 'rxdb', 'dexie']);
  });

  it('has an answer of each library to each question', () => {
    for (const { libraries, questions } of [RECORDS, TABLES, OFFLINE, FEATURES]) {
      for (const { title, promises } of Object.values(libraries)) {
        assert.equal(promises.filter(answer => answer !== '').length, questions.length, title);
        assert.doesNotMatch(title, /unknown/);
      }
    }
  });

  it('tells medians and how far they spread', () => {
    assert.equal(cell('joinBeside', [310, 290, 4_000]), '310 ms (290–4,000)');
    assert.equal(cell('editBeside', [1.26]), '1.3 ms');
    assert.equal(cell('writesOfOne', [80, 90, 70]), '80/s (70–90)');
    assert.equal(cell('joinApart', [5, 6, Infinity]), '6.0 ms (5.0–more than 60,000)');
  });

  it('tells what took too long, and what was not measured', () => {
    assert.equal(cell('joinApart', [Infinity, Infinity, 50]), '– (takes more than 60 s)');
    assert.equal(cell('writesOfAll', [0]), '– (takes more than 60 s)');
    assert.equal(cell('thousand', []), '–');
  });

  it('tells no time that is shorter than a page can measure', () => {
    assert.equal(cell('read', [0, 0, 0]), 'less than 0.1 ms');
    assert.equal(cell('read', [0, 0.1, 0.3]), '0.1 ms (0.0–0.3)');
    assert.equal(cell('writesOfOne', [0.01]), '0.0/s');
  });

  it('puts what each library promises above its figures', () => {
    const table = othersTable(
      RECORDS,
      new Map([
        ['tabring', [FIGURES, FIGURES]],
        ['libp2p', []],
      ]),
    );
    const rows = table.split('\n').map(line => line.split('|').map(text => text.trim()));
    const rowOf = (start: string) => rows.findIndex(([, name]) => name?.startsWith(start));
    assert.match(rows[0]?.join('|') ?? '', /^\|measure\|tabring\|libp2p [\d.]+, kad-dht [\d.]+\|$/);
    assert.ok(rowOf('a write is done when') < rowOf('joining'));
    const [, , ours, theirs] = rows[rowOf('1,000 records')] ?? [];
    assert.deepEqual([ours, theirs], ['1,234 ms (1,234–1,234)', '–']);
  });

  it('has a dash for what a library cannot do', () => {
    const figures = { fillHere: [9], fillThere: [20], add: [], read: [], page: [], change: [] };
    const table = othersTable(TABLES, new Map([['tinybase', [{ ...figures, search: [] }]]]));
    assert.match(table, /\n\| 10,000 rows [^|]+\| 9\.0 ms +\|/);
    assert.match(table, /\n\| a search by a word +\| – +\|$/);
  });
});
