import { expect } from 'chai';
import * as fc from 'fast-check';
import { Receipts } from '../../../../src/services/collections/local/offline/outbox/receipts.ts';
import type { SavedAction } from '../../../../src/services/collections/local/offline/disk/records.ts';
import type { Value } from '../../../../src/index.ts';

const INTENT = {
  kind: 'named',
  group: 'g',
  name: 'n',
  version: 0,
  args: null,
  byteCount: 0,
} as const;

const receiptsOf = (receipt: Value | null): Receipts =>
  new Receipts({ entries: receipt === null ? [] : [['lineage', receipt]], next: null });

describe('receipts', () => {
  it('never call an action open that has run, nor committed one that has not, however many writers there were', async () => {
    const step = fc.record({ writer: fc.nat(60), atMs: fc.nat(1_000) });
    let unknownCount = 0;
    const property = fc.property(fc.array(step, { minLength: 60, maxLength: 120 }), steps => {
      const all = steps.map(({ writer, atMs }, at): SavedAction => {
        return { ...INTENT, writer: String(writer), number: at + 1, position: at + 1, atMs };
      });
      let receipt: Value | null = null;
      for (const action of all) {
        const before = receiptsOf(receipt);
        expect(before.verdictOf(action, 0)).to.equal('open');
        receipt = before.after('lineage', [action], null);
      }
      // As a restored profile asks.
      const verdicts = all.map(action => receiptsOf(receipt).verdictOf(action, 0));
      expect(verdicts).not.to.include('open');
      unknownCount += verdicts.filter(verdict => verdict !== 'committed').length;
      const fresh = { ...INTENT, writer: 'new', number: 1, position: 1, atMs: 1_001 };
      expect(receiptsOf(receipt).verdictOf(fresh, 0)).to.equal('open');
    });
    await fc.assert(property, { seed: 1, numRuns: 5 });
    expect(unknownCount, 'no writer was evicted').to.be.above(0);
  });

  it('do not call a rejected action committed after many later rejections', () => {
    const all = Array.from({ length: 40 }, (_, at): SavedAction => {
      return { ...INTENT, writer: 'ann', number: at + 1, position: at + 1, atMs: 0 };
    });
    let receipt: Value | null = null;
    for (const action of all) {
      const failure = action.number % 2 ? { name: 'Error', message: 'taken', code: null } : null;
      receipt = receiptsOf(receipt).after('lineage', [action], failure);
    }
    // As a copy of the profile asks.
    const committed = all.filter(one => receiptsOf(receipt).verdictOf(one, 0) === 'committed');
    expect(committed).to.deep.equal(all.filter(({ number }) => number % 2 === 0));
  });

  it('refuse a damaged receipt', async () => {
    const property = fc.property(fc.jsonValue(), value => {
      expect(() => receiptsOf([value as Value])).to.throw('damaged');
    });
    await fc.assert(property, { seed: 1, numRuns: 20 });
  });
});
