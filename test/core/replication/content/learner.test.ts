import { expect } from 'chai';
import type {
  ReplicaAnswer,
  ReplicaPullOk,
} from '../../../../src/core/replication/replica-message.ts';
import {
  HandmadeReplicas,
  itemOf,
  slotRecord,
  versionOf,
  viewOf,
  type Name,
} from '../handmade-replicas.ts';

const BEFORE = viewOf(3, 'A B C');
/** X got replica 2 from C. */
const VIEW = viewOf(4, 'A B X', [1, 1, 4]);
const KEY = new HandmadeReplicas().keyIn(0);

type Holder = { epoch: number; replicas: number[] };

/** A source that has the same as the asker, as these replicas. */
function same(...holders: Holder[]): ReplicaPullOk {
  return {
    type: 'replica.pullOk',
    newer: [],
    holders: holders.map(holder => ({ slots: [[0, 0]], ...holder })),
    same: [[0, 0]],
    different: [],
    pending: [],
  };
}

function learning(parts: Parameters<typeof slotRecord>[2] = {}, degree = 3): HandmadeReplicas {
  const record = slotRecord(0, VIEW, { cells: { 2: 'learning' }, before: BEFORE, ...parts });
  const world = new HandmadeReplicas({ degree }).add('X', { slots: [record] });
  world.run(10);
  return world;
}

/** Answers the request of X to this source, and lets X go on. */
function give(world: HandmadeReplicas, source: Name, answer: ReplicaAnswer | null): void {
  world.take(source, 'replica.pull').answer(answer);
  world.run(10);
}

/** Answers what X wants to copy for a while, as each source would. */
function answerPulls(world: HandmadeReplicas, say: (peer: Name) => ReplicaAnswer | null): void {
  for (let i = 0; i < 20; i++) {
    world.run(100);
    for (const { to, payload, answer } of [...world.questions]) {
      if (payload.type === 'replica.pull') answer(say(to ?? ''));
    }
  }
}

