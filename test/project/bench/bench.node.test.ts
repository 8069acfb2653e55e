import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { long, seedsTo } from '../../support/scale.ts';
import type { Id } from '../../../src/core/kernel/identifier.ts';
import { ROOT } from '../../support/runner/files.ts';
import { read } from '../documentation/pages.ts';
import { ChordWorld } from '../../../bench/chord-world.ts';
import { ClaimMeter } from '../../../bench/claims.ts';
import { UsageError } from '../../../scripts/arguments.ts';
import { readOptions } from '../../../bench/options.ts';
import { measureMerge } from '../../../bench/merge-time.ts';
import type { Figures } from '../../../bench/rows.ts';
import { measurePaths } from '../../../bench/commit-paths.ts';
import { measureCost } from '../../../bench/commits.ts';
import { withFigures, withTables } from '../../../bench/results.ts';
import { table } from '../../../bench/table.ts';
import { makeSchedule } from '../../../bench/schedule.ts';
import { runTwoPhase } from '../../../bench/two-phase.ts';
import {
  balanceTables,
  claimsTable,
  commitTables,
  movesTable,
  overlayTables,
} from '../../../bench/tables.ts';
import { compareClaims } from '../../../bench/two-claimants.ts';

/** Runs the command; its output, and its exit code. */
function bench(...args: readonly string[]) {
  const command = ['--import', './test/support/runner/strip-types.mjs', 'bench/run.ts', ...args];
  return spawnSync(process.execPath, command, { cwd: ROOT, encoding: 'utf8' });
}

const id = (value: number): Id => value as Id;

