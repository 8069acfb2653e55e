import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import {
  CommitGroups,
  type PartitionCommit,
} from '../../../../src/core/replication/observation/observe-commit.ts';
import type { Item } from '../../../../src/core/replication/replica-message.ts';

/** A version of a key that was written alone, or together with others. */
function item(key: string, counter: number, isAlone = false): Item {
  const version = { counter, writer: 'w' as PeerId, incarnation: 1 };
  const commit = { counter: 7, itemCount: 3 };
  return {
    key,
    version: isAlone ? version : { ...version, commit },
    value: Uint8Array.of(counter),
  };
}

function inWords(told: readonly PartitionCommit[]): string[] {
  return told.map(({ items, isTorn }) => {
    const names = items.map(({ key, version }) => `${key}${version.counter}`);
    return names.join(' ') + (isTorn ? ' torn' : '');
  });
}

describe('CommitGroups', () => {
  it('reports the items of a commit together, when the last one has arrived', () => {
    const groups = new CommitGroups();
    groups.expect([item('a', 1), item('b', 4)], 0);
    expect(groups.onItem(item('b', 4))).to.deep.equal([]);
    expect(inWords(groups.onItem(item('c', 9, true))), 'another one').to.deep.equal(['c9']);
    expect(inWords(groups.onItem(item('a', 1)))).to.deep.equal(['b4 a1']);
    expect(groups.dueMs).to.equal(Infinity);
  });

  it('reports a commit once, even if it is announced twice', () => {
    const groups = new CommitGroups();
    groups.expect([item('a', 1), item('b', 4)], 0);
    groups.onItem(item('a', 1));
    groups.expect([item('b', 4)], 1_000);
    expect(inWords(groups.onItem(item('b', 4)))).to.deep.equal(['a1 b4']);
    expect(groups.dueMs).to.equal(Infinity);
  });

  it('marks a commit as torn if an item was overwritten, or was not announced', () => {
    const groups = new CommitGroups();
    groups.expect([item('a', 1), item('b', 4)], 0);
    groups.onItem(item('b', 4));
    expect(inWords(groups.onItem(item('a', 2, true)))).to.deep.equal(['b4 torn', 'a2']);
    expect(inWords(groups.onItem(item('d', 1)))).to.deep.equal(['d1 torn']);
  });

  it('reports an incomplete commit as torn after three seconds', () => {
    const groups = new CommitGroups();
    groups.expect([item('a', 1), item('b', 4)], 100);
    groups.onItem(item('b', 4));
    expect(groups.dueMs).to.equal(3_100);
    expect(groups.expire(3_099)).to.deep.equal([]);
    expect(inWords(groups.expire(3_100))).to.deep.equal(['b4 torn']);
    expect(inWords(groups.onItem(item('a', 1)))).to.deep.equal(['a1 torn']);
  });
});
