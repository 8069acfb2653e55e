import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type { LastWordsMessage } from '../../../../src/core/replication/views/last-words-message.ts';
import { ballotOf, HandmadeReplicas, slotRecord, viewOf, type Name } from '../handmade-replicas.ts';

const SLOTS = [0, 1, 2, 3];

/**
 * Peers that own these cells of every slot, in order: `AABB` gives half of them to each of two. The
 * ring has each where its cells are. `absent` are the test's to play.
 */
function worldOf(owners: string, absent: Name = ''): HandmadeReplicas {
  const world = new HandmadeReplicas({ degree: owners.length });
  const ofCells = owners.split('');
  const view = viewOf(3, ofCells.join(' '));
  for (const name of new Set(ofCells)) {
    if (absent.includes(name)) continue;
    const [first, last] = [owners.indexOf(name), owners.lastIndexOf(name)];
    const own = ofCells.flatMap((owner, replica) => (owner === name ? [replica] : []));
    const cells = Object.fromEntries(own.map(replica => [replica, 'holding' as const]));
    world.add(name, {
      range: [4 * first, 4 * last + 3],
      slots: SLOTS.map(slot => slotRecord(slot, view, { cells })),
    });
  }
  world.run(50);
  return world;
}

/** What `from` would say to `to`, with something else in it. */
function wordsOf(
  world: HandmadeReplicas,
  [from, to]: [Name, Name],
  changed: Partial<LastWordsMessage> = {},
): LastWordsMessage {
  const words = world.keeper(from).parts.lastWords.to(to as PeerId, world.incarnation(to));
  if (!words) throw new Error(`${from} must not say goodbye to ${to}`);
  return { ...words, ...changed };
}

/** `from` ends on purpose, and tells these. */
function leave(
  world: HandmadeReplicas,
  from: Name,
  to: readonly Name[],
  changed: Partial<LastWordsMessage> = {},
): void {
  const words = to.map(name => wordsOf(world, [from, name], changed));
  const run = world.incarnation(from);
  world.crash(from);
  for (const [i, name] of to.entries()) {
    world.meet(name, from, run);
    world.hear(name, from, words[i] as LastWordsMessage);
  }
}

const written = (world: HandmadeReplicas, name: Name): string | undefined => {
  const call = world.put(name, world.keyIn(0), 'new', 2_500);
  world.run(2_600);
  return call.result?.type;
};

