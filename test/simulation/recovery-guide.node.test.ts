import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { JoinOptions, Tabring } from '../../src/index.ts';
import { collection } from '../../src/services/collections/index.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { BLOCKS } from '../project/documentation/pages.ts';
import { JOIN, untilWhole } from '../support/world.ts';

/*
 * Goal: the examples of the page on recovery do what it says. In a healthy ring their handlers are never called, so
 * this test runs them in simulated networks that split and merge.
 */

const PAGE = 'docs/operate/recovery.md';
const AsyncFunction = (async () => {}).constructor as FunctionConstructor;

/** Runs the example that contains `part`, with these names in scope, and resolves to its `ring`. */
function run(part: string, names: Record<string, unknown>): Promise<Tabring> {
  const { code } = BLOCKS.find(block => block.page === PAGE && block.code.includes(part))!;
  const scope = { console: { log() {}, warn() {} }, ...names };
  const example = new AsyncFunction(...Object.keys(scope), `${code}\nreturn ring;`);
  return example(...Object.values(scope)) as Promise<Tabring>;
}

describe(`the examples of ${PAGE}`, () => {
  it('continue without the missing tabs', () => {
    const sim = new Simulation({ seed: 1, slotCount: 16 });
    const story = async (): Promise<void> => {
      await sim.join({ ...JOIN, label: 'Ann' });
      const ring = await sim.join(JOIN);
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

  it('keep the higher score and both rows in a merge', () => {
    const sim = new Simulation({ seed: 1, slotCount: 16, hasManyFounders: true });
    const Tabring = { join: (options: JoinOptions) => sim.join({ ...options, ...JOIN }) };
    const found = async (highScore: number, title: string) => {
      const ring = await run('onLineageConflict', { Tabring });
      await ring.put('highScore', highScore);
      const tasks = collection<{ id: string; title: string }>(ring, 'tasks');
      await tasks.insert({ id: '1', title });
      return { ring, tasks };
    };
    const story = async (): Promise<void> => {
      const { ring: older } = await found(3, 'older');
      sim.close(older);
      const { ring, tasks } = await found(7, 'younger');
      await run("on('conflict'", { ring, tasks });
      await sim.reload(older);
      await sim.sleep(60_000);
      assert.equal(await ring.get('highScore'), 7);
      assert.deepEqual(await tasks.where({}).all(), [
        { id: '1', title: 'older' },
        { id: '1-merged', title: 'younger' },
      ]);
      assert.deepEqual(await tasks.conflicts(), []);
    };
    return sim.drive(story, { withinMs: 600_000 });
  });
});
