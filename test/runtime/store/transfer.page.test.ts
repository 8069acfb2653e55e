import { expect } from 'chai';
import { FORGOTTEN_KEY } from '../../../src/core/replication/views/slot-records.ts';
import { TabringError } from '../../../src/core/kernel/errors.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { IndexedDbStore } from '../../../src/runtime/store/indexeddb-store.ts';
import { MemoryDisk, MemoryStore } from '../../../src/runtime/store/memory-store.ts';
import type { PortableStore } from '../../../src/runtime/store/peer-store.ts';
import { readStoreFile, writeStoreFile } from '../../../src/runtime/store/store-file.ts';
import { createPeerId, storeNameOf } from '../../../src/runtime/store/store-name.ts';
import { exportStore, importStore } from '../../../src/runtime/store/transfer.ts';
import { asMap, put, remove } from '../../support/conformance/store-place.ts';
import { crc32c } from '../../../src/runtime/store/crc32c.ts';
import { expectCode } from '../../support/errors.ts';
import { damageRecord } from './raw-database.ts';

const NETWORK = 'moving house';

/** Rooms for stores, one a peer, in one browser. */
interface Browser {
  store(peer: PeerId): PortableStore;
  /** A record that is there and not believed any more. */
  damage(peer: PeerId, key: string): Promise<void>;
  dispose(): Promise<void>;
}

const BROWSERS: Readonly<Record<string, () => Browser>> = {
  'in memory': () => {
    const disks = new Map<PeerId, MemoryDisk>();
    const diskOf = (peer: PeerId): MemoryDisk => {
      const disk = disks.get(peer) ?? new MemoryDisk(peer);
      disks.set(peer, disk);
      return disk;
    };
    return {
      store: peer => new MemoryStore(diskOf(peer)),
      damage: async (peer, key) => void diskOf(peer).tables.get('items')?.set(key, NaN),
      dispose: async () => {},
    };
  },
  'in IndexedDB': () => {
    const stores = new Map<IndexedDbStore, string>();
    return {
      store: peer => {
        const store = new IndexedDbStore({ network: NETWORK, peer, layout: { journalBytes: 1 } });
        stores.set(store, storeNameOf(NETWORK, peer));
        return store;
      },
      damage: (peer, key) => damageRecord({ network: NETWORK, peer }, 'items', key),
      dispose: async () => {
        for (const [store, name] of stores) {
          await store.close();
          indexedDB.deleteDatabase(name);
        }
      },
    };
  },
};

const CHANGES = [
  put('meta', 'place', { position: 1, terms: [4, 1_024] }),
  put('items', 'a', new Uint8Array([1, 2, 3])),
  put('items', 'ключ', { deep: [null, true, 1.5, 'text'] }),
  put('items', 'large', new Uint8Array(1_000_000).fill(7)),
  put('cells', '7', { state: 'active' }),
  put('cells', '8', { state: 'active' }),
  put('transactions', 'part 1 1 M', { votes: ['yes'] }),
  put('transactions', 'case 1 1 M', { promised: 7 }),
  put('transactions', 'settled 1 M', { floor: 1 }),
];
const STATE = Object.fromEntries(
  CHANGES.map(({ table, key, value }) => [`${table}/${key}`, value]),
);

