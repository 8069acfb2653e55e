import { expect } from 'chai';
import { toId } from '../../../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { OBSERVE_CONFIG } from '../../../../src/core/replication/observation/observe-contract.ts';
import {
  KEYS_MAX,
  type ObserveSubscribe,
} from '../../../../src/core/replication/observation/observe-message.ts';
import { setKey } from '../../../../src/core/replication/content/set-key.ts';
import { idOf } from '../../transaction/handmade-plans.ts';
import { FIRST_SLOT, HandmadeReplicas, itemOf, slotRecord, viewOf } from '../handmade-replicas.ts';

const VIEW = viewOf(3, 'X B C');
const KEY = new HandmadeReplicas().keyIn(0);
const OBSERVER = { peer: 'T' as PeerId, incarnation: 1, position: toId(0) };

/** X owns a cell of the key; the observer is the test, which confirms nothing by itself. */
function world(): HandmadeReplicas {
  const slots = [slotRecord(0, VIEW, { cells: { 0: 'holding' } })];
  return new HandmadeReplicas().add('X', { slots, items: [itemOf(KEY, 4)] });
}

type Rest = { readonly token?: number | null; readonly dropped?: number[]; readonly key?: string };

function subscribe(
  ids: readonly number[],
  { token = null, dropped = [], key = KEY }: Rest = {},
): ObserveSubscribe {
  const groups = [{ view: VIEW, watches: ids.map(id => ({ id, key, after: 0 })) }];
  return { type: 'observe.subscribe', observer: OBSERVER, stream: 1, token, groups, dropped };
}

function write(counter: number, isDeletion = false) {
  const item = itemOf(KEY, counter, 'w', isDeletion);
  return { type: 'replica.write' as const, view: VIEW, replicas: [0], item };
}

/** Takes what X tells the observer next, as `id:counter`, and confirms it. */
function hear(own: HandmadeReplicas, unknown: number[] = []): string[] {
  own.run(OBSERVE_CONFIG.paceMs);
  const { payload, answer } = own.take('T', 'observe.changes');
  answer({ type: 'observe.changesOk', unknown });
  return payload.changes.map(change => {
    if (change.type === 'moved') return `${change.id} moved`;
    if (change.type === 'reached') return `${change.id} reached ${change.counter}`;
    if (change.type === 'commit') return `${change.id} ${change.items.length} items`;
    return `${change.id}:${change.version?.counter}`;
  });
}

