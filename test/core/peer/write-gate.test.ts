import { expect } from 'chai';
import { TabringError } from '../../../src/core/kernel/errors.ts';
import type { Change, Durability, Hold, PeerId } from '../../../src/core/kernel/machine.ts';
import { holdOf, type PeerMessage, type RoutedPayload } from '../../../src/core/peer/protocol.ts';
import { Placement } from '../../../src/core/replication/views/placement.ts';
import { blockKey, blockOf } from '../../../src/core/replication/views/slot-records.ts';
import { MemoryStore } from '../../../src/runtime/store/memory-store.ts';
import { PageGateStore } from '../../../src/runtime/store/gate-store.ts';
import { WriteGate } from '../../../src/core/peer/write-gate.ts';
import { StillClock } from '../../runtime/still-clock.ts';

const OTHER = 'other' as PeerId;
const FULL = new TabringError('store-full', 'no room');
const placement = new Placement({ degree: 4, slotCount: 1_024 });
const turn = (): Promise<void> => new Promise(resolve => setTimeout(resolve));

/** A store with a switch. `written` is what it took, in order. */
class SwitchedStore extends MemoryStore {
  problem: TabringError | null = null;
  readonly written: unknown[] = [];

  override async write(changes: readonly Change[], durability: Durability): Promise<void> {
    if (this.problem) throw this.problem;
    await super.write(changes, durability);
    this.written.push(...changes.map(({ key, value }) => value && key));
  }
}

/** Its reserve takes what `makeRoom` writes. */
class ReservedStore extends SwitchedStore {
  makeRoom(changes: readonly Change[]): Promise<void> {
    return MemoryStore.prototype.write.call(this, changes, 'strict');
  }
}

async function setUp(store = new SwitchedStore()) {
  await store.open();
  const clock = new StillClock();
  const sent: PeerMessage[] = [];
  const told: string[] = [];
  const gate = new WriteGate({
    store: new PageGateStore(store),
    after: (delayMs, callback) => clock.after(delayMs, callback),
    placement: () => placement,
    send: (_, message) => sent.push(message),
    count: () => undefined,
    onFull: error => told.push(error.code),
    onRoom: () => told.push('room'),
    onLost: error => told.push(`lost: ${error.code}`),
  });
  const send = (to: PeerId, message: PeerMessage): void => {
    const hold: Hold = message.type === 'route.answer' ? holdOf(message.payload, true) : 'none';
    gate.send(to, message, hold);
  };
  return { gate, send, store, clock, sent, told };
}

function change(key: string, bytes = 1): Change {
  const version = { counter: 1, writer: OTHER, incarnation: 1 };
  return { table: 'items', key, value: { key, version, value: new Uint8Array(bytes) } };
}

/** The answer to a write of this key. */
function writeOk(key: string): PeerMessage {
  const slot = placement.slotOf(key);
  const payload: RoutedPayload = { type: 'replica.writeOk', slot, epoch: 1, replicas: [0] };
  return { type: 'route.answer', request: 1, trail: [OTHER], payload };
}

