import assert from 'node:assert/strict';
import type { JoinOptions, Tabring } from '../../src/index.ts';
import { collection } from '../../src/services/collections/index.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { BLOCKS } from '../project/documentation/pages.ts';
import { EPOCH_MS } from '../support/storm.ts';
import { expectWarning } from '../support/warnings.ts';
import { FORKING, CONTINUING, until, untilWhole } from '../support/world.ts';
import { isLong } from '../support/scale.ts';

/*
 * Goal: the examples of the pages on recovery do what they say. In a healthy ring their handlers are never called, so
 * this test runs them in simulated networks that split and merge.
 */

const PAGES = ['docs/operate/recovery.md', 'docs/operate/merges.md'];
const WAIT = { withinMs: 120_000, everyMs: 1_000 };
const AsyncFunction = (async () => {}).constructor as FunctionConstructor;

/** Runs the example that contains `part`, with these names in scope, and resolves to its variable `result`. */
function run<T = Tabring>(
  part: string,
  names: Record<string, unknown>,
  result = 'ring',
): Promise<T> {
  const { code } = BLOCKS.find(block => PAGES.includes(block.page) && block.code.includes(part))!;
  const scope = { console: { log() {}, warn() {} }, ...names };
  const example = new AsyncFunction(...Object.keys(scope), `${code}\nreturn ${result};`);
  return example(...Object.values(scope)) as Promise<T>;
}

