import { expect } from 'chai';
import type { CollectRaiseOk } from '../../../../src/core/replication/replica-message.ts';
import {
  FIRST_SLOT,
  firstOwner,
  HandmadeReplicas,
  itemOf,
  slotRecord,
  versionOf,
  viewOf,
} from '../handmade-replicas.ts';

const VIEW = viewOf(3, 'X B C');
const empty = new HandmadeReplicas();
const [GONE, KEPT] = [0, 1].map(i => empty.keyIn(0, i)) as [string, string];
const DELETED = itemOf(GONE, 5, 'w', true);

/** X has the first cell of slot 0, and with it the collection of what is deleted there. */
function collecting(ageMs = 61_000): HandmadeReplicas {
  const world = firstOwner(VIEW, [itemOf(KEPT, 2)]);
  world.ask('X', { type: 'replica.write', view: VIEW, replicas: [0], item: DELETED });
  world.run(ageMs);
  return world;
}

/** All three own a cell of slot 0 and have the same in it. */
function group(): HandmadeReplicas {
  const world = new HandmadeReplicas().addOwners(VIEW, [DELETED, itemOf(KEPT, 2)]);
  world.run(61_000);
  return world;
}

function raised(world: HandmadeReplicas, replicas: number[], digest?: string): CollectRaiseOk {
  const own = `${world.keeper('X').items.digest(0)} 0 5`;
  return {
    type: 'collect.raiseOk',
    groups: [{ slots: FIRST_SLOT, digest: digest ?? own, replicas }],
  };
}

