// One story for each rule by which a delivered change meets a key. The tables are in docs/internals/merges.md.
import { expect } from 'chai';
import { encode } from '../../../../src/core/kernel/codec.ts';
import { elementKey, setKey } from '../../../../src/core/replication/content/set-key.ts';
import { storedKey } from '../../../../src/core/replication/content/sort-key.ts';
import { cutOffId } from '../../../../src/core/replication/lineage/changes/cut-off.ts';
import { notices } from '../../../../src/core/replication/lineage/changes/former.ts';
import { mergeKey } from '../../../../src/core/replication/lineage/changes/key-change.ts';
import {
  copyStep,
  cutOffStep,
  encodeTrail,
  FINAL,
  inherit,
  newStep,
  readTrail,
  UNKNOWN,
  type Step,
  type Trail,
} from '../../../../src/core/replication/lineage/changes/steps.ts';
import { bytesOf, losersIn, shown, type Shown } from './merge-states.ts';

interface Story {
  readonly key?: string;
  /** The receiver's value. */
  readonly theirs: Shown;
  /** The steps of which the receiver has receipts. */
  readonly had?: readonly Step[];
  readonly lacksCopy?: boolean;
  /** The receiver has a hook, which always returns 'decided'. */
  readonly hasHook?: boolean;
  /** For an object's state: its head in the receiver. The sender knows only the head 'common'. */
  readonly head?: string;
}

const MEMBER = elementKey(setKey('list'), encode('milk'));

function trailWith(steps: readonly Step[]): Trail {
  const trail = readTrail(null, []);
  inherit(trail, steps);
  return trail;
}

/** Delivers one step to the lineage 'root'. Returns its value afterwards, and the values that are listed. */
function deliver(step: Step, story: Story): { value: Shown; listed: Shown[] } {
  const { key = 'k', theirs, had = [], lacksCopy = false, hasHook = false, head } = story;
  const found = (value: Uint8Array | null) => ({ value, base: 0, isUnknown: lacksCopy });
  const onConflict = hasHook ? () => encode('decided') : null;

  const merged = mergeKey(
    { key, steps: [step], ...(head && { heads: [encode('common')] }) },
    [found(bytesOf(theirs)), found(encodeTrail(trailWith(had))), found(bytesOf(head))],
    { tag: 'root', isContinuation: lacksCopy, onConflict },
  );
  if (!merged) return { value: theirs, listed: [] };
  return { value: shown(merged.value), listed: losersIn(merged.listed) };
}

function change(base: Shown, mine: Shown, stamp = FINAL): Step {
  return newStep('bob.0', stamp, bytesOf(base), bytesOf(mine));
}

function blind(mine: Shown): Step {
  return newStep('bob.0', FINAL, UNKNOWN, bytesOf(mine));
}

/** A write that was cut off in the lineage 'bob'. */
function cutOff(base: Shown, mine: Shown): Step {
  return cutOffStep(cutOffId('bob', 'write', true), bytesOf(base), bytesOf(mine));
}

/** The insertion that a former network delivers. `sent`: the steps whose receipts it sends along. */
function insertedByFormer(mine: Shown, sent?: readonly Step[]): Step {
  const step = copyStep({ author: 'former', name: '7', isKin: true }, null, bytesOf(mine));
  return sent ? { ...step, receipts: trailWith(sent).receipts } : step;
}

function noticeOf(step: Step): Step[] {
  return notices(trailWith([step]), trailWith([]), []);
}

describe('a lineage that receives the change of a key', () => {
  it('applies the change if the key still has the base', () => {
    const { value, listed } = deliver(change('old', 'Bob'), { theirs: 'old', hasHook: true });
    expect([value, listed]).to.eql(['Bob', []]);
  });

  it('takes the base for its own value if it has no copy of the slot', () => {
    const outcome = deliver(change('old', 'Bob'), { theirs: undefined, lacksCopy: true });
    expect(outcome).to.eql({ value: 'Bob', listed: [] });
  });

  it('keeps its edit if the sender has only stored the base again', () => {
    const rewrite = { ...change('old', 'old'), isRewrite: true };
    expect(deliver(rewrite, { theirs: 'Ann' })).to.eql({ value: 'Ann', listed: [] });
  });

  it('lists nothing if both sides have the same text, or have both deleted the key', () => {
    expect(deliver(change('old', 'new'), { theirs: 'new' })).to.eql({ value: 'new', listed: [] });
    expect(deliver(change('old', undefined), { theirs: undefined }).listed).to.eql([]);
  });

  it('stores the result of the hook if both sides have changed the key', () => {
    const outcome = deliver(change('old', 'Bob'), { theirs: 'Ann', hasHook: true });
    expect(outcome).to.eql({ value: 'decided', listed: [] });
  });

  it("keeps its value and lists the sender's edit, deletion or equal new number", () => {
    const theirs = 2;
    expect(deliver(change(1, 3), { theirs })).to.eql({ value: 2, listed: [3] });
    expect(deliver(change(1, undefined), { theirs })).to.eql({ value: 2, listed: [undefined] });
    expect(deliver(change(1, 2), { theirs })).to.eql({ value: 2, listed: [2] });
  });

  it('applies a blind write to an absent key without a conflict', () => {
    const outcome = deliver(blind('Bob'), { theirs: undefined, hasHook: true });
    expect(outcome).to.eql({ value: 'Bob', listed: [] });
  });

  it('lets a blind write win, and lists its own value', () => {
    expect(deliver(blind('Bob'), { theirs: 'Ann' })).to.eql({ value: 'Bob', listed: ['Ann'] });
  });

  it('lists a cut-off write without a hook if it changes a number or meets an edit', () => {
    const hasHook = true;
    expect(deliver(cutOff(1, 2), { theirs: 1, hasHook })).to.eql({ value: 1, listed: [2] });
    const edited = deliver(cutOff('old', 'Bob'), { theirs: 'Ann', hasHook });
    expect(edited).to.eql({ value: 'Ann', listed: ['Bob'] });
  });

  it('keeps a member of a set that it has removed and the sender has added again', () => {
    const addedAgain = { ...change('milk', 'milk'), isRewrite: true };
    const outcome = deliver(addedAgain, { key: MEMBER, theirs: undefined });
    expect(outcome).to.eql({ value: 'milk', listed: [] });
  });

  it('applies the blind removal of a member of a set, and lists nothing', () => {
    const outcome = deliver(blind(undefined), { key: MEMBER, theirs: 'milk' });
    expect(outcome).to.eql({ value: undefined, listed: [] });
  });

  it("lists the losing value of a partition's entry, but not of a service's key", () => {
    const listedFor = (partition: string): Shown[] =>
      deliver(change('old', 'Bob'), { key: storedKey(partition, 'a'), theirs: 'Ann' }).listed;
    expect(listedFor('notes')).to.eql(['Bob']);
    expect(listedFor('tabring/queues')).to.eql([]);
  });

  it("lists an object's state instead of applying it if one of its hosts has used the object", () => {
    const key = storedKey('tabring/objects/door', 'object/state/door');
    const withHead = (head: string) => deliver(change('old', 'Bob'), { key, theirs: 'old', head });
    expect(withHead('common')).to.eql({ value: 'Bob', listed: [] });
    expect(withHead('used')).to.eql({ value: 'old', listed: ['Bob'] });
  });
});

