// One story for each rule by which the two sides of a vault's fork are compared. The tables are in docs/internals/merges.md.
import { expect } from 'chai';
import { encode } from '../../../../src/core/kernel/codec.ts';
import { storedKey } from '../../../../src/core/replication/content/sort-key.ts';
import {
  Fork,
  NO_DATA,
  type Branch,
} from '../../../../src/core/replication/lineage/changes/fork.ts';
import {
  inferBase,
  type DatedBranch,
} from '../../../../src/core/replication/lineage/changes/inferred-base.ts';
import type { Put } from '../../../../src/core/replication/lineage/changes/records.ts';
import { listDifferences } from '../../../../src/core/replication/lineage/changes/superseded.ts';
import { versionOf } from '../handmade-replicas.ts';
import { bytesOf, losersIn, shown, type Shown } from './merge-states.ts';

type Sides = { readonly kept: Branch; readonly other: Branch; readonly base: Branch | null };

/** A side that has at most one key. */
function side(value: Shown, key = 'k'): Branch {
  const item = { key, value: bytesOf(value), version: versionOf(1) };
  return { ...NO_DATA, items: new Map(value === undefined ? [] : [[key, item]]) };
}

function dated(value: Shown, ages: ReturnType<DatedBranch['agesOf']>): DatedBranch {
  return { ...side(value), agesOf: () => ages };
}

function outcomeOf(puts: readonly Put[], kept: Branch, key = 'k'): [Shown, Shown[]] {
  const item = puts.findLast(put => put.key === key) ?? kept.items.get(key);
  return [shown(item?.value), losersIn(puts)];
}

/** Returns the key's value after the merge, and the values that are listed. A hook always returns 'decided'. */
function merge(sides: Sides, { hasHook = false, key = 'k' } = {}): [Shown, Shown[]] {
  const onConflict = hasHook ? () => encode('decided') : null;
  const puts = new Fork(sides).deliver({ sender: 'copy', receiver: 'log', onConflict });
  return outcomeOf(puts, sides.kept, key);
}

describe('the merge of a fork', () => {
  it('does not delete the record of a file that the kept side has', () => {
    const key = storedKey('tabring/files/a', 'r/photo');
    const kept = side('record', key);
    expect(merge({ kept, other: NO_DATA, base: kept }, { key })).to.eql(['record', []]);
  });

  it('does not take a missing key for a deletion if the other side lacks slots', () => {
    const other = { ...NO_DATA, isWhole: false };
    expect(merge({ kept: side('old'), other, base: side('old') })).to.eql(['old', []]);
  });

  it('lists nothing for equal numbers if the common state is unknown', () => {
    expect(merge({ kept: side(2), other: side(2), base: null })).to.eql([2, []]);
  });

  it('stores a value that only the other side has, and lists a deletion, if the common state is unknown', () => {
    expect(merge({ kept: NO_DATA, other: side('Ann'), base: null })).to.eql(['Ann', [undefined]]);
  });

  it('treats any other difference as a conflict if the common state is unknown', () => {
    const edited = { kept: side('Bob'), other: side('Ann'), base: null };
    expect(merge(edited)).to.eql(['Bob', ['Ann']]);
    expect(merge(edited, { hasHook: true })).to.eql(['decided', []]);
    expect(merge({ ...edited, other: NO_DATA })).to.eql(['Bob', [undefined]]);
  });

  it('finds nothing to deliver if only the kept side has changed a key', () => {
    const fork = new Fork({ kept: side('Bob'), other: side('old'), base: side('old') });
    expect(fork.isEmpty).to.equal(true);
  });

  it('lists a number that both sides have inserted, and asks no hook', () => {
    const sides = { kept: side(1), other: side(1), base: side(undefined) };
    expect(merge(sides, { hasHook: true })).to.eql([1, [1]]);
  });

  it('keeps an equal number once if the two sides were founded apart', () => {
    expect(merge({ kept: side(1), other: side(1), base: NO_DATA })).to.eql([1, []]);
  });

  it('applies an edit or a deletion that only the other side has made', () => {
    const base = side('old');
    expect(merge({ kept: base, other: side('Ann'), base })).to.eql(['Ann', []]);
    expect(merge({ kept: base, other: NO_DATA, base })).to.eql([undefined, []]);
  });

  it('only lists the change of a side that is not trusted', () => {
    const kept = side('old');
    const puts = listDifferences({ kept, other: side('forged'), base: kept }, 'copy');
    expect(outcomeOf(puts, kept)).to.eql(['old', ['forged']]);
  });
});

describe('a common state that is inferred from stamps', () => {
  const OLD = { written: 'before', born: 'before' } as const;
  const EDITED = { written: 'after', born: 'before' } as const;
  const INSERTED = { written: 'after', born: 'after' } as const;

  const mergeDated = (kept: DatedBranch, other: DatedBranch): [Shown, Shown[]] =>
    merge({ kept, other, base: inferBase(kept, other) });

  it('has a value from before the fork, so the edit of the other side is applied', () => {
    expect(mergeDated(dated('old', OLD), dated('Ann', EDITED))).to.eql(['Ann', []]);
  });

  it('lacks a key that was born after the fork, so its insertion is applied', () => {
    expect(mergeDated(dated(undefined, OLD), dated('Ann', INSERTED))).to.eql(['Ann', []]);
  });

  it('is unknown for an edit against a forgotten deletion, so the deletion is listed', () => {
    expect(mergeDated(dated(undefined, OLD), dated('Ann', EDITED))).to.eql(['Ann', [undefined]]);
  });
});
