// One story for each rule by which a delivered change meets a row. The tables are in docs/internals/merges.md.
import assert from 'node:assert/strict';
import * as v from 'valibot';
import { cutOffId } from '../../../src/core/replication/lineage/changes/cut-off.ts';
import { FINAL, newStep, UNCERTAIN, type Due } from '../../../src/kit/changes.ts';
import { VERSION } from '../../../src/services/collections/model/index-entry.ts';
import {
  RowValidator,
  visible,
} from '../../../src/services/collections/model/schema/row-validator.ts';
import { CREATION } from '../../../src/services/collections/model/values/creation.ts';
import type { StoredRow } from '../../../src/services/collections/model/values/stored-row.ts';
import { mergeRow, toState } from '../../../src/services/collections/ring/merges/merge-row.ts';

type Row = StoredRow | undefined;
type Hook = (rows: Record<'mine' | 'theirs', StoredRow>) => StoredRow;

/** The merging page has added `shelf`, so an upgrade fills that field in. */
const CARD = v.looseObject({ id: v.number(), shelf: v.optional(v.string(), 'top') });

const WITHOUT_SHELF = { id: 1, title: 'old', sold: 0, [CREATION]: 'first' };
const BASE = { ...WITHOUT_SHELF, shelf: 'top' };

const card = (fields: StoredRow = {}): StoredRow => ({ ...BASE, ...fields });

const decide: Hook = ({ theirs }) => ({ ...theirs, title: 'decided' });

interface Story extends Partial<Due> {
  readonly base?: Row;
  readonly mine: Row;
  readonly theirs: Row;
  readonly onMerge?: Hook;
}

/** Asserts the row after the merge, and the row that is listed with its fields. */
async function check(story: Story, row: Row, listed?: [Row, ...string[]]): Promise<void> {
  const { base, mine, theirs, onMerge, ...evidence } = story;
  const context = {
    key: 'id',
    validator: new RowValidator(CARD, 'id'),
    onMerge,
    layout: { environment: { reportError: assert.ifError } },
  };
  const due: Due = {
    before: toState(base),
    after: toState(mine),
    mayBeKnown: false,
    mayRepeat: false,
    mayCountTwice: false,
    isOldCopy: false,
    steps: [newStep('bob.0', FINAL, toState(base), toState(mine))],
    ...evidence,
  };

  const { row: merged, loss } = await mergeRow(context as never, due, theirs, true);

  const shown = (one: Row): unknown => one && visible(one);
  assert.deepEqual(shown(merged), shown(row));
  assert.deepEqual(
    loss && [shown(loss.other), ...loss.fields],
    listed && [shown(listed[0]), ...listed.slice(1)],
  );
}

