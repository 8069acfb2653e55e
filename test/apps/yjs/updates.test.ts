import { expect } from 'chai';
import * as fc from 'fast-check';
import * as Y from 'yjs';
import {
  additionsOf,
  addsTo,
  deletionsOf,
  docOf,
  erasesFrom,
  merge,
  withoutErased,
  writtenBy,
} from '../../../src/apps/yjs/updates.ts';

const STEPS = fc.array(
  fc.record({ who: fc.nat(1), kind: fc.nat(6), at: fc.nat(50), isSent: fc.boolean() }),
  { minLength: 1, maxLength: 40 },
);

type Step = { who: number; kind: number; at: number; isSent: boolean };

/** The updates of two people who edit text, embeds, a map and nested types, and sometimes hear of each other. */
function play(steps: readonly Step[]): Uint8Array[] {
  const updates: Uint8Array[] = [];
  const docs = [1, 2].map(clientID => Object.assign(new Y.Doc(), { clientID }));
  for (const { who, kind, at, isSent } of steps) {
    const doc = docs[who]!;
    const [text, list] = [doc.getText('text'), doc.getArray<Y.Text | number>('list')];
    const [index, item] = [at % (text.length + 1), at % (list.length + 1)];
    const record = (update: Uint8Array): void => void updates.push(update);
    doc.on('update', record);
    [
      () => text.insert(index, `word ${at} é`),
      () => text.delete(index, Math.min(4, text.length - index)),
      () => text.insertEmbed(index, { image: at }),
      () => doc.getMap('map').set(`key ${at % 2}`, at),
      () => list.insert(item, [new Y.Text('inner'), at, at]),
      () => list.delete(item, Math.min(1, list.length - item)),
      () => text.format(index, Math.min(3, text.length - index), { bold: true }),
    ][kind]!();
    doc.off('update', record);
    if (isSent) Y.transact(docs[1 - who]!, () => docOf(updates, docs[1 - who]));
  }
  return updates;
}

const contentOf = (updates: readonly Uint8Array[]): unknown => {
  const doc = docOf(updates);
  return [doc.getText('text').toDelta(), doc.getMap('map').toJSON(), doc.getArray('list').toJSON()];
};

const check = (test: (updates: Uint8Array[]) => void) => () =>
  fc.assert(
    fc.property(STEPS, steps => test(play(steps))),
    { seed: 1, numRuns: 100 },
  );

describe('a rewritten Yjs update', () => {
  it(
    'gives the same document without its erased content',
    check(updates => {
      const erased = Y.mergeDeleteSets(updates.map(update => Y.decodeUpdate(update).ds));
      // Merged updates have gaps, and several clients.
      const halves = [0, 1].map(half => merge(updates.filter((_, at) => at % 2 === half)));
      for (const some of [updates, halves]) {
        expect(contentOf(some.map(update => withoutErased(update, erased)))).to.eql(
          contentOf(updates),
        );
      }
    }),
  );

  it(
    'is the sum of its additions and its deletions',
    check(updates => {
      const parts = [...updates.map(additionsOf), ...updates.map(deletionsOf)];
      expect(contentOf(parts)).to.eql(contentOf(updates));
      const doc = docOf(parts);
      expect(updates.some(update => addsTo(doc, update) || erasesFrom(doc, update))).to.equal(
        false,
      );
    }),
  );

  it('is the same whichever client has written its content', () => {
    const [first, second] = [1, 2].map(() => {
      const doc = new Y.Doc();
      doc.getArray('list').insert(0, [new Y.Text('inner'), 1]);
      doc.getArray('list').insert(1, [2]);
      return writtenBy(7, doc);
    });
    expect(first).to.eql(second);
    expect(contentOf([first!, second!])).to.eql([[], {}, ['inner', 2, 1]]);
  });
});