for (const [where, makeBrowser] of Object.entries(BROWSERS)) {
  describe(`a store in a file, ${where}`, () => {
    let here: Browser;
    let peer: PeerId;

    beforeEach(() => {
      here = makeBrowser();
      peer = createPeerId();
    });

    afterEach(() => here.dispose());

    async function filled(): Promise<PortableStore> {
      const store = here.store(peer);
      await store.open();
      await store.write([...CHANGES, put('items', 'gone', 1)], 'strict');
      await store.write([remove('items', 'gone')], 'relaxed');
      return store;
    }

    /** Exported, and removed here. */
    async function movedOut(): Promise<Uint8Array> {
      const store = await filled();
      const bytes = await exportStore(store, { network: NETWORK });
      await store.destroy();
      return bytes;
    }

    it('comes back whole, as the same peer, in a run above all that it can have had', async () => {
      const bytes = await movedOut();
      const store = here.store(peer);
      await importStore(bytes, store, { network: NETWORK });
      await store.close();
      const image = await here.store(peer).open();
      expect(image.peer).to.equal(peer);
      expect(image.incarnation).to.be.above(1_700_000_000_000);
      expect(asMap(image)).to.deep.equal(STATE);
      expect(image.damaged).to.deep.equal([]);
    });

    it('is written while the peer goes on, which may write meanwhile', async () => {
      const store = await filled();
      const exporting = exportStore(store, { network: NETWORK });
      await store.write([put('items', 'a', 'later')], 'strict');
      const file = readStoreFile(await exporting);
      expect(await store.isCurrent()).to.equal(true);
      expect({ peer: file.peer, incarnation: file.incarnation }).to.deep.equal({
        peer,
        incarnation: 1,
      });
      const a = file.records.find(({ table, key }) => table === 'items' && key === 'a')?.value;
      expect([CHANGES[1]!.value, 'later']).to.deep.include(a);
      await store.close();
    });

    it('is not written by a store that is not open, or is another page’s by now', async () => {
      const store = here.store(peer);
      await expectCode(exportStore(store, { network: NETWORK }), 'store-failed');
      await store.open();
      const next = here.store(peer);
      await next.open();
      await expectCode(exportStore(store, { network: NETWORK }), 'superseded');
    });

    it('does not go into a store that is there, which stays as it is', async () => {
      const store = await filled();
      const bytes = await exportStore(store, { network: NETWORK });
      await store.write([put('items', 'a', 'newer')], 'strict');
      await store.close();
      const again = here.store(peer);
      await expectCode(importStore(bytes, again, { network: NETWORK }), 'store-failed');
      const image = await here.store(peer).open();
      expect(image.incarnation).to.equal(2);
      expect(asMap(image)).to.deep.equal({ ...STATE, 'items/a': 'newer' });
    });

    it('goes neither into another peer’s store nor into another network', async () => {
      const bytes = await movedOut();
      const other = createPeerId();
      await expectCode(importStore(bytes, here.store(other), { network: NETWORK }), 'store-failed');
      await expectCode(
        importStore(bytes, here.store(peer), { network: 'other' }),
        'invalid-argument',
      );
      for (const id of [peer, other]) {
        expect(await here.store(id).open()).to.deep.include({ incarnation: 1, records: [] });
      }
    });

    it('says which records were damaged, and so does what is made of it', async () => {
      await (await filled()).close();
      await here.damage(peer, 'a');
      const store = here.store(peer);
      const { damaged } = await store.open();
      expect(damaged).to.deep.equal([{ table: 'items', key: 'a' }]);
      const bytes = await exportStore(store, { network: NETWORK });
      expect(readStoreFile(bytes).damaged).to.deep.equal(damaged);
      await store.destroy();
      await importStore(bytes, here.store(peer), { network: NETWORK });
      // No peer writes null: the core takes it for what it is, a record that is lost.
      expect(asMap(await here.store(peer).open())).to.deep.equal({ ...STATE, 'items/a': null });
    });

    it('relies on nothing that it has promised when others may know better', async () => {
      const bytes = await movedOut();
      const store = here.store(peer);
      await importStore(bytes, store, { network: NETWORK, replicas: 'relearn' });
      const unknown = {
        'cells/7': null,
        'cells/8': null,
        'transactions/part 1 1 M': null,
        'transactions/case 1 1 M': null,
        // And what it has promised since.
        'transactions/cases lost': null,
      };
      expect(asMap(await here.store(peer).open())).to.deep.equal({ ...STATE, ...unknown });
    });

    it('is not sure then either of what it had found out of slots whose records were lost', async () => {
      const store = here.store(peer);
      await store.open();
      await store.write(
        [put('meta', FORGOTTEN_KEY, [{ slots: [[0, 3]], lastChosen: null }])],
        'strict',
      );
      const bytes = await exportStore(store, { network: NETWORK });
      await store.destroy();
      await importStore(bytes, here.store(peer), { network: NETWORK, replicas: 'relearn' });
      const found = asMap(await here.store(peer).open());
      expect(found).to.have.property(`meta/${FORGOTTEN_KEY}`, null);
    });

    it('is refused, and nothing made, when any part of it is missing or wrong', async () => {
      const store = here.store(peer);
      await store.open();
      await store.write([put('items', 'a', 1), put('cells', '7', 'x')], 'strict');
      const bytes = await exportStore(store, { network: NETWORK });
      await store.destroy();
      const attempts: Uint8Array[] = [new Uint8Array(0), new TextEncoder().encode('{"items":[]}')];
      for (let length = 0; length < bytes.length; length++) attempts.push(bytes.slice(0, length));
      for (let at = 0; at < bytes.length; at++) {
        const damaged = bytes.slice();
        damaged[at]! ^= 0x20;
        attempts.push(damaged);
      }
      attempts.push(Uint8Array.of(...bytes, 0), Uint8Array.of(...bytes, ...bytes));
      for (const [i, attempt] of attempts.entries()) {
        const importing = importStore(attempt, here.store(peer), { network: NETWORK });
        await expectCode(importing, 'invalid-argument', `attempt ${i}`);
      }
      const image = await here.store(peer).open();
      expect(image).to.deep.include({ incarnation: 1, records: [] });
    });
  });
}