describe('ObserveServer', () => {
  it('batches simultaneous changes into one message', () => {
    const own = world();
    own.ask('X', subscribe([1, 2]), 'observe.subscribeOk');
    expect(hear(own)).to.deep.equal(['1:4', '2:4']);
    for (const counter of [5, 6]) own.ask('X', write(counter));
    expect(hear(own)).to.deep.equal(['1:5', '2:5', '1:6', '2:6']);
  });

  it('as a deputy, reports only the counter that a key has reached, after a delay', () => {
    const own = world();
    const { groups, ...rest } = subscribe([1]);
    const watches = groups[0]!.watches.map(watch => ({ ...watch, isDeputy: true as const }));
    const groupsOfDeputy = [{ view: VIEW, watches }];
    own.ask('X', { ...rest, groups: groupsOfDeputy }, 'observe.subscribeOk');
    own.run(OBSERVE_CONFIG.lateMs);
    expect(hear(own)).to.deep.equal(['1 reached 4']);
    own.ask('X', write(5));
    own.run(OBSERVE_CONFIG.lateMs / 2);
    own.ask('X', write(6));
    expect(() => own.take('T', 'observe.changes')).to.throw('0 of observe.changes');
    own.run(OBSERVE_CONFIG.lateMs / 2);
    expect(hear(own), 'whoever tells of the latest may still do so').to.deep.equal(['1 reached 5']);
    own.run(OBSERVE_CONFIG.lateMs);
    expect(hear(own)).to.deep.equal(['1 reached 6']);
  });

  it('answers moved above its watch limit, and for a key that it does not own', () => {
    const own = world();
    const { observed } = own.keeper('X');
    let token: number | null = null;
    const { watchCountMax } = OBSERVE_CONFIG;
    for (let first = 0; first < watchCountMax; first += KEYS_MAX) {
      const ids = Array.from({ length: KEYS_MAX }, (_, i) => first + i);
      ({ token } = own.ask('X', subscribe(ids, { token }), 'observe.subscribeOk'));
      hear(own);
    }
    own.ask('X', subscribe([10_000, 10_001], { token, dropped: [0] }), 'observe.subscribeOk');
    expect(hear(own)).to.deep.equal(['10000:4', '10001 moved']);
    expect(observed.watchCount).to.equal(watchCountMax);
    const elsewhere = own.keyIn(1);
    own.ask('X', subscribe([10_002], { token, key: elsewhere }), 'observe.subscribeOk');
    expect(hear(own)).to.deep.equal(['10002 moved']);
  });

  it('reports moved to its observers when it is replaced as owner', () => {
    const own = world();
    own.ask('X', subscribe([1]), 'observe.subscribeOk');
    hear(own);
    const groups = [{ slots: FIRST_SLOT, view: viewOf(4, 'Y B C', [4, 1, 1]) }];
    const chosen = groups.map(group => ({ ...group, before: VIEW }));
    own.ask('X', { type: 'view.chosen', groups: chosen });
    own.tellSlots('X', [0]);
    expect(hear(own, [1])).to.deep.equal(['1 moved']);
    expect(own.keeper('X').observed.watchCount).to.equal(0);
  });

  it('drops watches that the observer does not know, and then the empty stream', () => {
    const own = world();
    const { observed } = own.keeper('X');
    const { token } = own.ask('X', subscribe([1, 2]), 'observe.subscribeOk');
    hear(own, [1]);
    expect(observed.watchCount).to.equal(1);
    own.ask('X', subscribe([], { token, dropped: [2] }), 'observe.subscribeOk');
    expect(observed.streamCount).to.equal(0);
    own.ask('X', subscribe([], { token }), 'observe.gone');
    own.ask('X', subscribe([4], { token: token + 1 }), 'observe.gone');
    expect(observed.watchCount).to.equal(0);
  });

  it('reports a commit once, although its outcome is repeated before the values arrive', () => {
    const own = world();
    const key = setKey('room');
    const slot = own.placement.slotOf(key);
    const slots = [slotRecord(slot, VIEW, { cells: { 0: 'holding' } })];
    own.add('X', { slots });
    const watches = [{ id: 1, key, after: 0, range: { from: null, to: null } }];
    const wish = { ...subscribe([]), groups: [{ view: VIEW, watches }] };
    own.ask('X', wish, 'observe.subscribeOk');
    expect(hear(own), 'it begins').to.deep.equal(['1 0 items']);
    const items = ['a', 'b'].map(element => {
      const item = itemOf(key + element, 1, 'M');
      return { ...item, version: { ...item.version, commit: { counter: 1, itemCount: 2 } } };
    });
    const outcome = {
      isCommitted: true,
      items: items.map(item => ({ key: item.key, version: item.version })),
    };
    for (let i = 0; i < 2; i++) {
      own.ask('X', { type: 'transaction.decide', id: idOf(1), outcome });
    }
    for (const { payload, answer } of own.takeAll('B', 'replica.fetch')) {
      const found = items.filter(item => payload.keys.includes(item.key));
      answer({ type: 'replica.fetchOk', items: found, asked: payload.keys.length });
    }
    expect(hear(own)).to.deep.equal(['1 2 items']);
  });

  it('recalls recent versions between two counters, and names keys with an undecided write', () => {
    const own = world();
    for (const counter of [5, 6, 7]) own.ask('X', write(counter));
    const recall = { type: 'observe.recall', holes: [{ key: KEY, after: 4, before: 7 }] } as const;
    const ask = () => own.ask('X', { ...recall, holes: [...recall.holes] }, 'observe.recallOk');
    expect(ask().found.map(({ version }) => version.counter)).to.deep.equal([5, 6]);
    expect(ask().open).to.deep.equal([]);
    const { locks } = own.keeper('X').parts;
    const items = [{ key: KEY, op: 'write', base: 5, group: 0 } as const];
    const id = { manager: OBSERVER.peer, incarnation: 1, counter: 1 };
    const part = locks.open(id, { by: OBSERVER, attempt: 0, groups: [VIEW], items }, own.nowMs);
    locks.lock(part, 0);
    expect(ask().open, 'it may become version 6').to.deep.equal([KEY]);
    own.run(OBSERVE_CONFIG.recentMs * 2);
    expect(ask().found, 'long ago').to.deep.equal([]);
  });
});