describe('WriteGate', () => {
  it('holds an acknowledgement until earlier writes are durable, but lets a ping pass', async () => {
    const { gate, send, sent } = await setUp();
    const ping: PeerMessage = { type: 'detector.ping', sentMs: 1 };
    gate.write([change('a')], 'strict');
    send(OTHER, writeOk('a'));
    send(OTHER, ping);
    expect(sent).to.deep.equal([ping]);
    await turn();
    expect(sent).to.deep.equal([ping, writeOk('a')]);
    send(OTHER, writeOk('a'));
    expect(sent).to.have.length(3);
  });

  it('overlaps writes to a vault, and holds each acknowledgement until its own write ends', async () => {
    const underWay: { keys: string[]; end: () => void }[] = [];
    const write = (changes: readonly Change[]) =>
      new Promise<void>(end => underWay.push({ keys: changes.map(({ key }) => key), end }));
    const vault = Object.assign(new SwitchedStore(), { isVault: true, write });
    const { gate, send, sent, clock } = await setUp(vault);
    for (const key of ['a', 'b', 'c']) {
      gate.write([change(key)], 'strict');
      send(OTHER, writeOk(key));
    }
    clock.ring();
    expect(underWay.map(({ keys }) => keys)).to.eql([['a'], ['b', 'c']]);
    for (const [i, count] of [1, 3].entries()) {
      underWay[i]!.end();
      await turn();
      expect(sent).to.have.length(count);
    }
    clock.ring();
    expect(underWay).to.have.length(2);
  });

  it('reports a full store only if freeing its deleted values does not help', async () => {
    for (const problemAfter of [null, FULL]) {
      const store = new ReservedStore();
      store.makeRoom = async () => void (store.problem = problemAfter);
      const { gate, told } = await setUp(store);
      store.problem = FULL;
      gate.write([change('a', 20_000)], 'strict');
      await turn();
      expect(told).to.deep.equal([problemAfter ? 'store-full' : 'room']);
    }
  });

  describe('with relaxed writes', () => {
    /** And notes each call of the store: how durable, and what. */
    async function setUpNoted() {
      const parts = await setUp();
      const { store } = parts;
      const calls: string[] = [];
      const write = store.write.bind(store);
      store.write = (changes, durability) => {
        calls.push([durability, ...changes.map(({ key }) => key)].join(' '));
        return write(changes, durability);
      };
      return { ...parts, calls };
    }

    it('writes them after a delay, and makes them durable before an acknowledgement', async () => {
      const { gate, send, clock, sent, calls } = await setUpNoted();
      gate.write([change('a')], 'relaxed');
      await turn();
      expect(calls).to.deep.equal([]);
      clock.ring();
      await turn();
      expect(calls).to.deep.equal(['relaxed a']);
      send(OTHER, writeOk('a'));
      expect(sent).to.deep.equal([]);
      await turn();
      expect(sent).to.deep.equal([writeOk('a')]);
      send(OTHER, writeOk('a'));
      expect(sent, 'nothing was written since').to.have.length(2);
      expect(calls).to.deep.equal(['relaxed a', 'strict']);
    });

    it('adds them to the next strict write, each record once', async () => {
      const { gate, send, clock, sent, calls } = await setUpNoted();
      for (const key of ['a', 'b', 'a']) gate.write([change(key)], 'relaxed');
      gate.write([change('c')], 'strict');
      send(OTHER, writeOk('c'));
      await turn();
      expect(calls).to.deep.equal(['strict a b c']);
      expect(sent).to.have.length(1);
      clock.ring();
      await turn();
      expect(calls).to.have.length(1);
    });

    it('holds a decideOk until the next strict write or the timer', async () => {
      const { gate, send, clock, sent, calls } = await setUpNoted();
      const done: PeerMessage = {
        type: 'route.answer',
        request: 1,
        trail: [OTHER],
        payload: { type: 'transaction.decideOk', done: [] },
      };
      gate.write([change('a')], 'relaxed');
      send(OTHER, done);
      await turn();
      expect(calls).to.deep.equal([]);
      gate.write([change('b')], 'strict');
      await turn();
      expect(sent).to.deep.equal([done]);
      gate.write([change('c')], 'relaxed');
      send(OTHER, done);
      clock.ring();
      await turn();
      expect(sent).to.deep.equal([done, done]);
      expect(calls).to.deep.equal(['strict a b', 'strict c']);
    });

    it('adds them to the retry when the store is full', async () => {
      const { gate, clock, store, calls } = await setUpNoted();
      store.problem = FULL;
      gate.write([change('a')], 'strict');
      gate.write([change('b')], 'relaxed');
      await turn();
      expect(clock.alarms.size, 'the next attempt').to.equal(1);
      store.problem = null;
      clock.ring();
      await turn();
      expect(calls).to.deep.equal(['strict a', 'strict a b']);
    });

    it('writes them at once on flush', async () => {
      const { gate, store } = await setUpNoted();
      gate.write([change('a')], 'relaxed');
      await new Promise<void>(resolve => gate.flush(resolve));
      expect(store.written).to.deep.equal(['a']);
    });

    it('combines all changes behind a slow write into one write, each record once', async () => {
      const { gate, send, store, sent, calls } = await setUpNoted();
      const write = store.write.bind(store);
      let finish = (): void => {};
      store.write = async (changes, durability) => {
        const isDone = new Promise<void>(resolve => (finish = resolve));
        await write(changes, durability);
        await isDone;
      };
      const say = (key: string) => {
        gate.write([change(key)], 'strict');
        send(OTHER, writeOk(key));
      };
      say('a');
      // Asked again and again for want of an answer, it writes as often what it has.
      for (let i = 0; i < 100; i++) ['b', 'c'].forEach(say);
      await turn();
      expect(calls).to.deep.equal(['strict a']);
      finish();
      await turn();
      expect(sent).to.deep.equal([writeOk('a')]);
      expect(calls).to.deep.equal(['strict a', 'strict b c']);
      finish();
      await turn();
      expect(sent).to.have.length(201);
      expect(calls).to.have.length(2);
    });

    it('does not write them when it is stopped', async () => {
      const { gate, clock, calls } = await setUpNoted();
      gate.write([change('a')], 'relaxed');
      gate.stop();
      await turn();
      expect(calls).to.deep.equal([]);
      expect(clock.alarms.size).to.equal(0);
    });
  });

  it('reports a lost store once, and sends no acknowledgement that depends on it', async () => {
    const { gate, send, store, sent, told } = await setUp();
    const gone = new TabringError('store-failed', 'cleared');
    store.problem = gone;
    gate.write([change('a')], 'strict');
    send(OTHER, writeOk('a'));
    store.onLost?.(gone);
    await turn();
    gate.write([change('b')], 'strict');
    send(OTHER, writeOk('b'));
    await turn();
    expect(told).to.deep.equal(['lost: store-failed']);
    expect(sent).to.deep.equal([]);
    expect(store.onLost).to.equal(null);
  });

  it('withholds acknowledgements only for slots that a full store has refused, also on a repeat', async () => {
    const { gate, send, store, sent, told } = await setUp();
    store.problem = FULL;
    gate.write([change('a')], 'strict');
    send(OTHER, writeOk('a'));
    send(OTHER, writeOk('b'));
    await turn();
    send(OTHER, writeOk('a')); // The same request once more: nothing is written for it.
    send(OTHER, writeOk('b'));
    expect(sent).to.deep.equal([writeOk('b'), writeOk('b')]);
    expect(told).to.deep.equal(['store-full']);
  });

  it('completes a flush at once without retrying a full store', async () => {
    const { gate, store, clock, told } = await setUp();
    store.problem = FULL;
    gate.write([change('a')], 'strict');
    await turn();
    let isFlushed = false;
    gate.flush(() => (isFlushed = true));
    expect(isFlushed).to.equal(true);
    await turn();
    expect(told).to.deep.equal(['store-full']);
    expect(clock.alarms.size, 'attempts that are planned').to.equal(1);
  });

  it('acknowledges for a slot if only its cleanup was refused, but not after another refused write', async () => {
    const { gate, send, store, sent } = await setUp();
    store.problem = FULL;
    const records: Change = {
      table: 'cells',
      key: blockKey(blockOf(placement.slotOf('a'))),
      value: null,
    };
    // Along with a promise of something else.
    gate.write([{ ...records, isTidying: true }, change('b')], 'strict');
    await turn();
    send(OTHER, writeOk('a'));
    expect(sent).to.deep.equal([writeOk('a')]);
    gate.write([records], 'strict');
    await turn();
    send(OTHER, writeOk('a'));
    expect(sent).to.have.length(1);
  });

  it('writes refused changes in order once there is room, and then sends the held acknowledgements', async () => {
    const { gate, send, store, clock, sent, told } = await setUp();
    gate.write([change('before')], 'strict');
    await turn();
    store.problem = FULL;
    for (const key of ['a', 'b']) gate.write([change(key)], 'strict');
    send(OTHER, writeOk('b'));
    await turn();
    clock.ring();
    await turn();
    expect(sent).to.deep.equal([]);
    expect(told).to.deep.equal(['store-full', 'store-full']);
    store.problem = null;
    clock.ring();
    await turn();
    expect(store.written).to.deep.equal(['before', 'a', 'b']);
    expect(sent).to.deep.equal([writeOk('b')]);
    expect(told.at(-1)).to.equal('room');
    expect(clock.alarms.size).to.equal(0);
    gate.write([change('after')], 'strict');
    send(OTHER, writeOk('after'));
    await turn();
    expect(store.written.at(-1)).to.equal('after');
    expect(sent.at(-1)).to.deep.equal(writeOk('after'));
  });

  it('retries a refused write at once when a new write arrives', async () => {
    const { gate, send, store, sent } = await setUp();
    store.problem = FULL;
    gate.write([change('a')], 'strict');
    await turn();
    store.problem = null;
    gate.write([change('b')], 'strict');
    send(OTHER, writeOk('b'));
    gate.write([change('c')], 'strict'); // While it tries.
    send(OTHER, writeOk('c'));
    await turn();
    expect(store.written).to.deep.equal(['a', 'b', 'c']);
    expect(sent).to.deep.equal([writeOk('b'), writeOk('c')]);
  });

  it('reports a store as lost if it fails, is superseded, or refuses too many bytes', async () => {
    for (const [code, expected] of [
      ['store-failed', 'lost: store-failed'],
      ['superseded', 'lost: superseded'],
    ] as const) {
      const { gate, store, told } = await setUp();
      store.problem = new TabringError(code, 'of no use');
      gate.write([change('a')], 'strict');
      await turn();
      expect(told).to.deep.equal([expected]);
    }
    const { gate, store, told } = await setUp();
    store.problem = FULL;
    for (let i = 0; i < 40; i++) {
      gate.write([change(`${i}`, 2 ** 20)], 'strict');
      await turn();
    }
    expect(told).to.include('lost: store-full');
  });

  it('neither reopens nor writes the store when it is stopped during a retry', async () => {
    const { gate, store, clock, told } = await setUp();
    let openCount = 0;
    let say = (_isCurrent: boolean): void => undefined;
    const { open } = store;
    store.open = () => {
      openCount += 1;
      return open.call(store);
    };
    store.isCurrent = () => new Promise(resolve => (say = resolve));
    store.problem = FULL;
    gate.write([change('a')], 'strict');
    await turn();
    clock.ring();
    gate.stop();
    store.problem = null;
    say(true);
    await turn();
    expect([openCount, store.written, told]).to.deep.equal([0, [], ['store-full']]);
  });

  it('sends and reports nothing after it is stopped', async () => {
    const { gate, send, store, clock, sent, told } = await setUp();
    store.problem = FULL;
    gate.write([change('a')], 'strict');
    send(OTHER, writeOk('a'));
    gate.stop();
    await turn();
    store.problem = null;
    clock.ring();
    await turn();
    expect(sent).to.deep.equal([]);
    expect(told).to.deep.equal([]);
  });
});

