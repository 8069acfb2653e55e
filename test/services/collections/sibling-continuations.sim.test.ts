import { expect } from 'chai';
import * as v from 'valibot';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { CONTINUING, World } from '../../support/world.ts';

const Task = v.object({
  id: v.string(),
  state: v.string(),
  note: v.optional(v.string()),
  owner: v.optional(v.string()),
});
type Task = v.InferOutput<typeof Task>;
type Fields = Omit<Task, 'id'>;

/** The versions of a task that was open at first. Ann writes `seen` after Bob has left, and `unseen` after Cem has. */
type Story = Record<'seen' | 'bob' | 'cem', Fields> & { readonly unseen?: Fields };

/** Cem's continuation merges into Bob's, which has the older copy. Then both return to Ann. */
function reunite(story: Story): Promise<{ task: unknown; losers: unknown[] }> {
  const world = new World({ join: CONTINUING });
  const { sim } = world;
  const tasksOf = (ring: Tabring) => collection(ring, 'tasks', { row: Task });
  const run = async () => {
    const [ann, , first, second] = await world.joinAll(4);
    await sim.sleep(5_000);
    await tasksOf(ann).put({ id: 'a', state: 'open' });
    await sim.sleep(1_000);
    sim.crash(first);
    await tasksOf(ann).put({ id: 'a', ...story.seen });
    await sim.sleep(1_000);
    sim.crash(second);
    world.cut(first, second);
    const [bob, cem] = [await sim.reload(first), await sim.reload(second)];
    const tasks = { ann: tasksOf(ann), bob: tasksOf(bob), cem: tasksOf(cem) };
    for (const ring of [bob, cem]) {
      await world.until(() => ring.missing?.canContinue);
      await ring.continueWithout();
    }
    expect(await tasks.bob.get('a')).to.deep.equal({ id: 'a', state: 'open' });
    expect(await tasks.cem.get('a')).to.deep.equal({ id: 'a', ...story.seen });
    await tasks.bob.put({ id: 'a', ...story.bob });
    await tasks.cem.put({ id: 'a', ...story.cem });
    if (story.unseen) await tasks.ann.put({ id: 'a', ...story.unseen });

    const older = bob.lineage.id;
    sim.partition([[bob.id, cem.id]]);
    await world.until(() => cem.lineage.id === older, 120_000);
    await tasks.bob.ready();
    sim.heal();
    await world.until(() => bob.lineage.id === ann.lineage.id, 120_000);
    await tasks.ann.ready();
    const losers = (await ann.conflicts()).map(({ other }) => other);
    return { task: await tasks.ann.get('a'), losers };
  };
  return sim.drive(run, { withinMs: 900_000 });
}

describe('an edit that passes through a continuation with an older copy of its row', () => {
  it('puts a field back to the older value, although that continuation has changed another field', async () => {
    const found = await reunite({
      seen: { state: 'done' },
      bob: { state: 'open', note: 'soon' },
      cem: { state: 'open' },
    });
    expect(found).to.deep.equal({ task: { id: 'a', state: 'open', note: 'soon' }, losers: [] });
  });

  it('removes a field that the older copy never had, and sets another one', async () => {
    const found = await reunite({
      seen: { state: 'open', owner: 'Ann' },
      bob: { state: 'open' },
      cem: { state: 'open', note: 'free' },
    });
    expect(found).to.deep.equal({ task: { id: 'a', state: 'open', note: 'free' }, losers: [] });
  });

  it('is listed once if both continuations have made it, and it loses', async () => {
    const done = { state: 'done' };
    const found = await reunite({
      seen: { state: 'open' },
      bob: done,
      cem: done,
      unseen: { state: 'dropped' },
    });
    expect(found).to.deep.equal({
      task: { id: 'a', state: 'dropped' },
      losers: [{ id: 'a', ...done }],
    });
  });
});