describe('npm run bench', () => {
  long(it)('measures a ring of 16, and prints the row', () => {
    const { status, stdout, stderr } = bench('overlay', '--nodes', '16', '--json');
    assert.equal(status, 0, stderr);
    const { overlay, claims } = JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '') as Figures;
    assert.deepEqual(claims, []);
    const [row, ...others] = overlay;
    assert.ok(row);
    assert.deepEqual([row.nodes, row.arity, row.seed, others.length], [16, 4, 1, 0]);
    for (const [name, figure] of Object.entries(row.figures)) {
      assert.ok(Number.isFinite(figure) && figure > 0, `${name}: ${figure}`);
    }
    assert.ok(row.joinMessages > 0);
    const { figures, gossip, linear } = row;
    assert.ok(figures.hopsMean < 4 && figures.hopsP99 >= figures.hopsMean);
    assert.deepEqual([figures.broadcastMessages, figures.broadcastReached], [1, 1]);
    assert.ok(figures.broadcastDepth <= 15);
    assert.ok(figures.healMsMax >= figures.healMsMean);
    assert.ok(figures.links >= figures.fingers);
    assert.ok(gossip.delays > 0 && linear !== null);
    assert.ok(linear.perfectDelays >= linear.delays && linear.delays > gossip.delays);
    assert.equal(stdout.match(/^\| 16 /gm)?.length, 3, 'a row in each of the three tables');
  });

  long(it)(
    'measures merges that take hardly longer in a larger ring by gossip, and else do',
    () => {
      // Gossip is random: the growth of a single seed lies between 1 and 3.
      const delaysOf = (nodes: number, fanOut: number): number =>
        [1, 2, 3, 4, 5, 6, 7, 8]
          .map(seed => measureMerge({ nodes, seed, fanOut, onProgress: () => undefined }).delays)
          .reduce((sum, delays) => sum + delays);
      const growth = (fanOut: number): number => delaysOf(128, fanOut) / delaysOf(32, fanOut);
      const [gossip, linear] = [growth(2), growth(0)];
      assert.ok(linear > 3, `four times the peers, ${linear} times the time`);
      assert.ok(gossip < 2, `four times the peers, ${gossip} times the time by gossip`);
    },
  );

  it('says what is wrong with its options', () => {
    const wrong: readonly (readonly [args: string, message: RegExp])[] = [
      ['--nodes 16,7', /--nodes must be an integer from 8 to 20000, got '7'/],
      ['--nodes 16,', /--nodes must be an integer from 8 to 20000, got ''/],
      ['--arity 1', /--arity must be an integer from 2 to 16, got '1'/],
      ['--move-nodes 2', /--move-nodes must be an integer from 4 to 256, got '2'/],
      ['--commit-nodes 65', /--commit-nodes must be an integer from 8 to 64, got '65'/],
      ['--balance-nodes 1', /--balance-nodes must be an integer from 2 to 2000, got '1'/],
      ['turnover --browsers 5', /--browsers must be an integer from 6 to 1000, got '5'/],
      ['turnover --slots 3', /--slots must be a power of two, got '3'/],
      ['--tabs 3', /--tabs must be an integer from 4 to 16, got '3'/],
      ['overlay --only claims', /give either a name or --only, got 'overlay' and --only/],
      ['overlay claims', /only options may follow overlay, got 'claims'/],
      ['--unknown', /unknown/i],
    ];
    for (const [args, message] of wrong) {
      assert.throws(() => readOptions(args.split(' ')), { constructor: UsageError, message }, args);
    }
    const { status, stderr } = bench('--only', 'ring');
    assert.equal(status, 2);
    assert.match(
      stderr,
      /--only must be a comma-separated list of tabs,collections,objects,queues,pipes,streams,files,playback,management,offline,store,bulk,nine-tabs,overlay,claims,balance,moves,commits, got 'ring'/,
    );
    assert.match(stderr, /npm run bench -- \[NAME\] \[options\]/);
    const help = bench('--help');
    assert.equal(help.status, 0);
    assert.match(help.stdout, /--linear-max N/);
  });

  it('writes a table without its targets, and its figures into the summary', () => {
    const pageOf = (figure: string, tables: string): string => {
      const rows = [
        ['put', figure, '[Tabs](#tabs)'],
        ['put', '7 ms', '[Others](#others)'],
      ];
      const summary = table(['What', 'Result', 'Details'], rows);
      return `${summary}\n\n## Tabs\n\n<!-- tabs -->\n\n${tables}\n\n<!-- /tabs -->\n`;
    };
    const measured = table(['', 'result', 'target'], [['put', '1,200 ms (most: 2 s)', '1 s']]);
    const page = withTables(pageOf('9 ms', 'old'), 'tabs', measured);
    assert.equal(
      withFigures(page, { page, name: 'tabs' }),
      pageOf('1,200 ms', table(['', 'result'], [['put', '1,200 ms (most: 2 s)']])),
    );
  });

  it('has written the tables of bench/simulated.md', () => {
    const figures = JSON.parse(read('bench/figures.json')) as Figures;
    const text = read('bench/simulated.md');
    const between = (name: string) =>
      text.split(`<!-- ${name} -->`)[1]?.split(`<!-- /${name} -->`)[0]?.trim();
    assert.equal(between('overlay'), overlayTables(figures.overlay));
    assert.equal(between('claims'), claimsTable(figures.claims));
    assert.equal(between('balance'), balanceTables(figures.balance));
    assert.equal(between('moves'), movesTable(figures.moves, figures.itemHeapKiB));
    assert.equal(between('commits'), commitTables(figures.commits));
  });
});

describe('what commits cost', () => {
  // Goal: the figures that bench/simulated.md claims for the protocol itself, which no machine changes.
  it('is two delays for any number of keys of one group, in as many messages', () => {
    const [one, five] = [1, 5].map(items => measureCost({ nodes: 8, seed: 1 }, items, true));
    assert.deepEqual([one?.delays, five?.delays], [2, 2]);
    assert.ok(one && five && one.messages < 17 && five.messages < 17);
  });

  long(it)('is 16 messages and one strict write, which the clients of one tab share', () => {
    const paths = measurePaths({ nodes: 8, seed: 1 });
    for (const [i, clients] of [1, 8, 64].entries()) {
      const { messages, strictWrites } = paths[i]!;
      assert.deepEqual([Math.round(messages * clients), strictWrites * clients], [16, 1]);
      assert.ok(messages <= paths[0]!.messages, `${messages} messages`);
    }
  });

  it('is less with two-phase commit, which leaves locks behind when its coordinator is gone', () => {
    const calm = runTwoPhase([[1, 2, 3, 4]]);
    assert.deepEqual(calm, { delays: 2, endDelays: 4, messages: 16, blockedLocks: 0 });
    assert.equal(runTwoPhase([[0, 2, 3, 4]]).messages, 12);
    assert.equal(runTwoPhase([[1, 2, 3, 4]], true).blockedLocks, 4);
  });
});

