import { expect } from 'chai';
import { copyOf } from '../../../../src/services/collections/local/offline/copy/local-rows.ts';
import type { StoredRow } from '../../../../src/services/collections/model/index-entry.ts';

describe('the copy of a row that a list gets', () => {
  it('shares no object with the row, and takes no call of structuredClone', () => {
    const row = { id: 1, none: null, items: [{ tags: ['a'] }], place: { at: [1, 2] } };
    const original = globalThis.structuredClone;
    let count = 0;
    globalThis.structuredClone = value => {
      count += 1;
      return original(value);
    };

    try {
      const copy = copyOf(row) as typeof row;
      expect([copy, count]).to.eql([row, 0]);

      copy.items[0]!.tags.push('b');
      copy.place.at.push(3);
      expect([row.items, row.place]).to.eql([[{ tags: ['a'] }], { at: [1, 2] }]);
    } finally {
      globalThis.structuredClone = original;
    }
  });

  it('has only its own bytes of a larger buffer', () => {
    const bytes = new Uint8Array(1_000).fill(7).subarray(10, 12);
    const copy = copyOf({ bytes }).bytes as Uint8Array;
    expect([[...copy], copy.buffer.byteLength]).to.eql([[7, 7], 2]);
  });

  it('keeps the dates and cycles of a pending row', () => {
    const row = { at: new Date(5), inner: [] as unknown[] };
    row.inner.push(row);
    const copy = copyOf(row as unknown as StoredRow) as unknown as typeof row;
    expect(copy).to.eql(row);
    expect(copy.at).not.to.equal(row.at);
  });
});