describe('last words', () => {
  it('let the remaining owner take over a slot at once on demand, and the other slots later', () => {
    const world = worldOf('AABB');
    leave(world, 'B', ['A']);
    const call = world.get('A', world.keyIn(0));
    world.run(1_500);
    expect(call.result?.type).to.equal('value');
    expect(world.cells('A', 0)).to.equal('aaaa');
    expect(world.epoch('A', 1)).to.equal(3);
    expect(written(world, 'A')).to.equal('written');
    world.run(5_000);
    expect(world.epoch('A', 1), 'after some time all else follows').to.equal(4);
  });

  it('leave the views unchanged if their sender reloads in time', () => {
    const world = worldOf('AABB');
    leave(world, 'B', ['A']);
    world.run(2_500);
    world.restart('B');
    world.meet('A', 'B', 2);
    world.run(10_000);
    expect(SLOTS.map(slot => world.epoch('A', slot))).to.deep.equal([3, 3, 3, 3]);
    expect(written(world, 'A')).to.equal('written');
  });

  it('are required: the junior cannot take over from a senior that crashed without them', () => {
    const world = worldOf('BBAA');
    world.crash('B');
    expect(written(world, 'A')).to.equal('noMajority');
    world.run(20_000);
    expect(world.epoch('A', 0)).to.equal(3);
  });

  it('take their sender off the list of awaited peers, unlike a crash', () => {
    const world = worldOf('BBAA'); // B is the senior.
    expect(world.keeper('A').awaited().peers).to.deep.equal([]);
    world.crash('B');
    expect(world.keeper('A').awaited().peers).to.deep.equal(['B']);
    world.restart('B');
    leave(world, 'B', ['A']);
    expect(world.keeper('A').awaited().peers).to.deep.equal([]);
  });

  it('stay valid over a restart of their receiver', () => {
    const world = worldOf('AABB');
    leave(world, 'B', ['A']);
    world.restart('A');
    expect(written(world, 'A')).to.equal('written');
  });

  const useless: [string, Partial<LastWordsMessage>][] = [
    ['if they address an earlier run of the receiver', { to: 0 }],
    ['if they come from an earlier run of the sender', { incarnation: 0 }],
    ['if they come from another lineage', { lineage: { foundedAtMs: 9, id: 'other' as PeerId } }],
    ['if their sender knew a newer view', { epochs: [{ slots: [[0, 3]], epoch: 4 }] }],
    ['for a slot that they do not list', { epochs: [{ slots: [[1, 3]], epoch: 3 }] }],
  ];
  for (const [what, changed] of useless) {
    it(`are ignored ${what}`, () => {
      const world = worldOf('AABB');
      leave(world, 'B', ['A'], changed);
      expect(written(world, 'A')).to.equal('noMajority');
      expect(world.epoch('A', 0)).to.equal(3);
    });
  }

  it('do not help remaining owners whose cells do not intersect every majority', () => {
    const world = worldOf('ABB');
    leave(world, 'B', ['A']);
    expect(written(world, 'A')).to.equal('noMajority');
    expect(world.epoch('A', 0)).to.equal(3);
  });

  it('require all remaining owners to accept, with a ballot above the promise of their sender', () => {
    const world = worldOf('ABCC');
    world.isLost = (_, to, { type }) => to === 'B' && type === 'view.accept';
    leave(world, 'C', ['A'], { promised: ballotOf(70, 'C') });
    expect(written(world, 'A')).to.equal('noMajority');
    expect(world.epoch('A', 0), 'B has not accepted').to.equal(3);
    world.isLost = () => false;
    world.run(10_000);
    expect(world.epoch('A', 0)).to.equal(4);
    const counters = world.answered.flatMap(({ by, request }) =>
      by === 'B' && request.type === 'view.accept' ? [request.ballot.counter] : [],
    );
    expect(Math.min(...counters)).to.be.above(70);
  });

  it('do not complete an attempt whose ballot is below the promise of their sender', () => {
    const world = worldOf('ABCC', 'BC');
    const words = wordsOf(world, ['A', 'A'], { promised: ballotOf(70, 'C') });
    world.gone.add('C');
    world.place('A', [0, 15]);
    const late = world.waitFor('B', 'view.prepare');
    world.meet('A', 'C', 1);
    world.hear('A', 'C', words);
    const { slots } = late.payload.groups[0] as { slots: [number, number][] };
    const promise = { slots, replicas: [1], accepted: null };
    late.answer({ type: 'view.prepareOk', groups: [promise], refused: [], newer: [] });
    world.run(100);
    expect(world.takeAll('B', 'view.accept')).to.deep.equal([]);
    const next = world.waitFor('B', 'view.prepare').payload.ballot.counter;
    expect(next).to.be.above(70);
  });

  describe('while A takes the cell of B, which has left', () => {
    const slots: [number, number][] = [[0, 3]];
    const nothingElse = { refused: [], newer: [] };

    /** D has promised, and C is silent. */
    function begun() {
      const world = worldOf('ABCD', 'BCD');
      const leaves = (name: Name, promised: LastWordsMessage['promised'] = null): void => {
        const epochs = [{ slots, epoch: 3 }];
        world.gone.add(name);
        world.meet('A', name, 1);
        world.hear('A', name, wordsOf(world, ['A', 'A'], { promised, epochs }));
      };
      leaves('B');
      world.place('A', [0, 7]);
      const { payload, answer } = world.waitFor('D', 'view.prepare');
      const groups = [{ slots, replicas: [3], accepted: null }];
      answer({ type: 'view.prepareOk', groups, ...nothingElse });
      world.run(10);
      return { world, leaves, ballot: payload.ballot };
    }

    /** C leaves after a promise to A. D accepts, and answers the request for its data. */
    function chosen(mark: { isFrozen?: true }): HandmadeReplicas {
      const { world, leaves, ballot } = begun();
      leaves('C', ballot);
      const accept = world.take('D', 'view.accept');
      expect(accept.payload.ballot).to.deep.equal(ballot);
      accept.answer({ type: 'view.acceptOk', groups: [{ slots, replicas: [3] }], ...nothingElse });
      const holders = [{ slots, epoch: 3, replicas: [3] }];
      const rest = { newer: [], different: [], pending: [], ends: [], ...mark };
      const pull = world.take('D', 'replica.pull');
      pull.answer({ type: 'replica.pullOk', holders, same: slots, ...rest });
      world.run(10);
      expect(world.epoch('A', 0)).to.equal(4);
      return world;
    }

    it('let A complete its attempt when C leaves too, without a third round trip', () => {
      expect(chosen({ isFrozen: true }).cells('A', 0)).to.equal('aa--');
    });

    it('do not make A count an early copy that is not marked as frozen', () => {
      expect(chosen({}).cells('A', 0)).to.equal('al--');
    });

    it('make an owner serve an early copy only of a frozen slot', () => {
      const view = viewOf(3, 'A B C D');
      const accepted = { ballot: ballotOf(1, 'A'), proposal: viewOf(4, 'A A C D') };
      const cells = { 3: 'holding' } as const;
      const world = new HandmadeReplicas({ degree: 4 }).add('D', {
        slots: [slotRecord(0, view, { cells }), slotRecord(1, view, { cells, accepted })],
      });
      const groups = [{ slots: [[0, 1]] as [number, number][], view }];
      const pull = { groups, digests: ['', ''], after: null, wantsFrozen: true } as const;
      expect(world.ask('D', { type: 'replica.pull', ...pull })).to.deep.include({
        holders: [{ slots: [[1, 1]], epoch: 3, replicas: [3] }],
        isFrozen: true,
      });
    });
  });

  it('do not let a peer that owns no cell of the slot change its view', () => {
    const world = worldOf('BBAA'); // B is the senior.
    const view = viewOf(3, 'B B A A');
    world.add('D', { slots: SLOTS.map(slot => slotRecord(slot, view)) });
    leave(world, 'B', ['D']);
    world.place('D', [0, 7]);
    world.run(10_000);
    const tried = world.answered.filter(({ request }) => request.type === 'view.prepare');
    expect(tried.length).to.be.above(0);
    expect(world.epoch('A', 0)).to.equal(3);
  });

  it('are not sent to a peer until its own last words are deleted from disk', () => {
    const world = worldOf('AABB');
    leave(world, 'B', ['A']);
    world.restart('B');
    const { lastWords } = world.keeper('A').parts;
    world.meet('A', 'B', 2);
    expect(lastWords.to('B' as PeerId, 2)).to.equal(null);
    world.run(5);
    expect(lastWords.to('B' as PeerId, 2)).to.not.equal(null);
    expect(world.storedMeta('A', 'lastWords')).to.equal(undefined);
  });

  it('lead to a view that is used only after it is on disk', () => {
    const world = worldOf('AABB');
    leave(world, 'B', ['A']);
    world.isLost = (_, __, { type }) => type === 'view.keep';
    world.run(10_000);
    expect(world.stored('A', 0)?.view.epoch).to.equal(4);
    expect(world.epoch('A', 0)).to.equal(3);
    expect(world.cells('A', 0)).to.equal('ff--');
    world.restart('A');
    expect(world.epoch('A', 0)).to.equal(4);
  });

  it('name the newest view on disk, even before it is in use', () => {
    const world = worldOf('AABB');
    leave(world, 'B', ['A']);
    const call = world.get('A', world.keyIn(0));
    for (let i = 0; i < 100 && world.epoch('A', 0) === 3; i++) {
      const epoch = world.stored('A', 0)?.view.epoch;
      const told = wordsOf(world, ['A', 'B']).epochs.find(({ slots }) => slots[0]?.[0] === 0);
      expect(told?.epoch, 'as it is on disk').to.equal(epoch);
      world.run(1);
    }
    world.run(1_500);
    expect(call.result?.type).to.equal('value');
  });
});