describe('a lineage that may have had a step before', () => {
  it('skips a step for which it has a receipt', () => {
    const step = change('old', 'Bob');
    expect(deliver(step, { theirs: 'Ann', had: [step] })).to.eql({ value: 'Ann', listed: [] });
  });

  it("applies the rest of a step, with the receipt's value as its base", () => {
    const had = [change('old', 'first', 5)];
    const outcome = deliver(change('old', 'second'), { theirs: 'first', had });
    expect(outcome).to.eql({ value: 'second', listed: [] });
  });

  it('applies a step that it lacks, although it has an earlier step of that author', () => {
    const next = { ...change('first', 'second'), id: 'bob.1' };
    const outcome = deliver(next, { theirs: 'first', had: [change('old', 'first')] });
    expect(outcome).to.eql({ value: 'second', listed: [] });
  });

  it('lists a cut-off write if it has the final step of the lineage in which that write began', () => {
    const outcome = deliver(cutOff('old', 'Bob'), { theirs: 'old', had: [change('old', 'old')] });
    expect(outcome).to.eql({ value: 'old', listed: ['Bob'] });
  });

  it("lists a lineage's step if it has applied and undone another cut-off write of that lineage", () => {
    const outcome = deliver(change('old', 'later'), { theirs: 'old', had: [cutOff('old', 'cut')] });
    expect(outcome).to.eql({ value: 'old', listed: ['later'] });
  });

  it('lists the insertion of an absent key if it has a notice of that step', () => {
    const step = change(undefined, 'Bob');
    const outcome = deliver(step, { theirs: undefined, had: noticeOf(step) });
    expect(outcome).to.eql({ value: undefined, listed: ['Bob'] });
  });

  it('lists the insertion of an absent key if a former network has brought that value before', () => {
    const had = [insertedByFormer('Bob')];
    const outcome = deliver(change(undefined, 'Bob'), { theirs: undefined, had });
    expect(outcome).to.eql({ value: undefined, listed: ['Bob'] });
  });

  it('asks no hook about an edit for which it has a notice', () => {
    const step = change(1, 2);
    const outcome = deliver(step, { theirs: 5, had: noticeOf(step), hasHook: true });
    expect(outcome).to.eql({ value: 5, listed: [2] });
  });

  it('asks no hook about an insertion that may be a repeat', () => {
    const had = [insertedByFormer(1)];
    const outcome = deliver(change(undefined, 1), { theirs: 2, had, hasHook: true });
    expect(outcome).to.eql({ value: 2, listed: [1] });
  });
});

describe("a lineage that receives a former network's insertion", () => {
  const own = change(undefined, 'Bob');

  it('lists an insertion that comes without receipts if it has a receipt for the absent key', () => {
    const outcome = deliver(insertedByFormer('Ann'), { theirs: undefined, had: [own] });
    expect(outcome).to.eql({ value: undefined, listed: ['Ann'] });
  });

  it('lists an insertion of an absent key if both sides have a receipt of the same step', () => {
    const outcome = deliver(insertedByFormer('Ann', [own]), { theirs: undefined, had: [own] });
    expect(outcome).to.eql({ value: undefined, listed: ['Ann'] });
  });

  it('applies an insertion of an absent key if the two sides share no receipt', () => {
    const outcome = deliver(insertedByFormer('Ann', []), { theirs: undefined, had: [own] });
    expect(outcome).to.eql({ value: 'Ann', listed: [] });
  });

  it('asks no hook about an insertion that comes without receipts', () => {
    const outcome = deliver(insertedByFormer(1), { theirs: 2, hasHook: true });
    expect(outcome).to.eql({ value: 2, listed: [1] });
  });
});
