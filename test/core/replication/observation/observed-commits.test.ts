import { expect } from 'chai';
import { Observations } from '../../../../src/api/data/observation.ts';
import {
  ObservedCommits,
  type KeyChange,
} from '../../../../src/core/replication/observation/observed-commits.ts';
import { encode } from '../../../../src/core/kernel/codec.ts';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type { PeerOp } from '../../../../src/core/peer/contract.ts';
import {
  commitOf,
  type Version,
  type VersionCommit,
} from '../../../../src/core/replication/content/version.ts';

const WRITER = 'writer' as PeerId;

/** The version of a key that a commit of so many items wrote; or one that was written alone. */
function version(counter: number, commit?: VersionCommit): Version {
  return { counter, writer: WRITER, incarnation: 1, ...(commit && { commit }) };
}

/** Observes keys, with reads and time by hand. */
function observe(...keys: string[]) {
  const told: string[] = [];
  const reads: { key: string; answer: (version: Version | null | undefined) => void }[] = [];
  const pauses: { delayMs: number; callback: () => void }[] = [];
  const commits = new ObservedCommits(keys, {
    read: (key, answer) => void reads.push({ key, answer }),
    after: (delayMs, callback) => void pauses.push({ delayMs, callback }),
    tell: changes =>
      told.push(
        changes
          .map(({ key, version: { counter }, isGap }) => `${key}${counter}${isGap ? '!' : ''}`)
          .join(' '),
      ),
  });
  const change = (key: string, of: Version, isGap = false): void => {
    const full: KeyChange = { key, value: of.counter, version: of, isGap };
    commits.onChange(full);
  };
  const pass = (delayMs: number): void => {
    const due = pauses.filter(pause => pause.delayMs <= delayMs);
    for (const pause of due) pauses.splice(pauses.indexOf(pause), 1);
    for (const { callback } of due) callback();
  };
  return { commits, told, reads, change, pass };
}

/** Counts the steps of all iterators over maps and sets: a cost that is the same on every machine. */
function countIterationSteps(work: () => void): number {
  let count = 0;
  const restores = [new Map(), new Set()].map(each => {
    const prototype = Object.getPrototypeOf(each.values()) as { next: (this: unknown) => unknown };
    const { next } = prototype;
    prototype.next = function () {
      count += 1;
      return next.call(this);
    };
    return () => void (prototype.next = next);
  });
  try {
    work();
  } finally {
    for (const restore of restores) restore();
  }
  return count;
}