describe('instants with two claimants', () => {
  // Goal: the theorem, and that the baseline shows what it does not hold for. Method: a flash crowd
  // on the same schedule in both worlds; both must end as perfect rings, or the count says nothing.
  for (const seed of seedsTo(2)) {
    it(`joins give the relaxed ring none, and Chord some (seed ${seed})`, () => {
      const report = compareClaims({ nodes: 32, seed, scenario: 'founding' });
      assert.equal(report.joins, 31);
      assert.deepEqual([report.misplacedRelaxedRing, report.misplacedChord], [0, 0]);
      const { relaxedRing, chordAnswers } = report;
      assert.deepEqual([relaxedRing.conflicts, relaxedRing.conflictMs], [0, 0]);
      assert.ok(relaxedRing.changes >= 31);
      assert.ok(chordAnswers.conflicts > 0 && chordAnswers.conflictMs > 0);
    });
  }

  it('false suspicions give both some, and both heal', () => {
    const report = compareClaims({ nodes: 16, seed: 1, scenario: 'suspicions' });
    assert.ok(report.suspicions > 0 && report.crashes > 0);
    assert.ok(report.relaxedRing.conflicts + report.chordRanges.conflicts > 0);
    assert.deepEqual([report.misplacedRelaxedRing, report.misplacedChord], [0, 0]);
  });

  it('is counted by pairs, by changes and by time', () => {
    const meter = new ClaimMeter();
    const quarter = (105 * 2 ** 45) / 4;
    const claim = (owner: number, from: number, to: number) => ({
      owner,
      from: id(from * quarter),
      to: id(to * quarter),
    });
    meter.set(1, claim(1, 0, 2), 0);
    meter.set(2, claim(2, 2, 3), 100); // Disjoint.
    assert.equal(meter.figures(100).conflicts, 0);
    meter.set(2, claim(2, 1, 3), 200);
    meter.set(3, claim(3, 3, 0.5), 300); // Around the end of the circle, into the first.
    meter.set(4, claim(2, 1, 2), 400); // Contradicts the first only: the second says the same.
    meter.set(1, null, 500);
    const { conflicts, changes, changesInConflict, conflictMs, unclaimedShare } =
      meter.figures(1_000);
    assert.deepEqual([conflicts, changes, changesInConflict, conflictMs], [3, 6, 3, 300]);
    // Half for 100 ms, a quarter for 200; nothing for 200; then an eighth for 500.
    assert.equal(Math.round(unclaimedShare * 1_000), 163);
  });
});

describe('the baseline', () => {
  it('becomes a perfect ring again after crashes', () => {
    const schedule = makeSchedule({
      seed: 3,
      nodes: 24,
      growIntervalMs: 500,
      calmMs: 30_000,
      stormMs: 60_000,
      crowd: 0,
      crowdMs: 0,
      sessionMs: 60_000,
      suspectMs: null,
    });
    const crashes = schedule.happenings.filter(({ kind }) => kind === 'crash').length;
    assert.ok(crashes > 10);
    const world = new ChordWorld(3, {});
    world.play(schedule.happenings);
    world.runTo(schedule.grownMs);
    assert.equal(world.misplacedCount, 0);
    world.runTo(schedule.endMs + 60_000);
    assert.equal(world.misplacedCount, 0);
  });

  it('repeats itself', () => {
    const run = () => compareClaims({ nodes: 16, seed: 5, scenario: 'crashes' });
    assert.deepEqual(run(), run());
  });
});
