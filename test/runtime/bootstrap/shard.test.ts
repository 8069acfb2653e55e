import { expect } from 'chai';
import { ID_PATTERN } from '../../../signaling/protocol.ts';
import { newShardSecret, shardOf } from '../../../src/runtime/bootstrap/shard.ts';

describe("a network's shard", () => {
  it('is FNV-1a, so that all releases agree on it', () => {
    expect(['', 'a', 'foobar'].map(shardOf)).to.deep.equal(['811c9dc5', 'e40c292c', 'bf9cf968']);
  });

  it('begins a secret that the server accepts', () => {
    expect(newShardSecret('a'))
      .to.match(ID_PATTERN)
      .and.match(/^shard-e40c292c-[\da-f]{32}$/);
  });
});
