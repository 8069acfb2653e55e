import assert from 'node:assert/strict';
import { hashOf } from '../../../src/services/collections/model/values/hash-value.ts';

describe('the hash of a row', () => {
  it('ignores the order of fields, and tells bytes from numbers', () => {
    assert.equal(hashOf({ a: 1, b: [2] }), hashOf({ b: [2], a: 1 }));
    assert.notEqual(hashOf(Uint8Array.of(1, 2)), hashOf([1, 2]));
    assert.notEqual(hashOf(Uint8Array.of(1, 2)), hashOf(Uint8Array.of(1, 3)));
  });

  it('differs for 200,000 similar rows', () => {
    const hashes = Array.from({ length: 200_000 }, (_, id) => hashOf({ id, done: false }));
    assert.equal(new Set(hashes).size, hashes.length);
  });
});
