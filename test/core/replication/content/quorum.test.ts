import { expect } from 'chai';
import type { ReplicaNo, ReplicaReadOk } from '../../../../src/core/replication/replica-message.ts';
import type { View } from '../../../../src/core/replication/views/view.ts';
import {
  FIRST_SLOT,
  HandmadeReplicas,
  itemOf,
  slotRecord,
  versionOf,
  viewOf,
} from '../handmade-replicas.ts';

const VIEW = viewOf(3, 'A B C');
const KEY = new HandmadeReplicas().keyIn(0);

function has(
  counter: number | null,
  replicas: number[],
  parts: Partial<ReplicaReadOk> = {},
): ReplicaReadOk {
  return {
    type: 'replica.readOk',
    slot: 0,
    epoch: 3,
    replicas,
    version: counter === null ? null : versionOf(counter),
    floor: 0,
    value: counter === null ? null : itemOf(KEY, counter).value,
    hasValue: counter !== null,
    ...parts,
  };
}

function no(reason: ReplicaNo['reason'], view: View | null = VIEW, floor = 0): ReplicaNo {
  return { type: 'replica.no', reason, view, floor };
}

/** X owns nothing, and knows the view. */
function client(view: View = VIEW, degree = 3): HandmadeReplicas {
  return new HandmadeReplicas({ degree }).add('X', { slots: [slotRecord(0, view)] });
}

function text(value: Uint8Array | null | undefined): string | null {
  return value ? new TextDecoder().decode(value) : null;
}

describe('Quorums', () => {
  it('complete when the owners of a majority of the cells have answered', () => {
    const world = client();
    const call = world.get('X', KEY);
    world.take('A', 'replica.read').answer(has(4, [0]));
    expect(call.result).to.equal(null);
    world.take('B', 'replica.read').answer(has(4, [1]));
    expect(call.result).to.deep.include({ type: 'value', version: versionOf(4) });
  });

  it('do not count a cell that the answering peer does not own', () => {
    const world = client();
    const call = world.get('X', KEY);
    world.take('A', 'replica.read').answer(has(4, [0, 1, 2]));
    expect(call.result).to.equal(null);
  });

  it('count no cell twice, however often its owner answers', () => {
    const world = client(viewOf(3, 'A A A B C'), 5);
    const call = world.get('X', KEY);
    const ask = world.take('A', 'replica.read');
    expect(ask.payload.replicas).to.deep.equal([0, 1, 2]);
    ask.answer(has(4, [0]));
    world.waitFor('A', 'replica.read').answer(has(4, [0]));
    world.waitFor('A', 'replica.read').answer(has(4, [0]));
    expect(call.result).to.equal(null);
    world.take('B', 'replica.read').answer(has(4, [3]));
    expect(call.result).to.equal(null);
    world.take('C', 'replica.read').answer(has(4, [4]));
    expect(call.result).to.not.equal(null);
  });

  it('need a majority of cells where a majority of peers has fewer', () => {
    const world = client(viewOf(3, 'A A A B C'), 5);
    const call = world.get('X', KEY);
    world.take('B', 'replica.read').answer(has(null, [3]));
    world.take('C', 'replica.read').answer(has(null, [4]));
    world.run(1);
    expect(call.result).to.equal(null);
    world.waitFor('A', 'replica.read').answer(has(4, [0, 1, 2]));
    world.run(1);
    expect(world.isAsked('replica.write')).to.equal(true);
  });

  it('restart their count in a newer epoch', () => {
    const world = client();
    const call = world.get('X', KEY);
    const late = world.take('C', 'replica.read');
    world.take('A', 'replica.read').answer(has(4, [0]));
    const view = viewOf(4, 'A B D', [1, 1, 4]);
    world.take('B', 'replica.read').answer(no('moved', view));
    expect(world.epoch('X', 0)).to.equal(4);
    late.answer(has(4, [2])); // In the epoch that is over.
    world.take('B', 'replica.read').answer(has(5, [1], { epoch: 4 }));
    expect(call.result).to.equal(null);
    const again = world.take('A', 'replica.read');
    expect(again.payload.view).to.deep.equal(view);
    again.answer(has(5, [0], { epoch: 4 }));
    expect(call.result).to.deep.include({ version: versionOf(5) });
  });

  it('do not count an answer of another epoch', () => {
    const world = client();
    const call = world.get('X', KEY);
    world.take('A', 'replica.read').answer(has(4, [0]));
    world.take('B', 'replica.read').answer(has(4, [1], { epoch: 2 }));
    expect(call.result).to.equal(null);
  });

  it('retry a busy owner, and fail with noMajority at the deadline', () => {
    const world = client();
    const call = world.get('X', KEY, 1_000);
    world.take('A', 'replica.read').answer(has(4, [0]));
    world.take('B', 'replica.read').answer(no('busy'));
    world.waitFor('B', 'replica.read').answer(no('otherLineage'));
    world.run(1_100);
    expect(call.result).to.deep.equal({ type: 'noMajority', answerCount: 1, neededCount: 2 });
    expect(world.isAsked('replica.read')).to.equal(false);
  });

  it('keep looking for a newer view while owners do not answer', () => {
    const world = client();
    const call = world.get('X', KEY, 20_000);
    const tell = (view: View): void => {
      const groups = [{ slots: FIRST_SLOT, view, holding: [] }];
      world.waitFor(null, 'view.ask').answer({ type: 'view.askOk', groups });
    };
    world.take('A', 'replica.read').answer(has(4, [0]));
    for (const _ of VIEW.owners) tell(VIEW); // B and C are gone: there is no other view yet.
    expect(call.result).to.equal(null);
    tell(viewOf(4, 'A D E'));
    world.take('A', 'replica.read').answer(has(4, [0], { epoch: 4 }));
    world.take('D', 'replica.read').answer(has(4, [1], { epoch: 4 }));
    expect(call.result).to.deep.include({ type: 'value', version: versionOf(4) });
  });

  it('ignore a view of another degree or of an older epoch', () => {
    const world = client();
    const call = world.get('X', KEY);
    world.take('A', 'replica.read').answer(no('moved', viewOf(9, 'A B C D')));
    world.take('B', 'replica.read').answer(no('moved', viewOf(2, 'A B C')));
    expect(world.epoch('X', 0)).to.equal(3);
    expect(call.result).to.equal(null);
  });

  it('look up the view of an unknown slot', () => {
    const world = new HandmadeReplicas().add('X');
    const call = world.get('X', KEY);
    const asked = world.take(null, 'view.ask');
    expect(asked.payload.slots).to.deep.equal([[0, 3]]);
    asked.answer({
      type: 'view.askOk',
      groups: [
        { slots: [[0, 0]], view: VIEW, holding: [] },
        { slots: [[1, 1]], view: viewOf(3, 'A B C D'), holding: [] },
      ],
    });
    world.take('A', 'replica.read').answer(has(null, [0]));
    world.take('C', 'replica.read').answer(has(null, [2]));
    expect(call.result).to.deep.equal({ type: 'value', value: null, version: null, base: 0 });
    expect(world.epoch('X', 1), 'of another degree').to.equal(null);
  });
});

