import { expect } from 'chai';
import * as fc from 'fast-check';
import { sizeOf } from '../../../src/services/collections/sql/index.ts';
import {
  BYTES_MAX,
  fitGroups,
  mergeGroups,
  NO_GROUPS,
  type Groups,
} from '../../../src/services/management/aggregation/groups.ts';
import { planQuery } from '../../../src/services/management/aggregation/query-plan.ts';
import { ManagementError, type Attribute } from '../../../src/services/management/index.ts';
import { refusal } from './knob.ts';

type Tab = Record<string, Attribute>;

const TABS: Tab[] = [
  { zone: 'eu/office/1', n: 1, name: 'ann' },
  { zone: 'eu/office/2', n: 4, name: 'Bob' },
  { zone: 'eu/home', n: 2.5 },
  { zone: 'us', n: 'many', name: 'cy' },
  { n: 10 },
];

function answersOf(sql: string, tabs: readonly Tab[]): Groups[] {
  const plan = planQuery(sql);
  return tabs.map((tab, at) => plan.groupsOf(new Map(Object.entries({ ...tab, id: `t${at}` }))));
}

function run(sql: string, tabs: readonly Tab[] = TABS): unknown[][] {
  return planQuery(sql).rowsOf(answersOf(sql, tabs).reduce(mergeGroups, NO_GROUPS));
}

/** Merges the answers along a tree whose shape the picks decide, as `ask` does. */
function mergeAlong(answers: readonly Groups[], picks: readonly number[]): Groups {
  const open = [NO_GROUPS, ...answers];
  for (let at = 0; open.length > 1; at += 2) {
    const take = (pick: number): Groups =>
      open.splice(picks[pick % picks.length]! % open.length, 1)[0]!;
    open.push(fitGroups([mergeGroups(take(at), take(at + 1))])[0]!);
  }
  return open[0]!;
}

const picks = fc.array(fc.nat(), { minLength: 1, maxLength: 30 });

describe('a query over tabs', () => {
  // prettier-ignore
  const cases: [string, unknown[][]][] = [
    ['SELECT count(*), count(name), sum(n), avg(n), min(n), max(n) FROM tabs', [[5, 3, 17.5, 4.375, 1, 'many']]],
    ['SELECT zone(1) AS site, count(*) FROM tabs GROUP BY site', [[null, 1], ['eu', 3], ['us', 1]]],
    ['SELECT zone(2) AS zone, sum(N) s FROM Tabs GROUP BY zone HAVING s > 2 ORDER BY s DESC', [[null, 10], ['eu/office', 5], ['eu/home', 2.5]]],
    ['SELECT upper(zone(1)), max(n) - min(n) FROM tabs WHERE zone LIKE \'eu/%\' GROUP BY 1', [['EU', 3]]],
    ['SELECT count(*), sum(n), quantile(0.5, n), top(1, n) FROM tabs WHERE n IN (99)', [[0, null, null, []]]],
    ['SELECT top(2, n + 0) FROM tabs', [[[{ id: 't4', value: 10 }, { id: 't1', value: 4 }]]]],
    ['SELECT quantile(0, n), quantile(0.5, n), quantile(1, n) FROM tabs', [[1, 2.5, 10]]],
    ['SELECT id, n / 2 FROM tabs WHERE name IS NOT NULL ORDER BY name DESC LIMIT 2 OFFSET 1', [['t0', 0.5], ['t1', 2]]],
    ['SELECT DISTINCT zone(1) FROM tabs ORDER BY 1 NULLS LAST', [['eu'], ['us'], [null]]],
    ['SELECT sum(n > 2), count(missing) FROM tabs', [[4, 0]]],
    ['SELECT zone(1) FROM tabs GROUP BY zone(1) ORDER BY count(*) DESC LIMIT 1', [['eu']]],
  ];
  for (const [sql, rows] of cases) it(sql, () => expect(run(sql)).to.deep.equal(rows));

  it('is refused with a reason and a position', async () => {
    const refused: [sql: string, at: string, reason: string][] = [
      ['SELECT n FROM peers', 'peers', 'expected the table tabs'],
      ['SELECT * FROM tabs', '*', 'name the columns'],
      ['SELECT name, count(*) FROM tabs', 'name', 'may differ within a group'],
      ['SELECT n FROM tabs WHERE sum(n) > 1', 'sum', 'not allowed in WHERE'],
      ['SELECT max(top(1, n)) FROM tabs', 'top', 'not allowed in an aggregate'],
      ['SELECT count(DISTINCT n) FROM tabs', 'count', 'use GROUP BY'],
      ['SELECT quantile(n, 0.9) FROM tabs', 'quantile', 'a number from 0 to 1'],
      ['SELECT top(33, n) FROM tabs', 'top', 'an integer from 1 to 32'],
      ['SELECT zone(0) FROM tabs', 'zone', 'an integer from 1 to 16'],
      ['SELECT n FROM tabs ORDER BY 2', '2', 'a position from 1 to 1'],
      ['SELECT n FROM tabs ORDER BY max(n)', 'max', 'needs GROUP BY'],
      ['SELECT n, n FROM tabs', 'n FROM', 'two columns'],
      ['SELECT n FROM tabs JOIN tabs ON 1', 'tabs ON', 'JOIN is not supported'],
    ];
    for (const [sql, at, reason] of refused) {
      const error = await refusal(() => planQuery(sql));
      expect(error, sql).to.include({ code: 'syntax', position: sql.indexOf(at) });
      expect(error.message).to.contain(reason);
    }
    expect((await refusal(() => planQuery(' '.repeat(2_001)))).message).to.contain('at most 2000');
  });

  it('is refused as syntax, or gives finite values, whatever it says', async () => {
    const { expression } = fc.letrec<{ expression: string }>(tie => ({
      expression: fc.oneof(
        { maxDepth: 3 },
        fc.constantFrom('n', 'name', 'x', 'zone(1)', 'count(*)', '1', '1e308', "'a'", 'null', '('),
        fc
          .tuple(
            fc.constantFrom('sum(', 'min(', 'top(2,', 'quantile(.5,', 'abs(', 'length(', '-('),
            tie('expression'),
          )
          .map(([call, of]) => `${call}${of})`),
        fc
          .tuple(
            tie('expression'),
            fc.constantFrom('+', '*', '/', '%', '||', '<', 'AND', 'LIKE'),
            tie('expression'),
          )
          .map(parts => parts.join(' ')),
      ),
    }));
    const clause = (word: string) =>
      fc.oneof(
        fc.constant(''),
        expression.map(of => `${word} ${of}`),
        fc.constant(''),
      );
    const query = fc.tuple(
      expression,
      clause('WHERE'),
      clause('GROUP BY'),
      clause('HAVING'),
      clause('ORDER BY'),
    );
    let runCount = 0;
    const property = fc.property(query, ([output, ...clauses]) => {
      try {
        const values = run(`SELECT ${output} AS x FROM tabs ${clauses.join(' ')}`).flat();
        expect(
          values.filter(value => typeof value === 'number' && !Number.isFinite(value)),
        ).to.deep.equal([]);
        runCount++;
      } catch (error) {
        if (!(error instanceof ManagementError && error.code === 'syntax')) throw error;
      }
    });
    await fc.assert(property, { seed: 1, numRuns: 300 });
    expect(runCount).to.be.above(15);
  });
});

