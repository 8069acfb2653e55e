import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Counts } from './meter.ts';

/*
 * Goal: an everyday operation costs the same at any size. Method: three simulated browsers and a gateway count the
 * costs of each operation among 2,000 rows, and again among 20,000.
 */

const SIZES = [2_000, 20_000] as const;
const GROWTH_MAX = 1.5;

/** Other tests have run the services in this process, so its counts of calls would be too low. See `CallCounter`. */
async function countInNewProcess(size: number): Promise<Map<string, Counts>> {
  const script = fileURLToPath(new URL('print-counts.ts', import.meta.url));
  const args = [...process.execArgv, script, String(size)];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  return new Map(JSON.parse(stdout));
}

const OPERATIONS = [
  ...['put', 'get', 'insert', 'get of a row'].map(what => `peer: ${what}`),
  ...['peer', 'offline peer', 'client', 'offline client'].flatMap(who => [
    `${who}: update`,
    `${who}: page of 20 rows`,
  ]),
  'offline client of a small group: update',
];

/** An edit of a copy sends one request to each owner, but that request has a digest for each of the copy's runs. */
const COMPARES_RUNS = new Set(['offline peer: update', 'offline client: update']);

describe('the counts of everyday operations (simulated)', () => {
  const all: Map<string, Counts>[] = [];

  before(async function () {
    this.timeout(600_000);
    for (const size of SIZES) all.push(await countInNewProcess(size));
  });

  for (const name of OPERATIONS) {
    it(`grow by at most half from 2,000 rows to 20,000 for "${name}"`, () => {
      const [few, many] = all.map(counts => counts.get(name)) as [Counts, Counts];
      const text = JSON.stringify({ few, many });
      assert.ok(few.messages + few.calls > 0, `the meter has counted nothing: ${text}`);
      const fixed = COMPARES_RUNS.has(name) ? [] : (['bytes', 'calls'] as const);
      for (const what of ['messages', 'writes', ...fixed] as const) {
        assert.ok(many[what] <= GROWTH_MAX * few[what], `${what} grow: ${text}`);
      }
    });
  }
});
