/*
 * Goal: continuations and merges that release 0.5.0 has left in stores end without a loss. They have no bases or marks.
 * Method: today's tabs open frozen stores.
 */
import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { bytesOf, restoredTab } from '../../snapshots/world.ts';
import { long } from '../../support/scale.ts';
import { JOIN, SPREAD } from '../../support/world.ts';
import { OldStores } from './old-stores.ts';
import { RetiredStores } from './retired-stores.ts';

const Note = v.object({ id: v.number(), by: v.string() });

/** The ids of the rows that were there at first, and of those that each side has inserted while they were apart. */
type Rows = Record<'before' | 'ann' | 'bob', readonly number[]>;

/** Every third id, so that the rows of three writers alternate. Two such lists split a run. */
const idsFrom = (first: number): number[] => Array.from({ length: 150 }, (_, at) => first + 3 * at);

const BOTH_SPLIT: Rows = { before: idsFrom(0), ann: idsFrom(1), bob: idsFrom(2) };

async function expectRows(ring: Tabring, rows: Rows): Promise<void> {
  const notes = collection(ring, 'notes', { row: Note, indexes: { by: ['by'] } });
  expect(await notes.conflicts()).to.deep.equal([]);

  for (const [by, ids] of Object.entries(rows)) {
    const page = await notes.where({ by }).page({ size: 500 });
    expect(page.rows.map(({ id }) => id)).to.deep.equal(ids);
  }
  expect(await notes.where({}).count()).to.equal(Object.values(rows).flat().length);
}

/** Opens the tabs of these people, and waits until they are in one lineage. Resolves to the first one's tab. */
async function meet(world: OldStores, people: readonly string[]): Promise<Tabring> {
  const rings: Tabring[] = [];
  for (const who of people) rings.push(await world.open(who));

  await world.until(() => new Set(rings.map(ring => ring.lineage.id)).size === 1, 120_000);
  return rings[0]!;
}

/*
 * All tabs ran 0.5.0. Ann wrote the first four keys. Bob was cut off from her and Cem, continued, and changed the keys
 * as their names say. He edited `disputed`, and Ann deleted it. Both inserted rows, and deletions were forgotten.
 */
describe('a continuation that release 0.5.0 has begun (simulated)', function () {
  this.timeout(60_000);
  const KEYS = ['same', 'changed', 'deleted', 'disputed', 'added'];

  const LISTED = {
    continuation: [{ key: 'disputed', kept: 'Bob', other: undefined }],
    // Without marks, the former network cannot tell what it has deleted: see "Retired stores" in the manual.
    'continuation for good': [],
  };

  for (const [name, listed] of Object.entries(LISTED)) {
    it(`merges key by key with the changes of both sides: ${name}`, () => {
      const world = new OldStores(name);
      return world.play(async () => {
        const ann = await meet(world, ['ann', 'cem', 'bob']);

        const values = await Promise.all(KEYS.map(key => ann.get(key)));
        expect(values).to.deep.equal(['Ann', 'Bob', undefined, 'Bob', 'Bob']);
        await expectRows(ann, BOTH_SPLIT);
        const conflicts = await ann.conflicts();
        expect(conflicts.map(({ key, kept, other }) => ({ key, kept, other }))).to.eql(listed);
      });
    });
  }

  // Here Bob edited the rows 900 and 901. Ann inserted 300 rows before them, and deleted the first.
  it('loses no edit if a split in the staying network has moved the rows', () => {
    const world = new OldStores('moved rows');
    return world.play(async () => {
      const ann = await meet(world, ['ann', 'cem', 'bob']);
      const cards = collection(ann, 'cards');
      await cards.ready();
      expect([await cards.get(900), await cards.get(901)]).to.eql([
        undefined,
        { id: 901, by: 'Bob' },
      ]);

      const conflicts = await ann.conflicts();
      expect(conflicts.map(({ key, kept, other }) => ({ key, kept, other }))).to.have.deep.members([
        { key: 900, kept: undefined, other: { id: 900, by: 'Bob' } },
      ]);
    });
  });

  it('is retired by a restore that does not know it', () => {
    const world = new OldStores('continuation', { hasManyFounders: true });
    const { sim } = world;
    return world.play(async () => {
      const [ann, cem] = [await world.open('ann'), await world.open('cem')];
      const backup = await bytesOf(backUp(ann));
      for (const ring of [ann, cem]) sim.crash(ring);
      const restored = await sim.join(JOIN, await restoredTab(sim, backup, { replace: true }));
      const { id } = restored.lineage;

      const bob = await world.open('bob');
      await world.until(() => bob.lineage.id === id, 30_000);
      await sim.sleep(20_000);
      const found = [await bob.get('changed'), await bob.get('added'), await bob.conflicts()];
      expect([restored.lineage.id, ...found]).to.deep.equal([id, 'Ann', undefined, []]);
    });
  });
});

/*
 * Bob continued with 0.9.0, and Dia's tab of 0.5.0 joined him. Her tab has sent its slots key by key, and Bob's has not
 * delivered the others yet. The number is the seed, which decided which parts of the collection went first. In each, a
 * run or the schema is there without the directory, or the reverse. In the last one, Dia's tab had all slots.
 */
describe('a merge that release 0.5.0 has left half done keeps all rows (simulated)', function () {
  this.timeout(60_000);
  const STORIES: Readonly<Record<string, Rows>> = {
    'made 15': { before: [], ann: [], bob: [2] },
    'made 24': { before: [], ann: [], bob: [2] },
    'both made 15': { before: [], ann: [1], bob: [2] },
    'split 1': { ...BOTH_SPLIT, ann: [] },
    'split 2': { ...BOTH_SPLIT, ann: [] },
    'both split 1': BOTH_SPLIT,
    'both split 3': BOTH_SPLIT,
  };

  for (const [name, rows] of Object.entries(STORIES)) {
    // 'split 1' has the same seed, and 'both split 3' the same rows.
    const declare = name === 'both split 1' ? long(it) : it;
    declare(name, () => {
      const world = new OldStores(name, { join: SPREAD });
      return world.play(async () => {
        const ann = await meet(world, ['ann', 'cem', 'bob', 'dia']);

        // The merge is over when the peers of the former lineages have left. Until then, a query may have to be repeated.
        await world.until(() => world.sim.livePeers.length === 4, 120_000);
        await expectRows(ann, rows);
      });
    });
  }
});

/* Bob's continuation merged into Dia's through her tab of 0.5.0. There he deleted the value that he had brought. */
describe('a continuation into which release 0.5.0 has taken another one (simulated)', function () {
  this.timeout(60_000);

  it('retires its store at the reunion, because those values have no steps', () => {
    const stores = new RetiredStores(null);
    const join = { network: 'test' };
    const world = new OldStores('values without steps', { join, coreOf: stores.coreOf });
    stores.watch(world.sim);
    return world.play(async () => {
      await meet(world, ['bob', 'ann']);
      await world.sim.sleep(60_000);
      expect(stores.retired).to.have.length(1);
    });
  });
});
