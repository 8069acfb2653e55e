import { expect } from 'chai';
import { partitionKey, toElement } from '../../../src/core/replication/content/sort-key.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { isLong, long, seedsTo } from '../../support/scale.ts';
import { anyone, bytes, grow } from './helpers.ts';

const ROOM = partitionKey('room');
const NAMES = ['a', 'b', 'c', 'd', 'e', 'f'];

/** What an observer of the rows from `b` to `e` has been told, and what was wrong with it. */
type Watcher = {
  readonly host: SimulatedPeer;
  readonly rows: Map<string, string | null>;
  readonly faults: string[];
  callCount: number;
  gapCount: number;
};

function keyOf(sortKey: string): string {
  return ROOM + toElement(sortKey);
}

function observe(sim: Simulation, host: SimulatedPeer): Watcher {
  const rows = new Map<string, string | null>();
  const versions = new Map<string, number>();
  const watcher: Watcher = { host, rows, faults: [], callCount: 0, gapCount: 0 };
  sim.onEvent.push((at, event) => {
    if (at !== host || event.type !== 'observe.rows') return;
    watcher.callCount += 1;
    for (const { key, version, value, isGap } of event.items) {
      const before = versions.get(key) ?? 0;
      const isLate = version.counter <= before;
      if (isLate) watcher.faults.push(`${key} ${version.counter} after ${before}`);
      versions.set(key, version.counter);
      rows.set(key, value && new TextDecoder().decode(value));
      if (isGap) watcher.gapCount += 1;
    }
    const isWhole = event.items.every(({ isGap }) => !isGap);
    const shown = new Set([...rows.values()].map(text => text?.split(' ')[0]));
    // Every commit writes all rows alike, or none.
    if (isWhole && shown.size > 1) watcher.faults.push(`half of a commit: ${[...shown].join()}`);
  });
  const range = { from: 'b', to: 'e' };
  const op = { type: 'observeRange', observation: 1, partition: ROOM, range, after: null } as const;
  sim.call(host, op, ({ type }) => void expect(type).to.equal('observing'));
  return watcher;
}

/** Writes all rows in one commit. */
function write(sim: Simulation, host: SimulatedPeer, text: string, onEnd: () => void): void {
  const items = NAMES.map(name => ({ key: keyOf(name), base: null, value: bytes(text) }));
  const attemptOf = (attempt: number): void =>
    sim.call(host, { type: 'commit', items, attempt }, ({ type }) => {
      if (type !== 'conflict') return onEnd();
      sim.after(sim.random.between(0, 20 * attempt), () => attemptOf(attempt + 1));
    });
  attemptOf(0);
}

function current(sim: Simulation): Record<string, string> {
  const query = { partition: ROOM, range: { from: 'b', to: 'e' }, isReverse: false, countMax: 100 };
  const found = sim.await(anyone(sim), { type: 'getRange', ...query });
  if (found.type !== 'rows') throw new Error(found.type);
  return Object.fromEntries(
    found.rows.map(({ key, value }) => [key, new TextDecoder().decode(value)]),
  );
}

function shownBy({ rows }: Watcher): Record<string, string> {
  return Object.fromEntries([...rows].filter((row): row is [string, string] => row[1] !== null));
}

describe('observed ranges (simulated)', function () {
  this.timeout(120_000);

  it('report the existing rows first, and then each commit as a whole, without gaps', () => {
    const sim = grow(8, { seed: 1 });
    write(sim, sim.members[0]!, '0', () => undefined);
    sim.run(1_000);
    const watchers = sim.members.map(host => observe(sim, host));
    sim.run(2_000);
    for (const { callCount } of watchers) expect(callCount).to.equal(1);
    for (let i = 1; i <= 20; i++) {
      write(sim, anyone(sim), String(i), () => undefined);
      sim.run(200);
    }
    sim.run(2_000);
    const now = current(sim);
    for (const watcher of watchers) {
      expect(shownBy(watcher)).to.deep.equal(now);
      expect(watcher.faults).to.deep.equal([]);
      expect([watcher.callCount, watcher.gapCount]).to.deep.equal([21, 0]);
    }
  });

  for (const seed of seedsTo(3)) {
    // `observe-commit.test.ts` marks partial commits as torn, and `observe-range.test.ts` reports them as gaps.
    long(it)(`report no partial commit without a gap while peers crash (seed ${seed})`, () => {
      const sim = grow(10, { seed, hasCodec: isLong });
      const watchers = sim.members.slice(0, 5).map(host => observe(sim, host));
      let count = 0;
      const writeOn = (host: SimulatedPeer): void => {
        if (count >= 150 || !host.peer) return;
        write(sim, host, `${++count} ${host.id}`, () => writeOn(host));
      };
      for (const host of sim.members.slice(3, 8)) writeOn(host);
      for (const [i, victim] of sim.members.slice(6, 8).entries()) {
        sim.after(300 + 6_000 * i, () => sim.crash(victim));
      }
      sim.run(60_000);
      const now = current(sim);
      for (const watcher of watchers) {
        expect(watcher.faults, watcher.host.id).to.deep.equal([]);
        expect(shownBy(watcher), watcher.host.id).to.deep.equal(now);
        expect(watcher.callCount).to.be.above(20);
      }
    });
  }

  it('report deletions, and no changes outside the range', () => {
    const sim = grow(5, { seed: 5 });
    const watcher = observe(sim, anyone(sim));
    sim.run(1_000);
    expect(watcher.callCount, 'there is nothing').to.equal(1);
    for (const name of ['a', 'b', 'e']) {
      sim.await(anyone(sim), { type: 'put', key: keyOf(name), value: bytes('1') });
    }
    sim.await(anyone(sim), { type: 'put', key: keyOf('b'), value: null });
    sim.await(anyone(sim), { type: 'put', key: keyOf('b'), value: bytes('2') });
    sim.run(1_000);
    expect(shownBy(watcher)).to.deep.equal({ [keyOf('b')]: '2' });
    expect([watcher.callCount, watcher.gapCount]).to.deep.equal([4, 0]);
  });
});
