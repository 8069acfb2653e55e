import { expect } from 'chai';
import { decode, encode } from '../../../../src/core/kernel/codec.ts';
import { toldKey } from '../../../../src/core/replication/content/sort-key.ts';
import { mergeKey } from '../../../../src/core/replication/lineage/changes/key-change.ts';
import {
  FINAL,
  newStep,
  readTrail,
  withOwnStep,
  type Step,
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

describe('a change that passes through a continuation which has its result already', () => {
  const [old, later, latest] = [encode('old'), encode('later'), encode('latest')];

  it('deletes a key that the older copy of that continuation never had', () => {
    expect(viaSibling(later, null, later)).to.deep.equal({ value: null, conflictCount: 0 });
  });

  it('puts back the value of the older copy', () => {
    expect(viaSibling(later, old, later)).to.deep.equal({ value: 'old', conflictCount: 0 });
  });

  it('is listed if the ordinary lineage has changed the key again', () => {
    expect(viaSibling(later, null, latest)).to.deep.equal({ value: 'latest', conflictCount: 1 });
  });

  it('is listed once if both continuations have made it', () => {
    const written = { start: old, current: later, stamp: FINAL };
    const expected = { value: 'latest', conflictCount: 1 };
    expect(viaSibling(old, later, latest, written)).to.deep.equal(expected);
  });
});