describe('Learner', () => {
  it('asks the former owner first, and becomes active with copies of two of three replicas', () => {
    const world = learning();
    expect(world.cells('X', 0)).to.equal('--l');
    give(world, 'C', same({ epoch: 3, replicas: [2] }));
    expect(world.cells('X', 0), 'with one source').to.equal('--l');
    give(world, 'A', same({ epoch: 4, replicas: [0] }));
    expect(world.cells('X', 0)).to.equal('--a');
    expect(world.stored('X', 0)?.cells).to.deep.equal([{ replica: 2, state: 'holding' }]);
  });

  it('refuses reads until the copy is complete, and then serves the copied version', () => {
    const world = learning();
    const read = { type: 'replica.read' as const, key: KEY, view: VIEW, replicas: [2] };
    const pulled = same({ epoch: 3, replicas: [2] });
    const different = [
      { slot: 0, collected: 0, raised: 0, items: [itemOf(KEY, 7)], versions: [], next: null },
    ];
    world.take('C', 'replica.pull').answer({ ...pulled, same: [], different });
    const early = world.ask('X', { ...read, valueBytesMax: 1_000 }, 'replica.no');
    expect(early.reason).to.equal('busy');
    world.run(10);
    give(world, 'A', same({ epoch: 4, replicas: [0] }));
    const said = world.ask('X', { ...read, valueBytesMax: 1_000 }, 'replica.readOk');
    expect(said.version).to.deep.equal(versionOf(7));
  });

  it('does not count a source that stops answering before its items are fetched', () => {
    const world = learning();
    const versions = [{ key: KEY, version: versionOf(7) }];
    const different = [{ slot: 0, collected: 0, raised: 0, items: [], versions, next: null }];
    const listed = same({ epoch: 3, replicas: [2] });
    world.take('C', 'replica.pull').answer({ ...listed, same: [], different });
    world.take('C', 'replica.fetch').answer(null);
    world.run(10);
    give(world, 'A', same({ epoch: 4, replicas: [0] }));
    expect(world.cells('X', 0)).to.equal('--l');
    give(world, 'B', same({ epoch: 4, replicas: [1] }));
    expect(world.cells('X', 0)).to.equal('--a');
  });

  it('counts a replica once, even if its source reports it for two epochs', () => {
    const world = learning();
    give(world, 'C', null);
    give(world, 'A', same({ epoch: 4, replicas: [0] }, { epoch: 3, replicas: [0] }));
    expect(world.cells('X', 0)).to.equal('--l');
    give(world, 'B', same({ epoch: 4, replicas: [1] }));
    expect(world.cells('X', 0)).to.equal('--a');
  });

  it('does not count a copy that is older than the previous epoch', () => {
    const world = learning();
    give(world, 'C', same({ epoch: 2, replicas: [2] }));
    give(world, 'A', same({ epoch: 4, replicas: [0] }));
    expect(world.cells('X', 0)).to.equal('--l');
  });

  it('retries sources that did not answer in the next round', () => {
    const world = learning();
    for (const peer of ['C', 'A', 'B']) {
      give(world, peer, null);
    }
    expect(world.questions).to.deep.equal([]);
    world.run(1_000);
    give(world, 'C', same({ epoch: 3, replicas: [2] }));
    give(world, 'A', same({ epoch: 4, replicas: [0] }));
    expect(world.cells('X', 0)).to.equal('--a');
  });

  it('starts again in a newer epoch, and ignores a late answer of the old one', () => {
    const world = learning();
    give(world, 'C', same({ epoch: 3, replicas: [2] }));
    const late = world.take('A', 'replica.pull');
    const view = viewOf(5, 'A D X', [1, 5, 4]);
    world.tellChosen('X', view, VIEW);
    world.run(10);
    // What A has written as these since is not in it.
    late.answer(same({ epoch: 4, replicas: [0, 1] }));
    world.run(10);
    expect(world.cells('X', 0)).to.equal('--l');
  });

  it('counts only the replicas that a source has reported in all portions of a slot', () => {
    const world = learning();
    const [first, second] = [KEY, world.keyIn(0, 1)].sort() as [string, string];
    const answer = (replicas: number[], key: string, next: string | null): ReplicaAnswer => {
      const pulled = same({ epoch: 3, replicas });
      const items = [itemOf(key, 1)];
      const different = [{ slot: 0, collected: 0, raised: 0, items, versions: [], next }];
      return { ...pulled, same: [], different };
    };
    world.take('C', 'replica.pull').answer(answer([2], first, first));
    // It has learned replica 1 in the meantime, and with it perhaps a newer version of the first key.
    give(world, 'C', answer([1, 2], second, null));
    expect(world.cells('X', 0)).to.equal('--l');
  });

  it('counts a replica that its own peer retains from the previous epoch', () => {
    const record = slotRecord(0, viewOf(4, 'A X C', [1, 4, 1]), {
      cells: { 1: 'learning' },
      before: viewOf(3, 'X B C'),
      retained: { epoch: 3, replicas: [0] },
    });
    const world = new HandmadeReplicas().add('X', { slots: [record] });
    world.run(10);
    give(world, 'B', same({ epoch: 3, replicas: [1] }));
    expect(world.cells('X', 0)).to.equal('-a-');
  });

  for (const [degree, owners, needed] of [
    [4, 'A B C X', 2],
    [5, 'A B C D X', 3],
  ] as const) {
    it(`needs ${needed} replicas of ${degree}`, () => {
      const view = viewOf(4, owners, [...Array<number>(degree - 1).fill(1), 4]);
      const record = slotRecord(0, view, { cells: { [degree - 1]: 'learning' } });
      const world = new HandmadeReplicas({ degree }).add('X', { slots: [record] });
      world.run(10);
      ['A', 'B', 'C'].slice(0, needed).forEach((peer, replica) => {
        expect(world.cells('X', 0).at(-1)).to.equal('l');
        give(world, peer, same({ epoch: 4, replicas: [replica] }));
      });
      expect(world.cells('X', 0).at(-1)).to.equal('a');
    });
  }

  it('never fills a cell whose promises are lost', () => {
    const world = learning({ cells: { 2: 'lost' } });
    world.run(5_000);
    expect(world.isAsked('replica.pull')).to.equal(false);
    expect(world.cells('X', 0)).to.equal('--l');
  });

  describe('with a damaged item', () => {
    /** X held replica 0 in epoch 4, and may have confirmed writes of that epoch. */
    function damaged(): HandmadeReplicas {
      const record = slotRecord(0, viewOf(4, 'X A B D D', [1, 1, 4, 1, 1]), {
        cells: { 0: 'holding' },
        before: viewOf(3, 'X A D D D'),
      });
      const world = new HandmadeReplicas({ degree: 5 }).add('X', { slots: [record] });
      world.restart('X', [{ table: 'items', key: world.keyIn(0) }]);
      return world;
    }

    it('remembers over a restart that the cell must be copied again', () => {
      const world = damaged();
      expect(world.cells('X', 0)).to.equal('l----');
      world.restart('X'); // Before anything else has happened; and the store has the item by now.
      expect(world.cells('X', 0)).to.equal('l----');
    });

    it('counts copies of its own epoch only', () => {
      const world = damaged();
      // D has two cells of this epoch, and keeps a third as of the epoch before. A write of this epoch
      // may be at X, A and B alone.
      let count = 0;
      answerPulls(world, peer => {
        if (peer !== 'D') return null;
        count += 1;
        return same({ epoch: 4, replicas: [3, 4] }, { epoch: 3, replicas: [2] });
      });
      expect(count).to.be.above(0);
      expect(world.cells('X', 0)).to.equal('l----');
    });

    it('answers when a recovery quorum of its epoch has given copies', () => {
      const world = damaged();
      answerPulls(world, peer => {
        if (peer === 'A') return same({ epoch: 4, replicas: [1] });
        return peer === 'D' ? same({ epoch: 4, replicas: [3, 4] }) : null;
      });
      expect(world.cells('X', 0)).to.equal('a----');
    });
  });

  it('sends view.active to the former owner when the copy is complete', () => {
    const world = learning();
    give(world, 'C', same({ epoch: 3, replicas: [2] }));
    give(world, 'A', same({ epoch: 4, replicas: [0] }));
    expect(world.take('C', 'view.active').payload.slots).to.deep.equal([[0, 0]]);
  });
});