describe('the votes of a full store with a reserve', () => {
  const id = { manager: OTHER, incarnation: 1, counter: 1 };
  const record = (values: readonly (Uint8Array | null)[], isFirst = false): Change => ({
    table: 'transactions',
    key: 'part 1 1 other',
    value: {
      id,
      plan: { items: [{ key: 'a' }] },
      locked: [0],
      values: values.map(value => ({ item: 0, value })),
      outcome: null,
    },
    ...(isFirst && { isFirst }),
  });
  const vote = (counter: number | null): PeerMessage => {
    const votes = [{ item: 0, replicas: [0], counter }];
    const payload: RoutedPayload = { type: 'transaction.vote', id, votes };
    return { type: 'route.answer', request: 1, trail: [OTHER], payload };
  };
  const VALUE = new Uint8Array(20_000);

  /** The store has refused a committed value, so only the deletion lane can write. */
  async function afterVote(changes: readonly Change[]) {
    const parts = await setUp(new ReservedStore());
    parts.store.problem = FULL;
    parts.gate.write([change('b', 20_000), ...changes], 'strict');
    parts.send(OTHER, vote(1));
    expect(parts.sent).to.deep.equal([]);
    await turn();
    return parts;
  }

  it('are not sent once taken back, and the new vote waits for its own record', async () => {
    const { gate, send, sent } = await afterVote([record([VALUE], true)]);
    expect(gate.takeBackVotes(id)).to.equal(true);
    gate.write([record([])], 'strict');
    send(OTHER, vote(null));
    expect(sent).to.deep.equal([]);
    await turn();
    expect(sent).to.deep.equal([vote(null)]);
  });

  it('cannot be taken back if they may have been sent, or if the store has refused a view', async () => {
    const view: Change = {
      table: 'cells',
      key: blockKey(blockOf(placement.slotOf('a'))),
      value: 1,
    };
    for (const changes of [
      [record([VALUE])],
      [record([null], true)],
      [view, record([VALUE], true)],
    ]) {
      expect((await afterVote(changes)).gate.takeBackVotes(id)).to.equal(false);
    }
  });
});