describe('RegisterClient', () => {
  describe('reading', () => {
    it('returns the newest version at once, and repairs outdated replicas in the background', () => {
      const world = client();
      const call = world.get('X', KEY);
      world.take('A', 'replica.read').answer(has(4, [0]));
      expect(call.result).to.equal(null);
      world.take('B', 'replica.read').answer(has(3, [1]));
      expect(call.result).to.deep.include({ type: 'value', version: versionOf(4), base: 4 });
      for (const peer of ['A', 'B', 'C']) {
        expect(world.take(peer, 'replica.write').payload.item).to.deep.equal(itemOf(KEY, 4));
      }
    });

    it('sends no repair if the replicas agree', () => {
      const world = client();
      world.get('X', KEY);
      world.take('A', 'replica.read').answer(has(4, [0]));
      world.take('C', 'replica.read').answer(has(4, [2]));
      world.run(100);
      expect(world.isAsked('replica.write')).to.equal(false);
    });

    it('returns the highest floor as the base of an absent key', () => {
      const world = client();
      const call = world.get('X', KEY);
      world.take('A', 'replica.read').answer(has(null, [0], { floor: 7 }));
      world.take('B', 'replica.read').answer(has(null, [1], { floor: 9 }));
      expect(call.result).to.deep.equal({ type: 'value', value: null, version: null, base: 9 });
    });

    it('checks a counter without fetching the value, and reports whether the key is absent', () => {
      const world = client();
      const found: unknown[] = [];
      for (const counter of [4, null]) {
        world.check('X', KEY, base => found.push(base));
        for (const [replica, peer] of ['A', 'B'].entries()) {
          const question = world.take(peer, 'replica.read');
          expect(question.payload.valueBytesMax).to.equal(0);
          question.answer(has(counter, [replica], { value: null }));
        }
        world.takeAll('C', 'replica.read');
      }
      expect(found).to.deep.equal([
        { base: 4, isAbsent: false },
        { base: 0, isAbsent: true },
      ]);
    });

    it('asks again for the value if no answer has included the newest one', () => {
      const world = client();
      const call = world.get('X', KEY);
      const [first, second] = ['A', 'B'].map(peer => world.take(peer, 'replica.read'));
      const wants = [first, second].map(question => question?.payload.valueBytesMax === 2 ** 20);
      first?.answer(has(4, [0], { value: null }));
      second?.answer(has(4, [1], { value: null }));
      expect(wants.filter(Boolean).length).to.be.at.most(1);
      world.takeAll('C', 'replica.read');
      for (const [replica, peer] of ['A', 'B'].entries()) {
        const again = world.waitFor(peer, 'replica.read');
        expect(again.payload.valueBytesMax).to.equal(2 ** 20);
        again.answer(has(4, [replica]));
      }
      expect(call.result?.type === 'value' && text(call.result.value)).to.equal('4 of w');
    });

    it('returns a newer deletion over an older value, and repairs with it', () => {
      const world = client();
      const call = world.get('X', KEY);
      world.take('A', 'replica.read').answer(has(5, [0], { value: null, hasValue: false }));
      world.take('B', 'replica.read').answer(has(4, [1]));
      expect(call.result).to.deep.equal({
        type: 'value',
        value: null,
        version: versionOf(5),
        base: 5,
      });
      expect(world.take('B', 'replica.write').payload.item).to.deep.equal(
        itemOf(KEY, 5, 'w', true),
      );
    });

    it('serves a local read from the own replica, or else from the first owner that answers', () => {
      const record = slotRecord(0, viewOf(3, 'X B C'), { cells: { 0: 'holding' } });
      const world = new HandmadeReplicas().add('X', { slots: [record], items: [itemOf(KEY, 2)] });
      const call = world.getLocal('X', KEY);
      expect(call.result).to.deep.include({ type: 'value', version: versionOf(2) });
      expect(world.questions).to.deep.equal([]);
      const elsewhere = client();
      const other = elsewhere.getLocal('X', KEY);
      elsewhere.take('B', 'replica.read').answer(has(3, [1]));
      expect(other.result).to.deep.include({ type: 'value', version: versionOf(3) });
    });
  });

  it('reports the version of each replica, and null for replicas that do not answer', () => {
    const world = client();
    const call = world.inspect('X', KEY);
    const [first, second] = ['A', 'B'].map(owner => world.take(owner, 'replica.inspect'));
    first?.answer({
      type: 'replica.inspectOk',
      cell: 0,
      owner: { peer: VIEW.owners[0]!, incarnation: 1, position: world.placement.anchor(0) },
      state: 'active',
      version: versionOf(2),
      hasValue: true,
    });
    second?.answer(null);
    world.run(4_000);
    if (call.result?.type !== 'replicas') throw new Error('no replicas');
    expect(call.result.replicas.map(report => report?.version ?? null)).to.deep.equal([
      versionOf(2),
      null,
      null,
    ]);
  });
});

