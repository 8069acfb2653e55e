import { expect } from 'chai';
import type { PeerId, StoreTable } from '../../../src/core/kernel/machine.ts';
import type { Value } from '../../../src/core/kernel/value.ts';
import { PageGateStore } from '../../../src/runtime/store/gate-store.ts';
import { IndexedDbStore } from '../../../src/runtime/store/indexeddb-store.ts';
import { seal, unseal } from '../../../src/runtime/store/sealed-record.ts';
import { createPeerId, storeNameOf } from '../../../src/runtime/store/store-name.ts';
import { interruptWrites } from '../../../src/runtime/store/write-group.ts';
import { until } from '../../services/collections/tasks.ts';
import { asMap, put, remove, runStoreConformance } from '../../support/conformance/store.ts';
import { errorOf, expectCode, tabringCodeOf } from '../../support/errors.ts';
import { Stubs } from '../../support/stubs.ts';
import { databaseNames } from '../pages.ts';
import { hurryDeadlines } from './hurried-deadlines.ts';
import {
  damageRaw,
  damageRecord,
  deleteDatabase,
  openRaw,
  readRaw,
  writeRaw,
} from './raw-database.ts';

const NETWORK = 'a network / of: tests';

function refuseWrites(stubs: Stubs): void {
  for (const method of ['put', 'add'] as const) {
    stubs.replace(IDBObjectStore.prototype, method, () => {
      throw new DOMException('no room', 'QuotaExceededError');
    });
  }
}

for (const isCompacting of [false, true]) {
  const layout = isCompacting ? { journalBytes: 1, blockBytes: 500 } : {};
  runStoreConformance(
    `IndexedDbStore${isCompacting ? ' that compacts all the time' : ''}`,
    async () => {
      const peer = createPeerId();
      const stores: IndexedDbStore[] = [];
      const disk = new Stubs();
      return {
        next: () => {
          const store = new IndexedDbStore({ network: NETWORK, peer, layout });
          stores.push(store);
          return store;
        },
        damage: (table, key) => damageRecord({ network: NETWORK, peer }, table, key),
        setFull: async isFull => {
          disk.restore();
          if (isFull) refuseWrites(disk);
        },
        dispose: async () => {
          disk.restore();
          await Promise.all(stores.map(store => store.close()));
          await deleteDatabase(storeNameOf(NETWORK, peer));
        },
      };
    },
  );
}