describe('Collector', () => {
  it('removes a deletion at all owners once their digests match', () => {
    const world = group();
    world.repair('X');
    world.run(100);
    for (const name of ['X', 'B', 'C']) {
      expect(world.keeper(name).items.get(GONE), name).to.equal(null);
      expect(world.storedItem(name, GONE), name).to.equal(undefined);
      expect(world.keeper(name).items.version(KEPT), name).to.deep.equal(versionOf(2));
      expect(world.stored(name, 0), name).to.deep.include({ collected: 5, raised: 5 });
    }
  });

  it('also removes a later deletion whose version is below the floor', () => {
    const world = group();
    world.repair('X');
    world.run(100);
    const young = itemOf(KEPT, 3, 'w', true);
    ['X', 'B', 'C'].forEach((name, replica) => {
      const write = { view: VIEW, replicas: [replica], item: young };
      world.ask(name, { type: 'replica.write', ...write });
    });
    world.run(61_000);
    world.repair('X');
    world.run(100);
    for (const name of ['X', 'B', 'C']) {
      expect(world.keeper(name).items.get(KEPT), name).to.equal(null);
    }
  });

  it('raises the floor first, so that no new key below it is accepted', () => {
    const world = collecting();
    world.repair('X');
    expect(world.take('B', 'collect.raise').payload.groups[0]?.floor).to.equal(5);
    world.run(1);
    expect(world.stored('X', 0)?.raised).to.equal(5);
    const low = { type: 'replica.write' as const, view: VIEW, replicas: [0] };
    const said = world.ask('X', { ...low, item: itemOf(empty.keyIn(0, 2), 5) }, 'replica.no');
    expect(said.reason).to.equal('tooLow');
  });

  it('collects nothing until every cell has answered', () => {
    const world = collecting();
    world.repair('X');
    world.run(1);
    world.take('B', 'collect.raise').answer(raised(world, [1]));
    world.run(100);
    expect(world.keeper('X').items.get(GONE)).to.not.equal(null);
    expect(world.takeAll('B', 'collect.drop')).to.deep.equal([]);
    world.take('C', 'collect.raise').answer(raised(world, [2]));
    world.run(100);
    expect(world.takeAll('B', 'collect.drop')).to.have.length(1);
    expect(world.keeper('X').items.get(GONE)).to.equal(null);
  });

  it('ignores an answer for a cell that its sender does not own', () => {
    const world = collecting();
    world.repair('X');
    world.run(1);
    world.take('B', 'collect.raise').answer(raised(world, [1, 2]));
    world.run(100);
    expect(world.keeper('X').items.get(GONE)).to.not.equal(null);
  });

  it('collects nothing if the digest of one cell differs', () => {
    const world = collecting();
    world.repair('X');
    world.run(1);
    world.take('B', 'collect.raise').answer(raised(world, [1]));
    world.take('C', 'collect.raise').answer(raised(world, [2], 'something else'));
    world.run(100);
    expect(world.keeper('X').items.get(GONE)).to.not.equal(null);
    expect(world.takeAll('B', 'collect.drop')).to.deep.equal([]);
  });

  it('does not collect recent deletions', () => {
    const world = collecting(10_000);
    world.repair('X');
    expect(world.isAsked('collect.raise')).to.equal(false);
  });

  it('runs only at the owner of the first cell', () => {
    const world = group();
    world.repair('B');
    world.run(1_000);
    expect(world.keeper('B').items.get(GONE)).to.not.equal(null);
  });

  it('answers collect.raise neither for a learning cell nor for another epoch', () => {
    const raise = {
      type: 'collect.raise' as const,
      groups: [{ slots: FIRST_SLOT, view: VIEW, floor: 5 }],
    };
    const learning = new HandmadeReplicas().add('X', {
      slots: [slotRecord(0, VIEW, { cells: { 0: 'learning' } })],
    });
    expect(learning.ask('X', raise, 'collect.raiseOk').groups).to.deep.equal([]);
    const world = group();
    const old = [{ slots: FIRST_SLOT, view: viewOf(2, 'X B C'), floor: 5 }];
    expect(world.ask('X', { ...raise, groups: old }, 'collect.raiseOk').groups).to.deep.equal([]);
    expect(world.stored('X', 0)?.raised).to.equal(0);
  });

  describe('on collect.drop', () => {
    const drop = (world: HandmadeReplicas, floor = 5, epoch = 3): void => {
      const view = viewOf(epoch, 'X B C');
      const { collected = 0, raised = 0 } = world.stored('X', 0) ?? {};
      const digest = `${world.keeper('X').items.digest(0)} ${collected} ${raised}`;
      world.ask('X', {
        type: 'collect.drop',
        groups: [{ slots: FIRST_SLOT, view, floor, digest }],
      });
    };
    const raise = (world: HandmadeReplicas): void => {
      world.ask('X', {
        type: 'collect.raise',
        groups: [{ slots: FIRST_SLOT, view: VIEW, floor: 5 }],
      });
    };

    it('keeps the deletion if its floor was not raised first', () => {
      const world = group();
      drop(world);
      expect(world.keeper('X').items.get(GONE)).to.not.equal(null);
      expect(world.keeper('X').slot(0)?.collected).to.equal(0);
    });

    it('keeps the deletion if the request names another epoch', () => {
      const world = group();
      raise(world);
      drop(world, 5, 2);
      expect(world.keeper('X').items.get(GONE)).to.not.equal(null);
    });

    it('stores the floor before it removes the deletion, and keeps the floor over a restart', () => {
      const world = group();
      raise(world);
      const keptBefore = world.kept.length;
      drop(world);
      const tables = world.kept
        .slice(keptBefore)
        .flatMap(({ changes }) => changes.map(({ table }) => table));
      expect(tables).to.deep.equal(['cells', 'items']);
      world.restart('X');
      expect(world.keeper('X').slot(0)?.collected).to.equal(5);
    });

    it('afterwards refuses a delayed older write of the collected key', () => {
      const world = group();
      raise(world);
      drop(world);
      const item = itemOf(GONE, 4); // A copy that was under way for long.
      const said = world.ask(
        'X',
        { type: 'replica.write', view: VIEW, replicas: [0], item },
        'replica.no',
      );
      expect(said.reason).to.equal('tooLow');
      expect(world.keeper('X').items.get(GONE)).to.equal(null);
    });

    it('keeps a deletion that arrived after it reported its digest', () => {
      const world = group();
      raise(world);
      const agreed = `${world.keeper('X').items.digest(0)} 0 5`;
      // Others may have missed it: KEPT is alive there, with a lower version.
      const item = itemOf(KEPT, 3, 'w', true);
      world.ask('X', { type: 'replica.write', view: VIEW, replicas: [0], item });
      const groups = [{ slots: FIRST_SLOT, view: VIEW, floor: 5, digest: agreed }];
      world.ask('X', { type: 'collect.drop', groups });
      expect(world.keeper('X').items.version(KEPT)).to.deep.equal(versionOf(3));
    });
  });
});