describe('merged answers', () => {
  it('do not depend on the tree, and agree with a direct computation', async () => {
    const sql = `SELECT g, count(*), sum(n), min(n), max(n), quantile(0.9, n), top(3, n) FROM tabs GROUP BY g`;
    const tab = fc.record({ g: fc.nat(2), n: fc.integer({ min: -5_000, max: 5_000 }) });
    const property = fc.property(
      fc.array(tab, { maxLength: 40, size: 'max' }),
      picks,
      (tabs, order) => {
        const rows = planQuery(sql).rowsOf(mergeAlong(answersOf(sql, tabs), order));
        expect(rows).to.deep.equal(run(sql, tabs));
        expect(rows).to.have.length(new Set(tabs.map(({ g }) => g)).size);
        for (const [group, count, sum, min, max, quantile, top] of rows) {
          const all = tabs.flatMap(({ g, n }) => (g === group ? [n] : [])).sort((a, b) => a - b);
          expect([count, sum, min, max]).to.deep.equal([
            all.length,
            all.reduce((a, b) => a + b),
            all[0],
            all.at(-1),
          ]);
          const exact = all[Math.ceil((9 * all.length) / 10) - 1]!;
          expect(quantile).to.be.closeTo(exact, Math.abs(exact) * 0.05);
          expect((top as { value: number }[]).map(({ value }) => value)).to.deep.equal(
            all.slice(-3).reverse(),
          );
        }
      },
    );
    await fc.assert(property, { seed: 1, numRuns: 30 });
  });

  for (const [limit, length, groupCount] of [
    ['256 groups', 4, 270],
    ['48 KiB', 4_000, 30],
  ] as const) {
    it(`are marked beyond ${limit}, and the groups that remain are exact`, async () => {
      const sql = 'SELECT g, count(*) FROM tabs GROUP BY g';
      // Groups of different sizes let a later merge have room for a group that an earlier one has dropped.
      const nameOf = (at: number): string =>
        String(1_000 + at).padEnd(at % 3 === 0 ? 4 : length, 'x');
      const tabs = Array.from({ length: 2 * groupCount }, (_, at) => ({
        g: nameOf(at % groupCount),
      }));
      const property = fc.property(picks, order => {
        const merged = mergeAlong(answersOf(sql, tabs), order);
        const rows = planQuery(sql).rowsOf(merged);
        expect(merged.cut).to.be.a('string');
        expect(sizeOf(merged.groups)).to.be.below(BYTES_MAX + 10);
        expect(rows.length).to.be.within(10, 256);
        expect(rows).to.deep.equal(rows.map((_, at) => [nameOf(at), 2]));
      });
      await fc.assert(property, { seed: 1, numRuns: length > 4 ? 20 : 2 });
    });
  }
});