describe('the file of a store', () => {
  const file = {
    network: NETWORK,
    peer: createPeerId(),
    incarnation: 3,
    madeAtMs: 1_700_000_000_000,
    records: [{ table: 'items', key: 'a', value: 1 }],
    damaged: [{ table: 'cells', key: null }],
  } as const;

  it('holds what was written, an empty store included', () => {
    expect(readStoreFile(writeStoreFile(file))).to.deep.equal(file);
    const empty = { ...file, records: [], damaged: [] };
    expect(readStoreFile(writeStoreFile(empty))).to.deep.equal(empty);
  });

  it('of a later version is refused in words, whatever else is in it', () => {
    const bytes = writeStoreFile(file);
    bytes[12] = 2;
    expect(messageOf(() => readStoreFile(bytes))).to.include('later version of tabring (format 2)');
    expect(messageOf(() => readStoreFile(bytes.slice(0, 20)))).to.include('later version');
    expect(messageOf(() => readStoreFile(Uint8Array.of(1, 2, 3)))).to.include('not an export');
  });

  it('is refused when its checksum is right and its content is not', () => {
    const odd = [
      { ...file, incarnation: -1 },
      { ...file, records: [{ table: 'self', key: 'self', value: 1 }] },
      { ...file, records: [{ table: 'items', key: 7, value: 1 }] },
      { ...file, damaged: [{ table: 'nowhere', key: 'a' }] },
      { ...file, peer: '' },
    ];
    for (const one of odd) {
      const bytes = writeStoreFile(one as unknown as typeof file);
      expect(messageOf(() => readStoreFile(bytes))).to.include('lacks the contents');
    }
    const short = writeStoreFile(file);
    const body = short.slice(0, short.length - 4 - 5); // A part of the last record.
    const bytes = new Uint8Array(body.length + 4);
    bytes.set(body);
    new DataView(bytes.buffer).setUint32(body.length, crc32c(body), true);
    expect(messageOf(() => readStoreFile(bytes))).to.include('contents that are not valid');
  });
});

function messageOf(work: () => unknown): string {
  try {
    work();
    return 'it was read';
  } catch (error) {
    expect(error).to.be.instanceOf(TabringError).with.property('code', 'invalid-argument');
    return (error as TabringError).message;
  }
}
