import { expect } from 'chai';
import { TabringError } from '../../src/core/kernel/errors.ts';
import type { Change, Durability, PeerId } from '../../src/core/kernel/machine.ts';
import type { PeerMessage } from '../../src/core/peer/protocol.ts';
import { copyChanges, copyValue } from '../../src/runtime/store/changes.ts';
import type { PeerStore, StoreImage } from '../../src/runtime/store/peer-store.ts';
import { WriteQueue } from '../../src/runtime/store/write-queue.ts';
import { Random } from '../../src/simulation/index.ts';
import { SimulatedDisk, type CrashedWrites } from '../../src/simulation/world/simulated-disk.ts';
import { SimulatedStore } from '../../src/simulation/world/simulated-store.ts';
import { Timeline } from '../../src/simulation/world/timeline.ts';
import { put, runStoreConformance } from '../support/conformance/store.ts';

/** A simulated store as a tab would use it: one that knows promises, and copies. */
class SimulatedPeerStore implements PeerStore {
  readonly kind = 'custom';
  readonly #place: { store: SimulatedStore };
  #writes: WriteQueue | null = null;
  #incarnation = 0;
  #isClosed = false;

  constructor(place: { store: SimulatedStore }) {
    this.#place = place;
  }

  async open(): Promise<StoreImage> {
    if (this.#isClosed) throw notOpen();
    await this.#writes?.drain();
    const { store } = this.#place;
    const { incarnation, records, damaged } = store.open();
    this.#incarnation = incarnation;
    this.#writes = new WriteQueue(async changes => this.#commit(store, changes, incarnation));
    const copies = records.map(({ value, ...row }) => ({ ...row, value: copyValue(value) }));
    return { peer: 'simulated' as PeerId, incarnation, records: copies, damaged };
  }

  async write(changes: readonly Change[], durability: Durability): Promise<void> {
    return this.#opened().write(copyChanges(changes), durability);
  }

  async isCurrent(): Promise<boolean> {
    this.#opened();
    return this.#place.store.incarnation === this.#incarnation;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writes?.drain();
  }

  async destroy(): Promise<void> {
    if (this.#isClosed) throw notOpen();
    if (this.#writes !== null && !(await this.isCurrent())) throw superseded();
    await this.close();
    this.#place.store = new SimulatedStore();
  }

  #opened(): WriteQueue {
    if (this.#isClosed || this.#writes === null) throw notOpen();
    return this.#writes;
  }

  #commit(store: SimulatedStore, changes: readonly Change[], incarnation: number): void {
    const outcome = store.commit(changes, incarnation);
    if (outcome === 'superseded') throw superseded();
    if (outcome === 'full') throw new TabringError('store-full', 'the store is full');
  }
}

function notOpen(): TabringError {
  return new TabringError('store-failed', 'the store is not open');
}

function superseded(): TabringError {
  return new TabringError('superseded', 'another tab has taken this store over');
}

runStoreConformance('SimulatedStore', async () => {
  const place = { store: new SimulatedStore() };
  return { next: () => new SimulatedPeerStore(place), dispose: async () => undefined };
});

const PEER = 'peer-2' as PeerId;
const PROMISE = { type: 'view.prepareOk' } as unknown as PeerMessage;
const PING = { type: 'detector.ping' } as unknown as PeerMessage;

/** A disk of its own, with a clock that is turned by hand. */
function diskOf(store: SimulatedStore, seed = 1) {
  const time = new Timeline();
  const sent: PeerMessage[] = [];
  const { incarnation } = store.open();
  const disk = new SimulatedDisk(
    { store, incarnation, writeMsMax: 4 },
    {
      random: new Random(seed),
      placement: () => null,
      count: () => {},
      lose: () => expect.fail('the store is not lost'),
      after: time.after,
      send: (_, message) => sent.push(message),
    },
  );
  const run = (ms: number): void => time.run(ms);
  const write = (key: string, value: number): void =>
    disk.persist([put('items', key, value)], 'strict');
  return { disk, run, sent, write };
}

function contentOf(store: SimulatedStore): Record<string, unknown> {
  return Object.fromEntries(store.open().records.map(({ key, value }) => [key, value]));
}

describe('a simulated disk', () => {
  it('makes writes durable in order, and sends a promise only after what was written before', () => {
    const { disk, run, sent, write } = diskOf(new SimulatedStore());
    let durable = 0;
    for (let i = 0; i < 10; i++) {
      write('key', i);
      disk.send(PEER, PROMISE, 'durable');
      disk.whenDurable(() => {
        expect(sent.length, 'promises sent before').to.be.at.most(durable);
        durable += 1;
      });
    }
    disk.send(PEER, PING, 'none');
    expect(sent).to.deep.equal([PING]);
    sent.length = 0;
    run(8); // The first write, and then all others together.
    expect([durable, sent.length, disk.isWriting]).to.deep.equal([10, 10, false]);
    disk.send(PEER, PROMISE, 'durable');
    expect(sent).to.have.length(11);
  });

  /** What has become of writes after a crash, by seed: one on the disk, one under way, one behind it. */
  function crashed(how: CrashedWrites): { count: number; damaged: number }[] {
    return Array.from({ length: 40 }, (_, seed) => {
      const store = new SimulatedStore();
      const { disk, run } = diskOf(store, seed);
      for (let i = 0; i < 3; i++) {
        disk.persist([put('items', `a${i}`, i), put('cells', `b${i}`, i)], 'strict');
        if (i === 0) run(4);
      }
      disk.crash(how);
      run(100);
      const { records, damaged } = store.open();
      const whole = Array.from({ length: 3 }, (__, i) => i).filter(
        i => store.get('items', `a${i}`) === i && store.get('cells', `b${i}`) === i,
      );
      expect(whole, 'a prefix').to.deep.equal([...whole.keys()]);
      // Of the write under way a part at most, and what is missing of it is told.
      expect(records.length - 2 * whole.length + damaged.length).to.equal(how === 'torn' ? 2 : 0);
      return { count: whole.length, damaged: damaged.length };
    });
  }

  it('loses what was under way, or keeps it without anybody knowing', () => {
    expect(new Set(crashed('lost').map(({ count }) => count))).to.deep.equal(new Set([1]));
    expect(new Set(crashed('prefix').map(({ count }) => count))).to.deep.equal(new Set([1, 2]));
  });

  it('tears one write, and tells which of its records cannot be read', () => {
    const results = crashed('torn');
    expect(new Set(results.map(({ damaged }) => damaged))).to.deep.equal(new Set([1, 2]));
  });

  it('promises nothing while it is full, and everything in order when there is room', () => {
    const store = new SimulatedStore();
    const { disk, run, sent, write } = diskOf(store);
    store.isFull = true;
    write('a', 1);
    disk.send(PEER, PROMISE, 'durable');
    run(10);
    write('a', 2);
    write('b', 2);
    disk.send(PEER, PROMISE, 'durable');
    disk.send(PEER, PING, 'none');
    run(2_000);
    expect(sent).to.deep.equal([PING]);
    store.isFull = false;
    run(10_000); // It is asked ever more seldom.
    expect(sent).to.deep.equal([PING, PROMISE, PROMISE]);
    expect(contentOf(store)).to.deep.equal({ a: 2, b: 2 });
  });

  it('forgets what a full disk never took when the tab crashes', () => {
    const store = new SimulatedStore();
    const { disk, run, write } = diskOf(store);
    write('a', 1);
    run(10);
    store.isFull = true;
    write('a', 2);
    run(10);
    disk.crash('prefix');
    store.isFull = false;
    run(1_000);
    expect(contentOf(store)).to.deep.equal({ a: 1 });
  });

  it('tells of a damaged record until it is replaced or deleted, and of a lost key once', () => {
    const store = new SimulatedStore();
    const { incarnation } = store.open();
    store.commit(
      ['a', 'b', 'c'].map(key => put('items', key, 1)),
      incarnation,
    );
    store.damage('items', 'a');
    store.damage('items', 'b');
    expect(store.damageAny(new Random(1), 1, true)).to.equal(1);
    expect(store.isHarmed).to.equal(true);
    const lost = { table: 'items', key: null };
    const [a, b] = ['a', 'b'].map(key => ({ table: 'items', key }));
    expect(store.open()).to.deep.equal({ incarnation: 2, records: [], damaged: [a, b, lost] });
    const { incarnation: next, damaged } = store.open();
    expect(damaged).to.deep.equal([a, b]);
    store.commit([put('items', 'a', 2), { table: 'items', key: 'b', value: undefined }], next);
    expect(store.open().damaged).to.deep.equal([]);
    expect(contentOf(store)).to.deep.equal({ a: 2 });
    expect(store.isHarmed).to.equal(false);
    store.wipe();
    expect([contentOf(store), store.isHarmed]).to.deep.equal([{}, true]);
  });
});