describe('OwnerPost', () => {
  const view = viewOf(3, 'A A A');

  /** X has no link to A, which owns everything; whoever is asked along the ring does not have it. */
  function lookingFor(): HandmadeReplicas {
    const world = client(view);
    const cells = { 0: 'holding', 1: 'holding', 2: 'holding' } as const;
    world.add('A', { range: [3, 3], slots: [slotRecord(0, view, { cells })] });
    return world;
  }

  it('looks up an owner that is not at the position of its cell, and asks it again', () => {
    const world = lookingFor();
    world.gone.add('A');
    let lostCount = 0;
    world.isLost = (_, to, { type }) => to === 'A' && type === 'replica.read' && lostCount++ === 0;
    const call = world.get('X', KEY);
    world.run(2_900);
    expect(lostCount).to.equal(2);
    expect(call.result?.type).to.equal('value');
  });

  it('sends a request to a linked owner only once', () => {
    const world = lookingFor();
    let askedCount = 0;
    world.isLost = (_, to, { type }) => {
      if (to === 'A' && type === 'replica.read') askedCount += 1;
      return true;
    };
    const call = world.get('X', KEY, 2_000);
    world.run(2_100);
    expect(askedCount).to.equal(1);
    expect(call.result?.type).to.equal('noMajority');
  });

  it('gives up on owners that cannot be found', () => {
    const world = client();
    for (const peer of ['A', 'B', 'C']) world.gone.add(peer);
    const call = world.get('X', KEY, 2_000);
    for (const peer of ['A', 'B', 'C']) world.take(peer, 'replica.read').answer(null);
    world.run(2_100);
    expect(call.result?.type).to.equal('noMajority');
  });
});
