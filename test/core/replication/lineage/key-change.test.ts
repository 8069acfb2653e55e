import { expect } from 'chai';
import { decode, encode } from '../../../../src/core/kernel/codec.ts';
import { toldKey } from '../../../../src/core/replication/content/sort-key.ts';
import { cutOffId } from '../../../../src/core/replication/lineage/changes/cut-off.ts';
import { dueChanges } from '../../../../src/core/replication/lineage/changes/due-changes.ts';
import { mergeKey } from '../../../../src/core/replication/lineage/changes/key-change.ts';
import { noteResult } from '../../../../src/core/replication/lineage/changes/past.ts';
import {
  copyStep,
  cutOffStep,
  digestOfState,
  encodeTrail,
  FINAL,
  inherit,
  newStep,
  readTrail,
  withOwnStep,
  type Step,
  type Trail,
  type Written,
} from '../../../../src/core/replication/lineage/changes/steps.ts';
import type { FoundItem } from '../../../../src/core/replication/lineage/lineage-message.ts';

type Bytes = Uint8Array | null;

const found = (value: Bytes): FoundItem => ({ value, base: 0, isUnknown: false });

function deliver(steps: readonly Step[], value: Bytes, tag: 'sibling' | 'root') {
  const receiver = { tag, isContinuation: tag === 'sibling', onConflict: null };
  const merged = mergeKey({ key: 'k', steps }, [found(value), found(null)], receiver);
  if (!merged) throw new Error(`the ${tag} has found no change to apply`);
  return merged;
}

/** A continuation changes `before` to `after`, and merges into a sibling that has `after`. That one merges into the root. */
function viaSibling(before: Bytes, after: Bytes, inRoot: Bytes, written: Written | null = null) {
  const { trail } = deliver([newStep('author.0', FINAL, before, after)], after, 'sibling');
  const steps = withOwnStep(readTrail(trail, ['k']), 'sibling', written);
  const { value, listed } = deliver(steps, inRoot, 'root');
  return {
    value: value && decode(value)?.value,
    conflictCount: listed.filter(({ key }) => toldKey(key).includes('/list/')).length,
  };
}

describe('a change that reaches the root through a continuation which already had the new value', () => {
  const [old, later, latest] = [encode('old'), encode('later'), encode('latest')];

  it('deletes the key in the root, although that continuation never had the key', () => {
    expect(viaSibling(later, null, later)).to.deep.equal({ value: null, conflictCount: 0 });
  });

  it("is applied in the root, although it only restores the value of that continuation's older copy", () => {
    expect(viaSibling(later, old, later)).to.deep.equal({ value: 'old', conflictCount: 0 });
  });

  it('is listed if the root has changed the key again', () => {
    expect(viaSibling(later, null, latest)).to.deep.equal({ value: 'latest', conflictCount: 1 });
  });

  it('is listed once if both continuations have made it', () => {
    const written = { start: old, current: later, stamp: FINAL };
    const expected = { value: 'latest', conflictCount: 1 };
    expect(viaSibling(old, later, latest, written)).to.deep.equal(expected);
  });
});

/** Delivers these to the root, one after the other. Returns its value, and the number of conflicts. */
function outcomeOf(...deliveries: Step[][]): [unknown, number] {
  const receiver = { tag: 'root', isContinuation: false, onConflict: null };
  let [value, trail, count]: [Bytes, Bytes, number] = [null, null, 0];
  for (const steps of deliveries) {
    const merged = mergeKey({ key: 'k', steps }, [found(value), found(trail)], receiver)!;
    ({ value, trail } = merged);
    count += merged.listed.filter(({ key }) => toldKey(key).includes('/list/')).length;
  }
  return [value && decode(value)?.value, count];
}

