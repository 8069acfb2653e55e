import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { olderCores } from '../../support/older-core.ts';
import { long } from '../../support/scale.ts';
import { SPREAD, World } from '../../support/world.ts';

const Note = v.object({ id: v.number(), by: v.string() });

const notesOf = (ring: Tabring) =>
  collection(ring, 'notes', { row: Note, indexes: { by: ['by'] } });

/** Every third id, so that the rows of three writers alternate. */
const idsFrom = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, at) => first + 3 * at);

/** The ids of the rows that are there at first, and of those that each side inserts while they are apart. */
type Story = Record<'before' | 'ann' | 'bob', readonly number[]>;

const [BEFORE, ANN, BOB] = [idsFrom(0, 150), idsFrom(1, 150), idsFrom(2, 150)];

/** In each listed seed, a run or the schema arrives without the directory, or the reverse. All but the first are long. */
const STORIES: readonly (readonly [name: string, story: Story, seeds: number[]])[] = [
  ['the continuation has made the collection', { before: [], ann: [], bob: [2] }, [15, 19, 24, 35]],
  ['both sides have made it', { before: [], ann: [1], bob: [2] }, [15, 19, 24, 35]],
  ['the continuation has split a run', { before: BEFORE, ann: [], bob: BOB }, [1, 2]],
  ['both sides have split it', { before: BEFORE, ann: ANN, bob: BOB }, [1, 2, 3]],
];

/**
 * Bob continues, and a tab of release 0.5.0 joins him. In the merge, that tab sends its slots key by key, and Bob's tab
 * delivers the changes of the others. The seed decides which parts of the collection go which way.
 */
function reunite(seed: number, story: Story) {
  let isOlder = false;
  const world = new World({ seed, join: SPREAD, coreOf: olderCores('56a692f7', () => isOlder) });
  const { sim } = world;
  const insert = async (ring: Tabring, by: keyof Story): Promise<void> => {
    if (story[by].length > 0) await notesOf(ring).insertAll(story[by].map(id => ({ id, by })));
  };
  const run = async () => {
    const [ann, cem, bob] = await world.joinAll(3);
    await insert(ann, 'before');
    await sim.sleep(10_000);
    sim.partition([[ann, cem].map(ring => sim.tabOf(ring).id)]);
    await world.until(() => bob.missing?.canContinue);
    await bob.continueWithout();
    isOlder = true;
    const dia = await world.join();
    isOlder = false;
    expect(dia.lineage.id).to.equal(bob.lineage.id);
    await Promise.all([insert(ann, 'ann'), insert(bob, 'bob'), sim.sleep(10_000)]);
    sim.heal();
    await world.until(() => bob.lineage.id === ann.lineage.id, 120_000);
    const notes = notesOf(ann);
    const conflicts = await notes.conflicts();
    const idsBy = async (by: string): Promise<number[]> =>
      (await notes.where({ by }).page({ size: 500 })).rows.map(({ id }) => id);
    const ids = { before: await idsBy('before'), ann: await idsBy('ann'), bob: await idsBy('bob') };
    return { ...ids, count: await notes.where({}).count(), conflicts };
  };
  return sim.drive(run, { withinMs: 900_000 });
}

describe('a merge that goes partly key by key keeps all rows (simulated)', function () {
  this.timeout(60_000);

  for (const [name, story, seeds] of STORIES) {
    for (const seed of seeds) {
      (seed === seeds[0] ? it : long(it))(`if ${name} (seed ${seed})`, async () => {
        const count = Object.values(story).flat().length;
        expect(await reunite(seed, story)).to.deep.equal({ ...story, count, conflicts: [] });
      });
    }
  }
});