describe('IndexedDbStore', () => {
  const stubs = new Stubs();
  let peer: PeerId;
  let name: string;
  let stores: IndexedDbStore[];

  beforeEach(() => {
    peer = createPeerId();
    name = storeNameOf(NETWORK, peer);
    stores = [];
  });

  afterEach(async () => {
    stubs.restore();
    await Promise.all(stores.map(store => store.close()));
    await deleteDatabase(name);
  });

  function next(): IndexedDbStore {
    const store = new IndexedDbStore({ network: NETWORK, peer });
    stores.push(store);
    return store;
  }

  async function opened(): Promise<IndexedDbStore> {
    const store = next();
    await store.open();
    return store;
  }

  /** The items are in their table, as after an import or an upgrade. */
  async function storeWith(...keys: readonly string[]): Promise<IndexedDbStore> {
    const store = await opened();
    for (const [i, key] of keys.entries()) {
      await writeRaw(name, 'items', key, seal('items', key, i));
    }
    await store.write([], 'strict');
    return store;
  }

  it('keeps its peer apart from all others, in a database of its own', async () => {
    const store = await storeWith('a');
    expect(store.kind).to.equal('indexeddb');
    expect(store.peer).to.equal(peer);
    expect(await databaseNames()).to.include(name);
  });

  it('writes what waits in one transaction, strict if any of it is', async () => {
    const store = await storeWith();
    const durabilities: unknown[] = [];
    const { transaction } = IDBDatabase.prototype;
    stubs.replace(IDBDatabase.prototype, 'transaction', function (this: IDBDatabase, ...args) {
      durabilities.push(args[2]?.durability);
      return transaction.apply(this, args);
    });
    const issue = (durability: 'strict' | 'relaxed') =>
      store.write([put('items', 'a', 1)], durability);
    await Promise.all([issue('relaxed'), issue('relaxed'), issue('strict'), issue('relaxed')]);
    await Promise.all([issue('relaxed'), issue('relaxed')]);
    await issue('strict');
    expect(durabilities).to.deep.equal(['relaxed', 'strict', 'relaxed', 'relaxed', 'strict']);
  });

  it('flushes relaxed writes by a strict one of nothing, which browsers would leave out', async () => {
    const store = await storeWith('a');
    const strictPuts: unknown[] = [];
    const { put: putRaw } = IDBObjectStore.prototype;
    stubs.replace(IDBObjectStore.prototype, 'put', function (this: IDBObjectStore, value, key) {
      if (this.transaction.durability === 'strict') strictPuts.push([this.name, key]);
      return putRaw.call(this, value, key);
    });
    await store.write([], 'strict');
    expect(strictPuts, 'there was nothing to flush').to.deep.equal([]);
    await store.write([put('items', 'a', 2)], 'relaxed');
    await store.write([], 'relaxed');
    await store.write([], 'strict');
    await store.write([], 'strict');
    expect(strictPuts).to.deep.equal([['self', 'flush']]);
    const image = await next().open();
    expect(image.incarnation).to.equal(2);
    expect(asMap(image)).to.deep.equal({ 'items/a': 2 });
  });

  describe('damage', () => {
    it('skips and counts records that no peer wrote, and loses none of the good ones', async () => {
      await (await storeWith('good', 'better')).close();
      await writeRaw(name, 'items', 'a date', new Date());
      await writeRaw(name, 'items', 'not a number', NaN);
      await writeRaw(name, 'cells', 'nothing', undefined);
      await writeRaw(name, 'meta', 7, 'a key that no peer writes');
      const store = next();
      const image = await store.open();
      expect(asMap(image)).to.deep.equal({ 'items/good': 0, 'items/better': 1 });
      expect(image.damaged).to.deep.equal([
        { table: 'items', key: 'a date' },
        { table: 'items', key: 'not a number' },
        { table: 'cells', key: 'nothing' },
      ]);
      await store.write([put('items', 'a date', 'replaced')], 'strict');
      expect((await next().open()).records).to.have.length(3);
    });

    it('finds every bit that is turned, in every byte of a record', async () => {
      await (await storeWith('a')).close();
      const whole = (await readRaw(name, 'items', 'a')) as Uint8Array;
      await writeRaw(name, 'items', 'a', whole.slice());
      for (let bit = 0; bit < whole.length * 8; bit++) {
        const bytes = whole.slice();
        bytes[bit >> 3]! ^= 1 << (bit & 7);
        expect(unseal('items', 'a', bytes), `bit ${bit}`).to.equal(null);
      }
      expect(unseal('items', 'a', whole)).to.deep.equal({ value: 0 });
    });

    it('does not believe a record that is cut short, or that is another’s', async () => {
      await (await opened()).close();
      const value = { text: 'abc', bytes: new Uint8Array(40) };
      for (const key of ['a', 'b']) await writeRaw(name, 'items', key, seal('items', key, value));
      const whole = (await readRaw(name, 'items', 'a')) as Uint8Array;
      for (const length of [0, 1, 4, 5, whole.length - 1]) {
        await writeRaw(name, 'items', 'a', whole.slice(0, length));
        const image = await next().open();
        expect(image.damaged, `${length} bytes`).to.deep.equal([{ table: 'items', key: 'a' }]);
        expect(asMap(image)).to.deep.equal({ 'items/b': value });
      }
      await writeRaw(name, 'items', 'a', await readRaw(name, 'items', 'b'));
      await writeRaw(name, 'cells', 'a', whole);
      expect((await next().open()).damaged).to.deep.equal([
        { table: 'items', key: 'a' },
        { table: 'cells', key: 'a' },
      ]);
      await writeRaw(name, 'items', 'a', whole);
      expect(asMap(await next().open())).to.deep.equal({ 'items/a': value, 'items/b': value });
    });

    it('of the journal is told as that of whatever may have been in it, until cells are written', async () => {
      const first = await opened();
      for (const key of ['a', 'b', 'c']) await first.write([put('items', key, 1)], 'strict');
      await first.close();
      await damageRaw(name, 'journal', 2);
      const unknown = ['items', 'transactions'].map(table => ({ table, key: null }));
      const second = next();
      const image = await second.open();
      expect(image.damaged).to.deep.equal(unknown);
      expect(asMap(image)).to.deep.equal({ 'items/a': 1, 'items/c': 1 });
      await second.makeRoom([put('items', 'b', 2)]);
      expect((await second.open()).damaged).to.deep.equal(unknown);
      await second.makeRoom([put('cells', '0', 0)]);
      const after = await next().open();
      expect(after.damaged).to.deep.equal([]);
      expect(asMap(after)).to.deep.equal({
        'items/a': 1,
        'items/b': 2,
        'items/c': 1,
        'cells/0': 0,
      });
    });

    it('of a block ends the run whose compaction finds it, and is told to the next one', async () => {
      const store = await opened();
      await store.makeRoom([put('items', 'a', 1), put('items', 'b', 1)]);
      const gateStore = new PageGateStore(store);
      const told: string[] = [];
      store.onLost = ({ code }) => told.push(code);
      await writeRaw(name, 'blocks', 1, Uint8Array.of(1));
      await store.makeRoom([put('items', 'a', 2)]);
      expect(told).to.deep.equal(['store-failed']);
      const again = await new Promise(resolve =>
        gateStore.writeAgain([put('cells', '0', 0)], () => false, resolve),
      );
      expect(again, 'a write of the run that knows of no damage').to.have.property(
        'code',
        'store-failed',
      );
      const image = await next().open();
      expect(image.damaged).to.deep.equal([{ table: 'items', key: null }]);
      expect(asMap(image)).to.deep.equal({ 'items/a': 2 });
    });

    it('of a large value shows when it is read, and in the next opening', async () => {
      const store = await opened();
      const large = { value: new Uint8Array(20_000).fill(1) };
      await store.write([put('items', 'a', large), put('items', 'b', large)], 'strict');
      await damageRaw(name, 'items', 'b');
      const heads = { 'items/a': { value: 20_000 }, 'items/b': { value: 20_000 } };
      expect(asMap(await store.open())).to.deep.equal(heads);
      const reading = store.readItem('a');
      await store.write([put('items', 'a', { value: new Uint8Array(30_000) })], 'strict');
      expect(await reading, 'the value before the later write').to.deep.equal(large);
      expect(await store.readItem('b')).to.equal(undefined);
      store.suspect();
      const image = await store.open();
      expect(image.damaged).to.deep.equal([{ table: 'items', key: 'b' }]);
      expect(asMap(image)).to.deep.equal({ 'items/a': { value: 30_000 } });
    });

    it('reads record by record when they cannot be read all at once', async () => {
      await (await storeWith('a', 'b', 'c')).write([put('cells', '0', 0)], 'strict');
      // As if the file of one large value were gone: every request for it fails.
      const { getAll, get } = IDBObjectStore.prototype;
      stubs.replace(IDBObjectStore.prototype, 'getAll', function (this: IDBObjectStore, ...args) {
        const request = getAll.apply(this, args);
        if (this.name === 'cells') queueMicrotask(() => this.transaction.abort());
        return request;
      });
      stubs.replace(IDBObjectStore.prototype, 'get', function (this: IDBObjectStore, key) {
        const request = get.call(this, key);
        if (key === 'b') this.transaction.abort();
        return request;
      });
      const image = await next().open();
      expect(asMap(image)).to.deep.equal({ 'items/a': 0, 'items/c': 2, 'cells/0': 0 });
      expect(image.damaged).to.deep.equal([{ table: 'items', key: 'b' }]);
    });

    for (const self of [null, 'text', {}, { incarnation: -1 }, { incarnation: 1.5 }]) {
      it(`starts higher than ever when its count is ${JSON.stringify(self)}`, async () => {
        const former = await storeWith('a');
        await writeRaw(name, 'self', 'self', self);
        await expectCode(former.write([], 'strict'), 'superseded');
        const image = await next().open();
        expect(image.incarnation).to.be.above(1_000_000_000);
        expect(image.peer).to.equal(peer);
        expect(asMap(image)).to.deep.equal({ 'items/a': 0 });
        expect((await next().open()).incarnation).to.equal(image.incarnation + 1);
      });
    }

    it('starts higher than ever when its count is another peer’s, or cut short', async () => {
      await (await storeWith('a')).close();
      const self = (await readRaw(name, 'self', 'self')) as Uint8Array;
      const foreign = seal('self', 'self', { peer: createPeerId(), incarnation: 7 });
      for (const bytes of [self.slice(0, -1), foreign]) {
        const before = await next().open();
        await writeRaw(name, 'self', 'self', bytes);
        const { incarnation } = await next().open();
        expect(incarnation).to.be.above(Math.max(before.incarnation, 1_000_000_000_000));
      }
    });
  });

  describe('a database of another version', () => {
    /** As version 1 wrote it: values as they are. */
    const old: readonly (readonly [table: StoreTable, key: string, value: Value])[] = [
      ['meta', 'place', { position: 12_345, terms: { degree: 4, slotCount: 1_024 } }],
      ['items', 'greeting', { value: new Uint8Array([1, 2, 3]), version: { counter: 3 } }],
      ['items', '', null],
      ['items', 'ключ', 'text'],
      ['cells', '7', [1, 2, { deep: [] }]],
    ];

    /** Versions 1 and 2 had the same, each later one has one more. */
    async function makeTables(version: number): Promise<void> {
      const added = ['transactions', 'journal'].slice(0, Math.max(0, version - 2));
      const tables = ['self', 'meta', 'items', 'cells', ...added];
      const opening = indexedDB.open(name, version);
      opening.onupgradeneeded = () => {
        for (const table of tables) {
          opening.result.createObjectStore(table);
        }
      };
      await new Promise((resolve, reject) => {
        opening.onsuccess = resolve;
        opening.onerror = reject;
      });
      opening.result.close();
    }

    /** Replaces a store with a database of this version, which has one of its records in each table. */
    async function rewriteAs(version: number, store: IndexedDbStore, keys: Record<string, string>) {
      const places = Object.entries(keys);
      const values = await Promise.all(places.map(([table, key]) => readRaw(name, table, key)));
      await store.destroy();
      await makeTables(version);
      for (const [i, [table, key]] of places.entries()) await writeRaw(name, table, key, values[i]);
    }

    async function makeOld(self: unknown): Promise<void> {
      await makeTables(1);
      await writeRaw(name, 'self', 'self', self);
      for (const [table, key, value] of old) await writeRaw(name, table, key, value);
    }

    it('1 is taken over, with its identity, its count and all that it holds', async () => {
      await makeOld({ peer, incarnation: 41 });
      const store = next();
      const image = await store.open();
      expect(image).to.include({ peer, incarnation: 42 });
      expect(asMap(image)).to.deep.equal(
        Object.fromEntries(old.map(([table, key, value]) => [`${table}/${key}`, value])),
      );
      expect(image.damaged).to.deep.equal([]);
      await store.write([put('items', 'new', 1), remove('items', '')], 'strict');
      await store.close();
      expect((await readRaw(name, 'items', 'greeting')) instanceof Uint8Array).to.equal(true);
      const again = await next().open();
      expect(again.incarnation).to.equal(43);
      expect(again.records).to.have.length(old.length);
    });

    it('2 is taken over as it is, and has a table for transactions then', async () => {
      const current = await storeWith('a');
      await rewriteAs(2, current, { self: 'self', items: 'a' });
      const store = next();
      const image = await store.open();
      expect(image).to.deep.include({ peer, incarnation: 2, damaged: [] });
      expect(image.records.map(({ table, key }) => `${table}/${key}`)).to.deep.equal(['items/a']);
      await store.write([put('transactions', 'part 1 1 M', 1)], 'strict');
      await store.close();
      expect(asMap(await next().open())).to.include({ 'transactions/part 1 1 M': 1 });
    });

    it('3 is taken over as it is, and has a journal then', async () => {
      const current = await storeWith('a');
      await current.makeRoom([put('transactions', 'part 1 1 M', 1), put('cells', '0', 2)]);
      await writeRaw(name, 'items', 'a', seal('items', 'a', 0));
      const keys = { self: 'self', items: 'a', transactions: 'part 1 1 M', cells: '0' };
      await rewriteAs(3, current, keys);
      const store = next();
      const image = await store.open();
      expect(image).to.deep.include({ peer, incarnation: 2, damaged: [] });
      const all = { 'items/a': 0, 'transactions/part 1 1 M': 1, 'cells/0': 2 };
      expect(asMap(image)).to.deep.equal(all);
      await store.write([remove('transactions', 'part 1 1 M'), put('items', 'a', 3)], 'strict');
      await store.close();
      expect(asMap(await next().open())).to.deep.equal({ 'items/a': 3, 'cells/0': 2 });
    });

    it('4 is upgraded by a look at it', async () => {
      await makeTables(4);
      const store = next();
      expect(await store.connect({ mayCreate: false })).to.equal(true);
      expect(await store.readPlace()).to.equal(null);
      expect((await indexedDB.databases()).find(one => one.name === name)?.version).to.equal(5);
    });

    it('1 is taken over with the records that it lost, and those are told', async () => {
      await makeOld({ peer, incarnation: 'many' });
      await writeRaw(name, 'items', 'odd', new Date());
      const { get } = IDBObjectStore.prototype;
      stubs.replace(IDBObjectStore.prototype, 'get', function (this: IDBObjectStore, key) {
        // As if the file of one large value were gone: the request for it fails.
        if (key === 'ключ') return this.add(0, 'greeting') as IDBRequest;
        return get.call(this, key);
      });
      await (await opened()).close();
      stubs.restore();
      const image = await next().open();
      expect(image.incarnation).to.be.above(1_000_000_000_000);
      expect(image.damaged.map(({ key }) => key)).to.have.members(['odd', 'ключ']);
      expect(image.records).to.have.length(old.length - 1);
    });

    it('1 stays as it is when there is no room for the new one', async () => {
      await makeOld({ peer, incarnation: 41 });
      const { put: putRaw } = IDBObjectStore.prototype;
      stubs.replace(IDBObjectStore.prototype, 'put', function (this: IDBObjectStore, value, key) {
        const request = putRaw.call(this, value, key);
        if (key === 'ключ') this.transaction.abort();
        return request;
      });
      await expectCode(next().open(), 'store-failed');
      stubs.restore();
      expect(await readRaw(name, 'items', 'ключ')).to.equal('text');
      expect(await readRaw(name, 'items', '')).to.equal(null);
      const image = await next().open();
      expect(image.incarnation).to.equal(42);
      expect(image.records).to.have.length(old.length);
    });

    it('later than known is refused, in words, and left as it is', async () => {
      await (await storeWith('a')).close();
      const before = await readRaw(name, 'items', 'a');
      (await openRaw(name, 99)).close();
      const store = next();
      for (const open of [() => store.open(), () => store.connect({ mayCreate: false })]) {
        const error = await errorOf(open());
        expect(error).to.have.property('code', 'store-failed');
        expect(error).to.have.property('message').that.includes('later version of tabring');
      }
      expect(await readRaw(name, 'items', 'a')).to.deep.equal(before);
      const database = (await indexedDB.databases()).find(one => one.name === name);
      expect(database?.version).to.equal(99);
    });
  });

  describe('a full disk', () => {
    it('rejects with `store-full`, writes none of it, and nothing behind it', async () => {
      const store = await storeWith('a');
      refuseWrites(stubs);
      const codes = [
        tabringCodeOf(store.write([put('items', 'b', 1)], 'strict')),
        tabringCodeOf(store.write([put('items', 'c', 1)], 'relaxed')),
      ];
      expect(await Promise.all(codes)).to.deep.equal(['store-full', 'store-full']);
      stubs.restore();
      await expectCode(store.write([put('items', 'd', 1)], 'strict'), 'store-full');
      expect(await store.isCurrent()).to.equal(true);
      const image = await store.open();
      expect(asMap(image)).to.deep.equal({ 'items/a': 0 });
      await store.write([put('items', 'e', 1)], 'strict');
      expect((await next().open()).records).to.have.length(2);
    });

    it('rejects an `open` that finds no room with `store-full`', async () => {
      refuseWrites(stubs);
      const store = next();
      await expectCode(store.open(), 'store-full');
      stubs.restore();
      expect((await store.open()).incarnation).to.equal(1);
    });

    /** Counts the rounds of `Reclaimer`, until the stubs are restored. */
    function countRounds(): { count: number } {
      const rounds = { count: 0 };
      const original = indexedDB.deleteDatabase.bind(indexedDB);
      stubs.replace(indexedDB, 'deleteDatabase', scratch => {
        if (scratch === 'tabring-reclaim') rounds.count += 1;
        return original(scratch);
      });
      return rounds;
    }

    it('reclaims room again whenever an `open` finds none, without a write in between', async () => {
      const store = await storeWith('a');
      refuseWrites(stubs);
      const rounds = countRounds();
      for (const wantedCount of [5, 7]) {
        await expectCode(store.open(), 'store-full');
        await until(() => rounds.count >= wantedCount);
      }
    });

    it('reclaims the room of small values that are deleted after it has accepted writes again', async () => {
      const keys = Array.from({ length: 20 }, (_, i) => `value ${i}`);
      const values = keys.map(key => put('items', key, new Uint8Array(40_000)));
      const store = new IndexedDbStore({ network: NETWORK, peer, layout: { journalBytes: 1 } });
      stores.push(store);
      await store.open();
      await store.write(values, 'strict');

      refuseWrites(stubs);
      const afterRefusal = countRounds();
      await expectCode(store.write([put('items', 'b', 1)], 'strict'), 'store-full');
      await until(() => afterRefusal.count === 5);
      stubs.restore();
      await store.open();

      // A journal that outgrows the blocks is compacted at once.
      const afterDeletion = countRounds();
      const deletions = keys.map(key => remove('items', key));
      await store.write([...deletions, put('items', 'b', new Uint8Array(10_000))], 'strict');
      await until(() => afterDeletion.count > 0);
    });
  });

  describe('a refused or ill disk', () => {
    it('rejects with `store-failed` when the browser refuses IndexedDB', async () => {
      stubs.replace(IDBFactory.prototype, 'open', () => {
        throw new DOMException('access is denied', 'SecurityError');
      });
      await expectCode(next().open(), 'store-failed');
    });

    it('rejects with `store-failed` where there is no IndexedDB', async () => {
      stubs.replace(globalThis, 'indexedDB', undefined);
      await expectCode(next().open(), 'store-failed');
    });

    it('rejects an `open` that never comes with `store-failed`, and holds on to nothing', async () => {
      await (await storeWith('a')).close();
      const blocker = await openRaw(name); // Will not let go for the deletion before ours.
      const deleted = deleteDatabase(name);
      hurryDeadlines(stubs);
      const store = next();
      await expectCode(store.open(), 'store-failed');
      stubs.restore();
      blocker.close();
      await deleted;
      await deleteDatabase(name); // Comes through only if the late connection was closed.
    });

    it('rejects a `destroy` that another connection holds up with `store-failed`', async () => {
      const store = await storeWith('a');
      const blocker = await openRaw(name);
      hurryDeadlines(stubs);
      await expectCode(store.destroy(), 'store-failed');
      blocker.close();
    });

    /** A store as peers have it: what is written stays in the journal for long. */
    async function journaled(): Promise<IndexedDbStore> {
      const store = await opened();
      await store.write([put('items', 'a', 0)], 'strict');
      return store;
    }

    for (const [what, change, isChromium] of [
      ['of several requests outside Chromium', put('meta', 'b', 1), false],
      ['of a large record', put('transactions', 'b', new Uint8Array(100_000)), true],
    ] as const) {
      it(`takes back a write ${what} when the page is about to stand still`, async () => {
        const store = await journaled();
        if (!isChromium) stubs.replace(navigator, 'userAgentData', undefined);
        const write = tabringCodeOf(store.write([change], 'strict'));
        interruptWrites();
        expect(await write).to.equal('store-failed');
        const { records } = await next().open();
        expect(records.map(({ key }) => key)).to.deep.equal(['a']);
      });
    }

    it('does not begin a write after a pause when the page is about to stand still', async () => {
      const store = await journaled();
      const laterMs = Date.now() + 2_000;
      stubs.replace(Date, 'now', () => laterMs);
      const write = tabringCodeOf(store.write([put('items', 'b', 1)], 'strict'));
      interruptWrites();
      expect(await write).to.equal('store-failed');
      const { records } = await next().open();
      expect(records.map(({ key }) => key)).to.deep.equal(['a']);
    });

    for (const table of ['items', 'cells'] as const) {
      it(`leaves a small write of ${table} to the browser, which ends it without the page`, async () => {
        const store = await journaled();
        const write = store.write([put(table, 'b', 1)], 'strict');
        interruptWrites();
        await write;
        const { records } = await next().open();
        expect(records.map(({ key }) => key)).to.deep.equal(['a', 'b']);
      });

      it(`refuses such a write of ${table} once another page has the store`, async () => {
        const nowMs = Date.now();
        stubs.replace(Date, 'now', () => nowMs); // Only the journal's number fences the write.
        const store = await journaled();
        const other = next();
        await other.open();
        await expectCode(store.write([put(table, 'b', 1)], 'strict'), 'superseded');
        const { records } = await other.read();
        expect(records.map(({ key }) => key)).to.deep.equal(['a']);
      });
    }

    it('rejects a write that never ends with `store-failed`', async () => {
      const store = await storeWith('a');
      const other = await openRaw(name);
      const transaction = other.transaction('self', 'readwrite');
      let isHeld = true;
      const hold = (): void => {
        if (isHeld) transaction.objectStore('self').get('self').onsuccess = hold;
      };
      hold();
      hurryDeadlines(stubs);
      const write = store.write([put('items', 'b', 1)], 'strict');
      await expectCode(write, 'store-failed');
      stubs.restore();
      isHeld = false;
      other.close();
      await store.close();
    });

    it('rejects with `store-failed` once the browser has closed the database', async () => {
      const connections = watchConnections();
      const store = await storeWith('a');
      const told = new Promise(resolve => (store.onLost = ({ code }) => resolve(code)));
      connections[0]!.dispatchEvent(new Event('close'));
      expect(await told).to.equal('store-failed');
      await expectCode(store.write([], 'strict'), 'store-failed');
      await expectCode(store.isCurrent(), 'store-failed');
      connections[0]!.close();
      expect((await store.open()).incarnation).to.equal(2);
      await store.write([put('items', 'b', 1)], 'strict');
    });

    it('tells that the store is gone when the browser has closed the database and removed it', async () => {
      const connections = watchConnections();
      const store = await storeWith('a');
      const told = new Promise(resolve => (store.onLost = ({ code }) => resolve(code)));
      // As when it is evicted: nobody asks for the connection before.
      connections[0]!.onversionchange = null;
      connections[0]!.close();
      await deleteDatabase(name);
      await expectCode(store.write([put('items', 'b', 1)], 'strict'), 'store-lost');
      connections[0]!.dispatchEvent(new Event('close'));
      expect(await told).to.equal('store-lost');
    });

    it('lets go when another tab deletes the database, and does not make it again', async () => {
      const store = await storeWith('a');
      const told: string[] = [];
      store.onLost = ({ code }) => told.push(code);
      await deleteDatabase(name);
      expect(told).to.deep.equal(['store-lost']);
      await expectCode(store.write([put('items', 'b', 1)], 'strict'), 'store-lost');
      await expectCode(store.open(), 'store-lost');
      await expectCode(store.open(), 'store-lost', 'however often');
      expect(await databaseNames()).not.to.include(name);
    });

    function watchConnections(): IDBDatabase[] {
      const connections: IDBDatabase[] = [];
      const { open } = IDBFactory.prototype;
      stubs.replace(IDBFactory.prototype, 'open', function (this: IDBFactory, ...args) {
        const request = open.apply(this, args);
        request.addEventListener('success', () => connections.push(request.result));
        return request;
      });
      return connections;
    }
  });

  it('resolves `connect` to false, and makes nothing, when there is no database', async () => {
    expect(await next().connect({ mayCreate: false })).to.equal(false);
    expect(await databaseNames()).not.to.include(name);
  });
});