describe('a cut-off write that a continuation has inherited from its parent', () => {
  const [first, second] = [encode('first'), encode('second')];
  const cut = (parent: string, hasTabEnded = true, value = first): Step =>
    cutOffStep(cutOffId(parent, 'name', hasTabEnded), null, value);
  const ofParent = (value: Bytes): Step => newStep('parent.0', FINAL, null, value);
  const deletion = newStep('child.0', FINAL, first, null);

  it('stays deleted after the continuation deletes it, whichever lineage merges first', () => {
    expect(outcomeOf([cut('parent'), deletion], [ofParent(first)])).to.deep.equal([null, 0]);
    expect(outcomeOf([ofParent(first)], [cut('parent'), deletion])).to.deep.equal([null, 0]);
  });

  it('counts once if the parent delivers the same new number', () => {
    const one = encode(1);
    expect(outcomeOf([cut('parent', true, one)], [ofParent(one)])).to.deep.equal([1, 0]);
  });

  it('conflicts with a deletion by the parent', () => {
    expect(outcomeOf([cut('parent')], [ofParent(null)])).to.deep.equal(['first', 1]);
    expect(outcomeOf([ofParent(null)], [cut('parent')])).to.deep.equal([null, 1]);
  });

  it('conflicts if the continuation has deleted it, and the parent has edited it', () => {
    expect(outcomeOf([cut('parent'), deletion], [ofParent(second)])).to.deep.equal([null, 1]);
  });

  it("is replaced by an ordinary parent's later value, if its tab had ended and the key is unchanged", () => {
    const later = copyStep({ author: 'parent', name: '7', isKin: true }, null, second);
    const edit = newStep('child.0', FINAL, first, encode('third'));
    expect(outcomeOf([cut('parent')], [later])).to.deep.equal(['second', 0]);
    expect(outcomeOf([cut('parent', false)], [later])).to.deep.equal(['first', 1]);
    expect(outcomeOf([cut('parent'), edit], [later])).to.deep.equal(['third', 1]);
  });

  it('is listed in the parent if its tab had ended, and is applied otherwise', () => {
    expect(outcomeOf([cut('root')])).to.deep.equal([null, 1]);
    expect(outcomeOf([cut('root', false)])).to.deep.equal(['first', 0]);
  });
});

describe('an insertion that also arrives through a former network', () => {
  const value = encode('first');
  const direct = newStep('author.0', FINAL, null, value);
  const copied = copyStep({ author: 'former', name: '5' }, null, value);
  const deletion = newStep('other.0', FINAL, value, null);

  it('is stored once', () => {
    expect(outcomeOf([direct], [copied])).to.deep.equal(['first', 0]);
    expect(outcomeOf([copied], [direct])).to.deep.equal(['first', 0]);
  });

  it('is listed if the key has been deleted in between', () => {
    expect(outcomeOf([direct], [deletion], [copied])).to.deep.equal([null, 1]);
    expect(outcomeOf([copied], [deletion], [direct])).to.deep.equal([null, 1]);
  });

  it('counts as new if the receiver has inherited only its trail, unless that trail shows a deletion', () => {
    const mayRepeat = (...steps: Step[]): boolean | undefined => {
      const trail = readTrail(null, []);
      for (const step of steps) noteResult(trail, 'former', step);
      inherit(trail, steps);
      const old = { ...copied, receipts: trail.receipts };
      return dueChanges([old], trail, 'root')[0]?.mayRepeat;
    };
    expect([mayRepeat(direct), mayRepeat(direct, deletion)]).to.deep.equal([false, true]);
  });

  it('does not prevent a later insertion of another value', () => {
    const other = newStep('author.0', FINAL, null, encode('second'));
    expect(outcomeOf([copied], [deletion], [other])).to.deep.equal(['second', 0]);
  });
});

describe("a former network's insertion of a number that the receiver has too", () => {
  const one = encode(1);
  const inserted = (name: string): Step => ({
    ...copyStep({ author: 'former', name, isKin: true }, null, one),
    receipts: new Map(),
  });

  /** Returns the receiver's value, and whether the insertion is listed. Its hook always decides for 2. */
  function meet(prepare: (trail: Trail) => void): [unknown, boolean] {
    const trail = readTrail(null, ['k']);
    prepare(trail);
    const receiver = { tag: 'root', isContinuation: false, onConflict: () => encode(2) };
    const change = { key: 'k', steps: [inserted('7')] };
    const { value, listed } = mergeKey(change, [found(one), found(encodeTrail(trail))], receiver)!;
    return [decode(value!)?.value, listed.length > 0];
  }

  it('goes to the hook if the receipts show two separate insertions', () =>
    expect(meet(() => {})).to.eql([2, false]));

  it('is listed if an earlier delivery of that network has brought the key', () =>
    expect(meet(trail => inherit(trail, [inserted('5')]))).to.eql([1, true]));

  it('is listed if a continuation without a copy has taken the value from a sibling', () =>
    expect(meet(trail => noteResult(trail, 'root', newStep('', FINAL, one, one)))).to.eql([
      1,
      true,
    ]));
});

describe('an insertion that an ordinary lineage has inherited as a cut-off write, and delivers', () => {
  it('counts as known to a receiver without receipts, unless the sender has changed the value', () => {
    const sender = readTrail(null, ['k']);
    noteResult(sender, 'sender', cutOffStep(cutOffId('root', 'write', true), null, encode(1)));
    const isOld = (value: number): boolean | undefined => {
      const step = copyStep({ author: 'sender', name: '7', isKin: true }, null, encode(value));
      const steps = [{ ...step, past: sender.past }];
      return dueChanges(steps, readTrail(null, ['k']), 'receiver')[0]?.isOldCopy;
    };
    expect([isOld(1), isOld(2)]).to.deep.equal([true, false]);
  });
});

