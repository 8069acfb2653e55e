import assert from 'node:assert/strict';
import type { SnapshotRead } from '../../src/core/replication/snapshot/snapshot-message.ts';
import type { Environment, PeerId } from '../../src/index.ts';
import { CutReader } from '../../src/snapshots/cut-reader.ts';
import type { SlotCopy, Source } from '../../src/snapshots/cut.ts';
import type { Owners } from '../../src/snapshots/owners.ts';

/** By key, its counter; a negative one is a deletion. */
type Content = Readonly<Record<string, number>>;

/** Reads one slot from two of three owners, in pages of two items. Each value is its counter. */
async function read(first: Content, second: Content, collected = 0): Promise<Content> {
  const contents = [first, second];
  const sources = contents.map((_, i): Source => ({ peer: `${i}` as PeerId, near: i, capture: i }));
  const copies = sources.map((source, i): SlotCopy => ({
    source,
    cellCount: 1,
    digest: `${i}`,
    collected: i * collected,
  }));
  const ask = async ({ capture }: Source, { after }: SnapshotRead) => {
    const left = Object.entries(contents[capture]!).filter(([key]) => key > (after ?? ''));
    const items = left.slice(0, 2).map(([key, counter]) => {
      const version = { counter: Math.abs(counter), writer: 'writer', incarnation: 1 };
      return [0, key, version, counter > 0 ? Uint8Array.of(counter) : null];
    });
    return { type: 'snapshot.readOk', items, hasMore: left.length > 2 };
  };
  const terms = { degree: 3, slotCount: 1, foundedAtMs: 1, founder: 'founder' as PeerId };
  const reader = new CutReader(
    { terms, takenAtMs: 0, sources, copies: new Map([[0, copies]]) },
    {
      owners: { ask } as unknown as Owners,
      environment: { now: () => 0 } as Environment,
      signal: new AbortController().signal,
      timeoutMs: 1,
    },
  );
  const found: [string, number][] = [];
  for (let items = await reader.next(); items; items = await reader.next()) {
    for (const [key, [counter]] of items) found.push([key, counter!]);
  }
  assert.equal(new Map(found).size, found.length, 'no key comes twice');
  return Object.fromEntries(found);
}

describe('a slot whose replicas differ', () => {
  it('gives the highest version of each key, although their pages end at different keys', async () => {
    const merged = await read({ a: 1, b: 2, c: 1, e: 1, f: -2 }, { c: 2, d: 1, e: -2, f: 1, g: 1 });
    assert.deepEqual(merged, { a: 1, b: 2, c: 2, d: 1, g: 1 });
  });

  it('leaves out a key whose deletion one replica has forgotten, but not one that it has missed', async () => {
    assert.deepEqual(await read({ forgotten: 5, missed: 6 }, {}, 5), { missed: 6 });
  });
});