describe(`the examples of ${PAGES.join(' and ')}`, () => {
  it('continue without the missing tabs', () => {
    const sim = new Simulation({ seed: 1, slotCount: 16 });
    const story = async (): Promise<void> => {
      await sim.join({ ...CONTINUING, label: 'Ann' });
      const ring = await sim.join(CONTINUING);
      await untilWhole(sim);
      sim.partition([[ring.id]]);
      while (!ring.missing) await sim.sleep(1_000);
      const questions: string[] = [];
      await run('continueWithout', { ring, confirm: (text: string) => questions.push(text) });
      assert.deepEqual(questions, ['Continue without Ann?']);
      assert.ok(ring.lineage.isContinuation);
    };
    return sim.drive(story, { withinMs: 600_000 });
  });

  it('add up the likes of both sides, and let a person resolve the other conflicts', () => {
    const sim = new Simulation({ seed: 1, slotCount: 16 });
    const Tabring = { join: (options: JoinOptions) => sim.join({ ...options, ...CONTINUING }) };
    const story = async (): Promise<void> => {
      const warnings: unknown[][] = [];
      const console = { warn: (...parts: unknown[]) => warnings.push(parts) };
      const staying = await run('onMerge', { Tabring });
      const ring = await run('onMerge', { Tabring, console });
      await staying.put('likes', 10);
      await untilWhole(sim);
      sim.partition([[ring.id]]);
      await until(sim, () => ring.missing?.canContinue, WAIT);
      await ring.continueWithout();
      for (const [side, likes, text] of [
        [staying, 13, 'old'],
        [ring, 15, 'new'],
      ] as const) {
        await side.put('likes', likes);
        for (const key of ['motto', 'title']) await side.put(key, text);
      }
      sim.heal();
      await until(sim, () => ring.lineage.id === staying.lineage.id, WAIT);
      await until(sim, async () => (await ring.conflicts()).length === 2, WAIT);
      assert.equal(await ring.get('likes'), 18);
      assert.deepEqual(
        warnings.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1)),
        [
          ['likes', 15, 18],
          ['motto', 'new', 'old'],
          ['title', 'new', 'old'],
        ],
      );

      const confirm = (text: string): boolean => text === 'title is old. Use new instead?';
      await run('ring.resolveConflict', { ring, confirm });
      assert.deepEqual([await staying.get('motto'), await staying.get('title')], ['old', 'new']);
      assert.deepEqual(await staying.conflicts(), []);
    };
    return sim.drive(story, { withinMs: 600_000 });
  });

  it('keep all rows that three founders have stored under one key', () => {
    const sim = new Simulation({ seed: 1, slotCount: 16, hasManyFounders: true });
    const found = async (title: string) => {
      const ring = await sim.join(FORKING);
      const tasks = collection<{ id: string; title: string }>(ring, 'tasks');
      await tasks.insert({ id: '1', title });
      return { ring, tasks };
    };
    const story = async (): Promise<void> => {
      const { ring: older } = await found('older');
      sim.close(older);
      const { ring: middle } = await found('middle');
      sim.close(middle);
      const { ring, tasks } = await found('younger');
      await run('ring.observeConflicts', { ring, tasks });
      for (const closed of [older, middle]) await sim.reload(closed);
      await sim.sleep(60_000);
      const titles = (await tasks.where({}).all()).map(({ title }) => title);
      assert.deepEqual(titles.sort(), ['middle', 'older', 'younger']);
      assert.deepEqual(await tasks.get('1'), { id: '1', title: 'older' });
      assert.deepEqual(await tasks.conflicts(), []);
    };
    const warning = /rows of tasks have lost to other rows with the same keys/;
    return expectWarning(warning, () => sim.drive(story, { withinMs: 600_000 }));
  });

  it('keep many pairs of rows, although two tabs resolve them at once', () => {
    const sim = new Simulation({ seed: 3, slotCount: 4, hasManyFounders: true, hasCodec: isLong });
    const failures: unknown[] = [];
    const keepBoth = (ring: Tabring): Promise<unknown> => {
      const resolveConflict = (id: string) =>
        ring.resolveConflict(id).catch((error: unknown) => failures.push(error));
      const watched = { observeConflicts: ring.observeConflicts.bind(ring), resolveConflict };
      return run('ring.observeConflicts', { ring: watched, tasks: collection(ring, 'tasks') });
    };
    const found = async (title: string): Promise<Tabring> => {
      const ring = await sim.join(FORKING);
      const rows = Array.from({ length: 25 }, (_, id) => ({ id: `${id}`, title }));
      await collection(ring, 'tasks').insertAll(rows);
      return ring;
    };
    const story = async (): Promise<void> => {
      const older = await found('older');
      sim.close(older);
      const ring = await found('younger');
      await keepBoth(ring);
      await keepBoth(await sim.reload(older));
      await sim.sleep(60_000);
      assert.deepEqual([failures, await ring.conflicts()], [[], []]);
      assert.equal(await collection(ring, 'tasks').where({}).count(), 50);
    };
    return expectWarning(/same keys/, () => sim.drive(story, { withinMs: 600_000 }));
  });

  it('neither drop an edit nor double a row after a continuation for good', () => {
    const sim = new Simulation({ seed: 1, slotCount: 4, epochMs: EPOCH_MS });
    const open = async () => {
      const ring = await sim.join(CONTINUING);
      const tasks = collection(ring, 'tasks');
      await run('ring.observeConflicts', { ring, tasks });
      const drafts = await run<typeof tasks>('editedAt', { ring, collection }, 'drafts');
      // A hook can still choose one of the two rows.
      const signs = collection(ring, 'signs', { onMerge: ({ mine }) => mine });
      return { ring, all: [tasks, drafts, signs] };
    };
    const story = async (): Promise<void> => {
      const [ann, bob] = [await open(), await open()];
      const first = { id: '1', title: 'old', body: 'old', editedAt: 1 };
      for (const rows of ann.all) await rows.insert(first);
      await untilWhole(sim);
      sim.partition([[bob.ring.id]]);
      await until(sim, () => bob.ring.missing?.canContinue, WAIT);
      await bob.ring.continueWithout({ forGood: true });
      const kept = { ...first, title: 'Bob', editedAt: 2 };
      const other = { ...first, body: 'Ann', editedAt: 3 };
      for (const rows of bob.all) await rows.put(kept);
      for (const rows of ann.all) await rows.put(other);
      sim.heal();
      await until(sim, () => ann.ring.lineage.id === bob.ring.lineage.id, WAIT);
      const stored = () => Promise.all(ann.all.map(rows => rows.where({}).all()));
      await sim.sleep(20_000);
      assert.deepEqual(await stored(), [[kept], [kept], [other]]);
      const listed = await ann.ring.conflicts();
      const fields = ['title', 'body', 'editedAt'];
      assert.deepEqual(
        listed.map(one => [one.fields, one.other]),
        [0, 1].map(() => [fields, other]),
      );

      for (const { id } of listed) await ann.ring.resolveConflict(id, 'other');
      await sim.sleep(20_000);
      assert.deepEqual(await stored(), [[other], [other], [other]]);
      assert.deepEqual(await ann.ring.conflicts(), []);
    };
    return sim.drive(story, { withinMs: 600_000 });
  });
});