describe('a collection that receives the change of a row', () => {
  const anns = card({ title: 'Ann' });
  const bobs = card({ title: 'Bob' });
  const later = card({ [VERSION]: 1 });

  it('lists a row that the sender has stored again, if the receiver has deleted it', () => {
    const rewrite = { ...newStep('bob.0', FINAL, toState(BASE), toState(BASE)), isRewrite: true };
    const story = { base: BASE, mine: BASE, theirs: undefined, steps: [rewrite] };
    return check(story, undefined, [BASE]);
  });

  it('lists a cut-off write of a number as a whole row, and asks no hook', () => {
    const sold = card({ sold: 1 });
    const steps = [newStep(cutOffId('ann', 'write', false), FINAL, toState(BASE), toState(sold))];
    return check({ base: BASE, mine: sold, theirs: BASE, steps, onMerge: decide }, BASE, [
      sold,
      'sold',
    ]);
  });

  it('keeps its row, even of a later version, if the sender has not changed it', () =>
    check({ base: BASE, mine: BASE, theirs: later }, later));

  it('applies a change, even of a later version, if the row still has the base', () =>
    check({ base: BASE, mine: later, theirs: BASE }, later));

  it('waits for a newer page if both sides have changed a row of a later version', () =>
    assert.rejects(check({ base: BASE, mine: later, theirs: anns }, anns), { code: 'outdated' }));

  it('keeps its deletion if the sender has only filled in a default', () =>
    check({ base: WITHOUT_SHELF, mine: BASE, theirs: undefined }, undefined));

  it('applies a deletion if the receiver has only filled in a default', () =>
    check({ base: WITHOUT_SHELF, mine: undefined, theirs: BASE }, undefined));

  it('lists nothing if both sides have deleted the row', () =>
    check({ base: BASE, mine: undefined, theirs: undefined }, undefined));

  it('keeps its own state and asks no hook if an edit meets a deletion', async () => {
    await check({ base: BASE, mine: undefined, theirs: anns, onMerge: decide }, anns, [undefined]);
    await check({ base: BASE, mine: bobs, theirs: undefined, onMerge: decide }, undefined, [bobs]);
  });

  it('stores the row that onMerge returns for a field in conflict', () =>
    check({ base: BASE, mine: bobs, theirs: anns, onMerge: decide }, card({ title: 'decided' })));

  it('lists the whole row if the base is only a digest, unless onMerge chooses a side', async () => {
    const story = { before: UNCERTAIN, mine: bobs, theirs: anns };
    await check({ ...story, onMerge: decide }, anns, [bobs, 'title']);
    await check({ ...story, onMerge: ({ mine }) => mine }, bobs);
  });

  it('lists nothing if the base is only a digest, and the rows are equal and have no number', () => {
    const row = { id: 1, title: 'same', shelf: 'top' };
    return check({ before: UNCERTAIN, mine: row, theirs: row }, row);
  });

  it('combines the other fields, and lists a field that both sides have changed differently', () =>
    check(
      { base: BASE, mine: card({ title: 'Bob', sold: 1 }), theirs: anns },
      card({ title: 'Ann', sold: 1 }),
      [card({ title: 'Bob', sold: 1 }), 'title'],
    ));

  it('combines changes of different fields, and asks no hook', () =>
    check(
      { base: BASE, mine: card({ sold: 1 }), theirs: anns, onMerge: decide },
      card({ title: 'Ann', sold: 1 }),
    ));
});

describe('a field of a row that both sides have changed', () => {
  const sold = card({ sold: 1 });

  it("keeps the receiver's value if the sender has not changed that field", () =>
    check(
      { base: BASE, mine: sold, theirs: card({ title: 'Ann' }) },
      card({ title: 'Ann', sold: 1 }),
    ));

  it("takes the sender's value if the receiver has not changed that field", () =>
    check(
      { base: BASE, mine: card({ title: 'Bob' }), theirs: sold },
      card({ title: 'Bob', sold: 1 }),
    ));

  it('is in conflict if the two values differ', () =>
    check({ base: BASE, mine: card({ sold: 2 }), theirs: sold }, sold, [
      card({ sold: 2 }),
      'sold',
    ]));

  it('is not in conflict if both sides have written the same text', () => {
    const row = card({ title: 'same' });
    return check({ base: BASE, mine: row, theirs: row }, row);
  });

  it('is not in conflict if the receiver may have the same number from the same write', () =>
    check({ base: BASE, mine: sold, theirs: sold, mayBeKnown: true }, sold));

  it('is not in conflict if one insertion arrives again, and the sender has added nothing', () =>
    check({ mine: sold, theirs: sold, isOldCopy: true }, sold));

  it('is in conflict if both sides have written the same new number', () =>
    check({ base: BASE, mine: sold, theirs: sold }, sold, [sold, 'sold']));
});

describe('a row that both sides have inserted', () => {
  const theirs = card({ sold: 1 });

  it('goes to no hook if both rows have the same creation id', () =>
    check({ mine: theirs, theirs, onMerge: decide }, theirs, [theirs, 'sold']));

  it('goes to the hook if the creation ids differ, whatever the trail says', () => {
    const mine = card({ sold: 1, [CREATION]: 'second' });
    const story = { mine, theirs, mayCountTwice: true, onMerge: decide };
    return check(story, card({ sold: 1, title: 'decided' }));
  });
});
