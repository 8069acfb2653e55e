// Goal: a visit costs what the page opens, not what the vault has. Method: a vault has thirty collections, and each
// visit opens one of them. The test notes the slots whose blocks are unpacked.
import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { BlockTable } from '../../../src/runtime/vault/log/block-table.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { long } from '../../support/scale.ts';
import { restoredStubs } from '../../support/stubs.ts';
import { noise } from './group-life/book.ts';
import { inHome, type Home } from './home.ts';

const COLLECTION_COUNT = 30;
const LOCAL_FIRST = { localFirst: true };

/** The number of slots in which one collection has its rows, its definition and the receipts of its edits. */
const OPENED_SLOTS_MAX = 8;

type Row = { id: string; picture?: Uint8Array };

const albumOf = (ring: Tabring, number: number) =>
  collection<Row>(ring, `album ${number}`, { offline: true });

/** Returns Ann's tab, whose log is compacted into blocks. */
async function annWithAlbums(home: Home): Promise<Tabring> {
  const ann = await home.open(LOCAL_FIRST);
  for (let number = 0; number < COLLECTION_COUNT; number++) {
    const albums = collection<Row>(ann, `album ${number}`);
    await albums.insert({ id: 'cover', picture: noise(number, 30_000) });
  }
  await home.sim.sleep(20_000);
  return ann;
}

/** Reads and edits one album, and stays for half a minute. */
async function useOneAlbum({ sim }: Home, ring: Tabring, id: string): Promise<void> {
  const album = albumOf(ring, 0);
  expect((await album.localRows()).map(row => row.id)).to.include('cover');
  await album.insert({ id });
  await sim.sleep(30_000);
  expect(await album.get(id)).to.deep.equal({ id });
}

async function leave({ sim }: Home, ring: Tabring): Promise<void> {
  sim.close(ring);
  await sim.sleep(10_000);
}

describe('the slots that a visit unpacks', () => {
  const stubs = restoredStubs();

  /** Returns the slots that have blocks, and those that any tab unpacks from now on. */
  function watchSlots(): { all: Set<number>; unpacked: Set<number> } {
    const all = new Set<number>();
    const unpacked = new Set<number>();
    const blocksIn = Reflect.get(BlockTable.prototype, 'in');

    stubs.replace(BlockTable.prototype, 'in', function (this: BlockTable, slot: number) {
      for (const one of this.slots()) all.add(one);
      const named = blocksIn.call(this, slot);
      for (const { block } of named) {
        if (!block) continue;
        const { packed } = block;
        const get = (): Uint8Array => {
          unpacked.add(slot);
          return packed;
        };
        const isWatched = Object.getOwnPropertyDescriptor(block, 'packed')?.get !== undefined;
        if (!isWatched) Object.defineProperty(block, 'packed', { get });
      }
      return named;
    });
    return { all, unpacked };
  }

  for (const company of ['alone', 'beside another browser']) {
    const declare = company === 'alone' ? it : long(it);
    declare(
      `are those of its collection, for a new device and for its return, ${company}`,
      inHome(
        async home => {
          const ann = await annWithAlbums(home);
          if (company === 'alone') await leave(home, ann);
          const { all, unpacked } = watchSlots();

          const bob = await home.open(LOCAL_FIRST);
          await useOneAlbum(home, bob, 'first visit');
          expect(all.size).to.be.at.least(COLLECTION_COUNT);
          expect(unpacked.size).to.be.within(1, OPENED_SLOTS_MAX);

          await leave(home, bob);
          unpacked.clear();
          const returned = await home.open(LOCAL_FIRST, bob);
          await useOneAlbum(home, returned, 'return');
          expect(unpacked.size).to.be.at.most(OPENED_SLOTS_MAX);
        },
        { slotCount: 1_024 },
      ),
    );
  }
});