describe('a difference whose mark is the value of another step in the same delivery', () => {
  it('is listed without a hook, because both sides may have applied the same steps since the mark', () => {
    const steps = [
      copyStep({ author: 'former', name: '7' }, digestOfState(encode(1)), encode(2)),
      newStep('author.0', FINAL, encode(1), encode(1)),
    ];
    const receiver = { tag: 'root', isContinuation: false, onConflict: () => encode('hook') };
    const { value, listed } = mergeKey(
      { key: 'k', steps },
      [found(encode(3)), found(null)],
      receiver,
    )!;
    expect([decode(value!)?.value, listed.length > 0]).to.deep.equal([3, true]);
  });
});

describe('the rest of a step of which the receiver has a part', () => {
  it("goes to no hook if the difference of the sender's root includes some of it", () => {
    const trail = readTrail(null, ['k']);
    inherit(trail, [newStep('author.0', 1, null, encode(1))]);
    const steps = [
      copyStep({ author: 'former', name: '7', isKin: true }, null, encode(2)),
      { ...newStep('author.0', FINAL, encode(2), encode(3)), from: 2 },
    ];
    const receiver = { tag: 'root', isContinuation: false, onConflict: () => encode('hook') };
    const theirs = [found(encode(2)), found(encodeTrail(trail))] as const;
    const { value } = mergeKey({ key: 'k', steps }, theirs, receiver)!;
    expect(decode(value!)?.value).to.equal(2);
  });
});

describe("an ordinary lineage's change of a key whose value in the receiver differs from the mark", () => {
  type Side = { readonly value: Bytes; readonly trail: Bytes };
  const start: Side = { value: encode(1), trail: null };
  const count = (id: string, from: number, stamp = FINAL, to = from + 1): Step =>
    newStep(id, stamp, encode(from), encode(to));

  function take(tag: string, { value, trail }: Side, ...steps: Step[]) {
    const receiver = { tag, isContinuation: false, onConflict: null };
    return mergeKey({ key: 'k', steps }, [found(value), found(trail)], receiver)!;
  }

  /** The sender has 9 now, and its mark is `base`. Returns the receiver's value, and whether 9 is listed. */
  function meet(sender: Side, receiver: Side, base = 1): [unknown, boolean] {
    const step = copyStep({ author: 'sender', name: '7' }, digestOfState(encode(base)), encode(9));
    const { past } = readTrail(sender.trail, []);
    const { value, listed } = take('receiver', receiver, { ...step, past });
    return [decode(value!)?.value, listed.length > 0];
  }

  it('is applied if both sides have applied the same step since the mark', () => {
    const step = count('author.0', 1);
    expect(meet(take('sender', start, step), take('receiver', start, step))).to.eql([9, false]);
  });

  it('is applied if the sender has more of a common step than the receiver, and listed if it has less', () => {
    const [less, more] = [count('author.0', 1, 5), count('author.0', 1, FINAL, 3)];
    expect(meet(take('sender', start, more), take('receiver', start, less))).to.eql([9, false]);
    expect(meet(take('sender', start, less), take('receiver', start, more))).to.eql([3, true]);
  });

  it('is listed if different steps have given both the same number', () => {
    const [one, other] = [count('one.0', 1), count('other.0', 1)];
    expect(meet(take('sender', start, one), take('receiver', start, other))).to.eql([2, true]);
  });

  it('is listed if the receiver has changed the result of the common step', () => {
    const step = count('author.0', 1);
    const receiver = { ...take('receiver', start, step), value: encode(3) };
    expect(meet(take('sender', start, step), receiver)).to.eql([3, true]);
  });

  it('is listed if the receiver has gone back to a result from before they parted', () => {
    const before = take('sender', start, count('author.0', 1));
    expect(meet(before, before, 5)).to.eql([2, true]);
  });

  it('is listed if the receiver has gone back to the result of an earlier step', () => {
    const steps = [count('author.0', 1), count('author.1', 2)];
    const receiver = { ...take('receiver', start, ...steps), value: encode(2) };
    expect(meet(take('sender', start, ...steps), receiver)).to.eql([2, true]);
  });

  it('is listed if a step that the sender lacks has taken the receiver back to an earlier result', () => {
    const steps = [count('author.0', 1), count('author.1', 2)];
    const receiver = take('receiver', start, ...steps, count('other.0', 3, FINAL, 2));
    expect(meet(take('sender', start, ...steps), receiver)).to.eql([2, true]);
  });
});
