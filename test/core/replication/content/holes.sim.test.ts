import { expect } from 'chai';
import type { Id } from '../../../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type { PeerMessage } from '../../../../src/core/peer/protocol.ts';
import { OBSERVE_CONFIG } from '../../../../src/core/replication/observation/observe-contract.ts';
import { textOf } from '../../../../src/core/replication/locks/plan.ts';
import { compareVersions } from '../../../../src/core/replication/content/version.ts';
import { Random } from '../../../../src/simulation/world/random.ts';
import { SimulatedDisk } from '../../../../src/simulation/world/simulated-disk.ts';
import { SimulatedStore } from '../../../../src/simulation/world/simulated-store.ts';
import type { WriteResult } from '../../../../src/core/transaction/client.ts';
import {
  ballotOf,
  FIRST_SLOT,
  HandmadeReplicas,
  itemOf,
  slotRecord,
  versionOf,
  viewOf,
  type Name,
} from '../handmade-replicas.ts';

/*
 * The holes that earlier systems had, as far as replica groups are concerned. (The numbers that are
 * missing are about transactions, and tested with their roles in `test/core/transaction`.) No view depends
 * on who follows whom on the ring, only on who asks for cells, and what two ask for at once H3 and H8
 * decide.
 */

const VIEW = viewOf(3, 'A B C');
const KEY = new HandmadeReplicas().keyIn(0);

/** A, B and C own a replica of every slot each; D is there, and owns nothing. */
function group(): HandmadeReplicas {
  const world = new HandmadeReplicas();
  for (const [replica, name] of ['A', 'B', 'C'].entries()) {
    world.add(name, {
      range: [replica * 4, replica * 4 + 3],
      slots: [0, 1, 2, 3].map(slot => slotRecord(slot, VIEW, { cells: { [replica]: 'holding' } })),
    });
  }
  world.add('D');
  world.run(100);
  return world;
}

/** Nobody of one side hears anybody of the other. */
function cut(world: HandmadeReplicas, ...side: Name[]): void {
  world.isLost = (from, to) => to === null || side.includes(from) !== side.includes(to);
}

function heal(world: HandmadeReplicas): void {
  world.isLost = () => false;
}

/** The ring gives C's range to D. */
function replaceC(world: HandmadeReplicas): void {
  world.displace('C');
  world.place('D', [8, 11]);
}

function put(world: HandmadeReplicas, name: Name, value: string | null): WriteResult | null {
  const call = world.put(name, KEY, value);
  world.run(3_200);
  return call.result;
}

function get(world: HandmadeReplicas, name: Name): string | null {
  const call = world.get(name, KEY);
  world.run(3_200);
  const { result } = call;
  if (result?.type !== 'value') return `(${result?.type ?? 'nothing'})`;
  return result.value && new TextDecoder().decode(result.value);
}