describe('ObservedCommits', () => {
  const both = { counter: 7, itemCount: 2 };

  it('reports the changes of one commit together, when the last one has arrived', () => {
    const { told, change } = observe('a', 'b');
    change('a', version(1));
    change('a', version(2, both));
    change('a', version(3));
    expect(told).to.deep.equal(['a1']);
    change('b', version(1));
    expect(told).to.deep.equal(['a1', 'b1']);
    change('b', version(2, both));
    expect(told).to.deep.equal(['a1', 'b1', 'a2 b2', 'a3']);
  });

  it('reports commits in an order that agrees with the versions of every key', () => {
    const { told, change } = observe('a', 'b', 'c');
    const [first, second] = [1, 2].map(counter => ({ counter, itemCount: 2 }));
    change('b', version(1, first));
    change('b', version(2, second));
    change('c', version(1, second));
    expect(told).to.deep.equal([]);
    change('a', version(1, first));
    expect(told).to.deep.equal(['a1 b1', 'b2 c1']);
  });

  it('reads the keys that a commit may have written, and waits only for those that are ahead', () => {
    const { told, change, reads, pass } = observe('a', 'b', 'c');
    change('a', version(1, { counter: 7, itemCount: 3 }));
    expect(reads, 'the rest may be on its way').to.deep.equal([]);
    pass(100);
    expect(reads.map(({ key }) => key)).to.deep.equal(['b', 'c']);
    reads[0]!.answer(null);
    expect(told).to.deep.equal([]);
    // It has come further than was told here: the commit may be what is under way.
    reads[1]!.answer(version(5));
    expect(told).to.deep.equal([]);
    change('c', version(4, { counter: 7, itemCount: 3 }));
    expect(told).to.deep.equal(['a1 c4']);
    change('c', version(5));
    expect(told).to.deep.equal(['a1 c4', 'c5']);
  });

  it('waits only for keys that the commit lists, and not for one that was overwritten', () => {
    const { told, change } = observe('a', 'b', 'c');
    const items = ['a', 'b', 'elsewhere'].map(key => ({ key, counter: 5 }));
    const commit = commitOf(7, items)!;
    change('a', version(5, commit));
    change('b', version(4));
    expect(told).to.deep.equal(['b4']);
    change('b', version(5, commit));
    expect(told).to.deep.equal(['b4', 'a5 b5']);
    // Who comes late is not told what has been overwritten.
    change('b', version(7));
    change(
      'c',
      version(
        6,
        commitOf(8, [
          { key: 'b', counter: 6 },
          { key: 'c', counter: 6 },
        ])!,
      ),
    );
    expect(told).to.deep.equal(['b4', 'a5 b5', 'b7', 'c6']);
  });

  it('retries a read that has failed', () => {
    const { told, change, reads, pass } = observe('a', 'b');
    change('a', version(1, both));
    pass(100);
    reads[0]!.answer(undefined);
    expect(told).to.deep.equal([]);
    pass(500);
    reads[1]!.answer(null);
    expect(told).to.deep.equal(['a1']);
  });

  it('reports the parts of a commit separately, as gaps, when one of them times out', () => {
    const { told, change, pass } = observe('a', 'b');
    change('a', version(1, both));
    change('a', version(2));
    pass(10_000);
    expect(told).to.deep.equal(['a1!', 'a2']);
    change('b', version(1, both));
    expect(told).to.deep.equal(['a1!', 'a2', 'b1!']);
  });

  it('stops waiting for a commit when too many changes are queued', () => {
    const { told, change } = observe('a', 'b');
    change('a', version(1, both));
    for (let counter = 2; counter <= 300; counter++) change('a', version(counter));
    expect(told).to.have.length(300);
  });

  it('needs a bounded number of steps for each change, even with 1,000 keys', () => {
    const keys = Array.from({ length: 1_000 }, (_, i) => `key${i}.`);
    const { told, change } = observe(...keys);
    const stepCount = countIterationSteps(() =>
      keys.forEach((key, i) => {
        change(key, version(1, { counter: 1 + Math.floor(i / 250), itemCount: 250 }));
      }),
    );
    // To look at all keys with each change takes 1,000 steps for each.
    expect(stepCount / keys.length).to.be.within(1, 20);
    expect(told.map(text => text.split(' ').length)).to.deep.equal([250, 250, 250, 250]);
  });

  it('reads a key once for all commits that may include it', () => {
    const { change, reads, pass } = observe('a', 'b', 'c', 'd');
    for (const [i, key] of ['a', 'b', 'c'].entries()) {
      change(key, version(1, { counter: 7 + i, itemCount: 20 }));
    }
    pass(100);
    expect(reads.map(({ key }) => key)).to.deep.equal(['b', 'c', 'd', 'a']);
  });

  it('reports nothing after it has ended', () => {
    const { told, change, commits } = observe('a', 'b');
    change('a', version(1, both));
    commits.end();
    change('b', version(1, both));
    expect(told).to.deep.equal([]);
  });
});

describe('Observations', () => {
  it('resume without the last version after a change to another network', async () => {
    const asked: PeerOp[] = [];
    const observations = new Observations({
      reportError: error => expect.fail(String(error)),
      call: async op => {
        asked.push(op);
        return { type: 'observing', isAccepted: true };
      },
      after: () => undefined,
      onMalformed: () => undefined,
    });
    observations.observe('a', () => undefined, {});
    await Promise.resolve();
    const event = { type: 'observe.changed', observation: 1, key: 'a' } as const;
    observations.onEvent({ ...event, version: version(21), value: encode(1), isGap: false });
    observations.onOtherNetwork();
    observations.onReady();
    expect(asked.map(op => op.type === 'observe' && op.after)).to.deep.equal([
      null,
      { version: null, hasValue: true },
    ]);
  });

  it('report nothing after the peer has left, not even a partial commit', () => {
    const pauses: (() => void)[] = [];
    const told: unknown[] = [];
    const observations = new Observations({
      reportError: error => expect.fail(String(error)),
      call: () => new Promise(() => undefined),
      after: (_delayMs, callback) => void pauses.push(callback),
      onMalformed: () => undefined,
    });
    observations.observeAll(['a', 'b'], changes => told.push(changes), {});
    const part = version(1, { counter: 7, itemCount: 2 });
    const event = { type: 'observe.changed', observation: 1, key: 'a', value: null } as const;
    observations.onEvent({ ...event, version: part, isGap: false });
    expect(pauses).not.to.have.length(0);
    observations.onLeft();
    for (const callback of pauses) callback();
    expect(told).to.deep.equal([]);
  });
});