describe('known failure cases of replica groups', () => {
  it('H1: a write during a change of owners counts votes of one epoch only', () => {
    const world = group();
    const voters = new Map<string, Set<Name>>();
    cut(world, 'A', 'D'); // A locks the key, B and C never hear of it.
    const call = world.put('A', KEY, 'moved', 20_000);
    world.run(500);
    world.isLost = (from, _, payload) => {
      if (payload.type !== 'transaction.vote') return false;
      const isYes = payload.votes.some(({ counter }) => counter !== null);
      const name = textOf(payload.id);
      if (isYes) voters.set(name, (voters.get(name) ?? new Set()).add(from));
      return false;
    };
    replaceC(world);
    world.run(10_000);
    expect(world.epoch('B', 0)).to.equal(4);
    expect(call.result?.type).to.equal('written');
    const committed = world.events.flatMap(({ event }) =>
      event.type === 'transaction.traced' && event.trace.outcome === 'committed'
        ? [event.trace]
        : [],
    )[0];
    if (!committed) throw new Error('nothing was committed');
    const participants = committed.items[0]?.participants;
    expect(participants).to.be.deep.oneOf([
      ['A', 'B', 'C'],
      ['A', 'B', 'D'],
    ]);
    expect(participants).to.include.members([...(voters.get(textOf(committed.id)) ?? ['nobody'])]);
    const version = call.result?.type === 'written' ? call.result.version : null;
    const holders = ['A', 'B', 'D'].filter(
      name => compareVersions(world.keeper(name).items.version(KEY), version) === 0,
    );
    expect(holders.length).to.be.at.least(2);
    expect(get(world, 'D')).to.equal('moved');
  });

  it('H2: a joiner with an empty store neither answers nor votes before it has the data', () => {
    const world = group();
    expect(put(world, 'A', 'old')?.type).to.equal('written');
    // D gets the cell, and nobody’s data.
    world.isLost = (from, _, { type }) => from === 'D' && type === 'replica.pull';
    replaceC(world);
    world.run(6_000);
    expect(world.cells('D', 0)).to.equal('--l');
    const view = viewOf(4, 'A B D', [1, 1, 4]);
    const read = { type: 'replica.read' as const, key: KEY, view, replicas: [2] };
    expect(world.ask('D', { ...read, valueBytesMax: 1_000 }, 'replica.no').reason).to.equal('busy');
    const groups = [{ slots: FIRST_SLOT, view }];
    const ballot = ballotOf(9, 'B');
    const vote = world.ask('D', { type: 'view.prepare', ballot, groups });
    expect(vote.groups).to.deep.equal([]);
    expect(get(world, 'D')).to.equal('old'); // By A and B.
    heal(world);
    world.run(3_000);
    expect(world.cells('D', 0)).to.equal('--a');
    expect(world.keeper('D').items.get(KEY)).to.not.equal(null);
  });

  it('H3: of two peers that claim one replica, only the owner in the current view counts', () => {
    const world = group();
    cut(world, 'C');
    replaceC(world);
    world.run(8_000);
    expect(world.cells('D', 0)).to.equal('--a');
    expect(world.cells('C', 0), 'it does not know').to.equal('--a');
    expect(put(world, 'C', 'by C alone')?.type).to.be.oneOf(['noMajority', 'unknown']);
    expect(put(world, 'D', 'by the group')?.type).to.equal('written');
    heal(world);
    expect(get(world, 'C')).to.equal('by the group');
    world.run(3_000);
    expect(world.cells('C', 0)).to.equal('---');
  });

  it('H4: the minority side of a network partition cannot form its own view', () => {
    const world = group();
    world.add('E');
    cut(world, 'C', 'E');
    world.place('C', [8, 3]);
    world.place('E', [4, 7]); // Their ring is closed: all cells are C’s and E’s.
    world.run(30_000);
    expect(world.epoch('C', 0)).to.equal(3);
    expect(world.cells('E', 0)).to.equal('---');
    expect(put(world, 'C', 'smaller')?.type).to.be.oneOf(['noMajority', 'unknown']);
    expect(put(world, 'A', 'larger')?.type).to.equal('written');
    expect(world.events.some(({ event }) => event.type === 'replica.waiting')).to.equal(true);
  });

  it('H5: a replaced owner that restarts reads the current value, and drops its cell', () => {
    const world = group();
    expect(put(world, 'A', 'old')?.type).to.equal('written');
    world.crash('C');
    replaceC(world);
    world.run(8_000);
    expect(put(world, 'A', 'new')?.type).to.equal('written');
    world.restart('C');
    expect(world.cells('C', 0), 'it believes itself active').to.equal('--a');
    expect(get(world, 'C')).to.equal('new');
    expect(world.cells('C', 0)).to.equal('---');
  });

  it('H6: a cell keeps its promise over a restart, and does not vote if its record is damaged', () => {
    const world = group();
    const ballot = ballotOf(9, 'D');
    const groups = [{ slots: FIRST_SLOT, view: VIEW }];
    world.ask('A', { type: 'view.prepare', ballot, groups });
    world.crash('A');
    world.restart('A');
    const low = world.ask('A', { type: 'view.prepare', ballot: ballotOf(8, 'C'), groups });
    expect(low.refused).to.deep.equal([{ slots: [[0, 0]], promised: ballot }]);
    // Without its record it has no vote in that epoch any more.
    world.restart('A', [{ table: 'cells', key: '0' }]);
    const lost = world.ask('A', { type: 'view.prepare', ballot: ballotOf(1, 'C'), groups });
    expect(lost.groups).to.deep.equal([]);
    world.run(10_000);
    expect(world.cells('A', 0), 'after a change of its own').to.equal('a--');
    expect(world.epoch('A', 0)).to.be.above(3);
  });

  it('H8: concurrent proposers after a false suspicion choose one view for each epoch', () => {
    for (const nth of [3, 4, 5]) {
      const world = group();
      const chosen = new Map<number, string>();
      world.add('E');
      let count = 0;
      // Answers and questions that get lost make them meet in every phase.
      world.isLost = (_, to, { type }) =>
        type.startsWith('view.') && type !== 'view.ask' && to !== null && ++count % nth === 0;
      world.place('D', [8, 11]);
      world.place('E', [8, 11]);
      for (let i = 0; i < 100; i++) {
        world.run(5);
        for (const name of ['A', 'B', 'C', 'D', 'E']) {
          const view = world.keeper(name).slot(0)?.view;
          if (!view) continue;
          const text = JSON.stringify([view.owners, view.since]);
          expect(chosen.get(view.epoch) ?? text, `epoch ${view.epoch}`).to.equal(text);
          chosen.set(view.epoch, text);
        }
      }
      expect(chosen.size).to.be.above(1);
    }
  });

  it('H15: a reader with an outdated view learns the current one, and succeeds', () => {
    const world = group();
    expect(put(world, 'A', 'value')?.type).to.equal('written');
    replaceC(world);
    world.run(8_000);
    const stale = slotRecord(0, VIEW);
    world.add('client', { slots: [stale] });
    world.crash('C');
    world.crash('A');
    expect(get(world, 'client')).to.equal('value');
    expect(world.epoch('client', 0)).to.equal(4);
  });

  it('H16: repeated answers count once, and a repeated write is stored once', () => {
    const world = group();
    world.crash('B');
    world.crash('C');
    const call = world.get('A', KEY, 2_000);
    world.run(2_100);
    expect(call.result).to.deep.equal({ type: 'noMajority', answerCount: 1, neededCount: 2 });
    const version = versionOf(1, 'A');
    const item = { ...itemOf(KEY, 1, 'A'), version };
    const write = { type: 'replica.write' as const, view: VIEW, replicas: [0], item };
    for (let i = 0; i < 2; i++) {
      expect(world.ask('A', write, 'replica.writeOk').replicas).to.deep.equal([0]);
    }
    expect(world.keeper('A').items.size).to.equal(1);
  });

  it('H17: a key that is deleted, collected and written again gets a higher counter', () => {
    const world = group();
    expect(put(world, 'A', 'first')?.type).to.equal('written');
    const deleted = put(world, 'B', null);
    if (deleted?.type !== 'written') throw new Error('not deleted');
    const late = {
      type: 'replica.write' as const,
      view: VIEW,
      item: itemOf(KEY, 1),
    };
    world.run(61_000);
    for (const name of ['A', 'B', 'C']) {
      world.repair(name);
      world.run(200);
    }
    world.repair('A');
    world.run(200);
    for (const name of ['A', 'B', 'C']) {
      expect(world.keeper(name).items.get(KEY), name).to.equal(null);
    }
    expect(world.ask('B', { ...late, replicas: [1] }, 'replica.no').reason).to.equal('tooLow');
    const again = put(world, 'C', 'again');
    if (again?.type !== 'written') throw new Error('not written again');
    expect(again.version.counter).to.be.above(deleted.version.counter);
    expect(get(world, 'A')).to.equal('again');
  });

  it('H19: a majority counts cells, not peers, when one peer owns several cells', () => {
    const view = viewOf(3, 'A A B');
    const world = new HandmadeReplicas();
    const cells = { 0: 'holding', 1: 'holding' } as const;
    world.add('A', { range: [0, 7], slots: [slotRecord(0, view, { cells })] });
    world.add('B', { range: [8, 11], slots: [slotRecord(0, view, { cells: { 2: 'holding' } })] });
    world.crash('B');
    expect(put(world, 'A', 'two of three')?.type).to.equal('written');
    world.restart('B');
    world.crash('A');
    expect(get(world, 'B')).to.equal('(noMajority)');
    expect(world.getLocal('B', KEY).result?.type, 'what is here can be had').to.equal('value');
    world.restart('A');
    expect(get(world, 'B')).to.equal('two of three');
  });

  it('H20: data is available again once a majority of the crashed owners has restarted', () => {
    const world = group();
    expect(put(world, 'A', 'kept')?.type).to.equal('written');
    for (const name of ['A', 'B', 'C']) world.crash(name);
    world.run(120_000);
    world.restart('C');
    world.run(10_000);
    expect(get(world, 'C'), 'a minority says nothing').to.equal('(noMajority)');
    world.restart('B');
    expect(get(world, 'C')).to.equal('kept');
    expect(put(world, 'B', 'more')?.type).to.equal('written');
    world.restart('A');
    expect(get(world, 'A')).to.equal('more');
  });

  it('H21: an owner that was cut off with an accepted proposal adopts the view chosen without it', () => {
    const world = group();
    const proposal = { owners: ['A', 'B', 'E'] as PeerId[], since: [1, 1, 4] };
    const groups = [{ slots: FIRST_SLOT, view: VIEW, proposal }];
    const accept = { type: 'view.accept' as const, ballot: ballotOf(1, 'E'), groups };
    world.ask('C', accept, 'view.acceptOk');
    cut(world, 'C');
    replaceC(world);
    world.run(120_000);
    expect(put(world, 'A', 'meanwhile')?.type).to.equal('written');
    const { view } = world.keeper('A').slot(0)!;
    heal(world);
    world.run(20_000);
    // What only C had accepted was never chosen; the change that was stands.
    expect(world.keeper('C').slot(0)?.view).to.deep.equal(view);
    expect(world.cells('C', 0)).to.equal('---');
    expect(get(world, 'C')).to.equal('meanwhile');
  });

  it('H23: an owner that is replaced before it has the data serves no copy, and no data is lost', () => {
    const world = group();
    expect(put(world, 'A', 'value')?.type).to.equal('written');
    world.isLost = (from, _, { type }) => from === 'D' && type === 'replica.pull';
    replaceC(world);
    world.run(5_000);
    expect(world.cells('D', 0)).to.equal('--l');
    world.add('E', { range: [8, 11] });
    world.displace('D');
    world.run(12_000);
    expect(world.cells('E', 0)).to.equal('--a');
    expect(world.keeper('E').items.get(KEY)).to.not.equal(null);
    const pulled = world.answered.filter(
      ({ by, answer }) =>
        by === 'D' && answer.type === 'replica.pullOk' && answer.holders.length > 0,
    );
    expect(pulled).to.deep.equal([]);
    expect(get(world, 'E')).to.equal('value');
  });

  it('H24: an owner at its stream limit refuses further observers, which still get every change', () => {
    const world = group();
    const [roomCount, key] = [OBSERVE_CONFIG.streamCountMax, KEY];
    for (let i = 0; i < roomCount; i++) {
      const observer = { peer: `stranger ${i}` as PeerId, incarnation: 1, position: 0 as Id };
      const groups = [{ view: VIEW, watches: [{ id: 1, key, after: 0 }] }];
      const subscribe = { observer, stream: 1, token: null, groups, dropped: [] };
      world.ask('A', { type: 'observe.subscribe', ...subscribe });
    }
    world.add('E');
    for (const name of ['D', 'E']) world.observe(name, key);
    world.run(3_000);
    expect(world.count('observe.tooManyStreams'), 'A has no room').to.be.above(0);
    for (const text of ['one', 'two']) expect(put(world, 'B', text)?.type).to.equal('written');
    world.run(1.5 * OBSERVE_CONFIG.leaseMs);
    // Those that are heard of no more are forgotten, and there is room for others.
    expect(world.keeper('A').observed.streamCount).to.equal(0);
    world.add('F').observe('F', key);
    world.run(3_000);
    expect(world.keeper('A').observed.streamCount).to.equal(1);
    expect(put(world, 'C', 'three')?.type).to.equal('written');
    for (const name of ['D', 'E']) {
      const told = world.events.flatMap(({ of, event }) =>
        of === name && event.type === 'observe.changed'
          ? [{ text: event.value && new TextDecoder().decode(event.value), isGap: event.isGap }]
          : [],
      );
      const expected = ['one', 'two', 'three'].map(text => ({ text, isGap: false }));
      expect(told, name).to.deep.equal(expected);
    }
  });

  it('H25: messages of another lineage or degree change neither the views nor the data of a peer', () => {
    const world = group();
    expect(put(world, 'A', 'value')?.type).to.equal('written');
    const before = JSON.stringify([...world.keeper('A').slots()]);
    const elsewhere = { ...viewOf(99, 'Z Z Z'), lineage: { foundedAtMs: 1, id: 'Z' as PeerId } };
    const wide = viewOf(99, 'Z Z Z Z');
    for (const view of [elsewhere, wide]) {
      const slots: [number, number][] = [[0, 9]];
      const ballot = ballotOf(99, 'Z');
      const { owners, since } = view;
      const digests = Array.from({ length: 10 }, () => 'x');
      const read = { key: KEY, view, replicas: [0, 7] };
      world.throwAt('A', { type: 'view.ask', slots });
      world.throwAt('A', { type: 'view.prepare', ballot, groups: [{ slots, view }] });
      const proposal = { owners, since };
      world.throwAt('A', { type: 'view.accept', ballot, groups: [{ slots, view, proposal }] });
      world.throwAt('A', { type: 'view.chosen', groups: [{ slots, view, before: view }] });
      world.throwAt('A', { type: 'view.active', slots });
      world.throwAt('A', { type: 'replica.pull', groups: [{ slots, view }], digests, after: KEY });
      world.throwAt('A', { type: 'replica.read', ...read, valueBytesMax: 1_000 });
      const item = itemOf(KEY, 99, 'Z', true);
      world.throwAt('A', { type: 'replica.write', view, replicas: [0], item });
      world.throwAt('A', { type: 'replica.inspect', cell: 99, key: KEY });
      world.throwAt('A', { type: 'collect.raise', groups: [{ slots, view, floor: 99 }] });
      const groups = [{ slots, view, floor: 99, digest: 'x' }];
      world.throwAt('A', { type: 'collect.drop', groups });
    }
    world.run(1_000);
    expect(JSON.stringify([...world.keeper('A').slots()])).to.equal(before);
    expect(get(world, 'A')).to.equal('value');
    expect(world.count('view.strangeSlot')).to.be.above(0);
  });

  it('a superseded run can neither write to its store nor acknowledge a write', () => {
    const store = new SimulatedStore();
    const sent: PeerMessage[] = [];
    const due: (() => void)[] = [];
    let lostCount = 0;
    const world = {
      random: new Random(1),
      placement: () => null,
      count: () => {},
      lose: () => void (lostCount += 1),
      after: (_: number, happening: () => void) => void due.push(happening),
      send: (_: PeerId, message: PeerMessage) => void sent.push(message),
    };
    const open = () => {
      const { incarnation } = store.open();
      return new SimulatedDisk({ store, incarnation, writeMsMax: 1 }, world);
    };
    const promise = {
      type: 'route.answer',
      request: 1,
      trail: [],
      payload: { type: 'replica.writeOk', slot: 0, epoch: 3, replicas: [0] },
    } as unknown as PeerMessage;
    const change = (value: string) => [{ table: 'items' as const, key: KEY, value }];
    const former = open();
    former.persist(change('former'), 'strict');
    former.send('B' as PeerId, promise, 'durable');
    const present = open(); // Somebody else takes the peer over, while the former run lives on.
    present.persist(change('present'), 'strict');
    present.send('B' as PeerId, promise, 'durable');
    for (const happening of due.splice(0)) happening();
    expect(store.get('items', KEY)).to.equal('present');
    expect(sent).to.have.length(1);
    former.persist(change('former'), 'strict');
    former.send('B' as PeerId, promise, 'durable');
    for (const happening of due.splice(0)) happening();
    expect(store.get('items', KEY)).to.equal('present');
    expect(sent).to.have.length(1);
    expect(lostCount, 'the former run is told').to.equal(1);
  });
});
