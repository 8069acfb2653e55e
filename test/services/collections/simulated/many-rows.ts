import assert from 'node:assert/strict';
import { collection } from '../../../../src/services/collections/index.ts';
import type { Tabring } from '../../../../src/index.ts';
import { Simulation } from '../../../../src/simulation/world/simulation.ts';
import { task, TASK, type Task } from '../tasks.ts';
import { JOIN, untilWhole } from '../../../support/world.ts';

const PEER_COUNT = 8;
const OWNER_COUNT = 10;
/** Virtual time that the run may take. */
const DAY_MS = 86_400_000;

const OPTIONS = { row: TASK, indexes: { agenda: ['owner', 'due'] } } as const;

function rowOf(number: number): Task {
  return task(String(number).padStart(7, '0'), { owner: `owner ${number % OWNER_COUNT}` });
}

function* rowsTo(count: number): Iterable<Task> {
  for (let number = 0; number < count; number++) yield rowOf(number);
}

/**
 * Fills a collection with one index, on eight simulated peers with three replicas, and uses it in another tab. Rejects
 * when a row is wrong or missing. Returns how many operations of its peer each call took in that tab, which knows no
 * run yet: that must not grow with the collection.
 */
export async function runManyRows(rowCount: number, onProgress: (count: number) => void) {
  const sim = new Simulation({ seed: 1, degree: 3, hasCodec: false });
  const run = async () => {
    const [writer, reader] = [await sim.join(JOIN), await sim.join(JOIN)];
    for (let i = 2; i < PEER_COUNT; i++) await sim.join(JOIN);
    await untilWhole(sim);
    const tasks = collection(writer, 'tasks', OPTIONS);
    assert.equal(await tasks.insertAll(rowsTo(rowCount), { onProgress }), rowCount);
    return use(sim, reader, rowCount);
  };
  return sim.drive(run, { withinMs: DAY_MS });
}

async function use(sim: Simulation, ring: Tabring, rowCount: number) {
  const tasks = collection(ring, 'tasks', OPTIONS);
  let callCount = 0;
  sim.onEvent.push((host, { type }) => {
    if (type === 'call.done' && host.id === ring.id) callCount += 1;
  });
  const costOf = async (call: () => Promise<unknown>, expected: unknown): Promise<number> => {
    const before = callCount;
    assert.deepEqual(await call(), expected);
    return callCount - before;
  };
  await tasks.ready();
  const middle = rowOf(Math.floor(rowCount / 2));
  const query = tasks.where({ owner: 'owner 7' }).orderBy('due');
  const first = Array.from({ length: 100 }, (_, i) => rowOf(7 + i * OWNER_COUNT));
  const costs = {
    get: await costOf(() => tasks.get(middle.id), middle),
    page: await costOf(async () => (await query.page({ size: 100 })).rows, first),
    insert: await costOf(() => tasks.insert(task('new')), task('new')),
  };
  await assert.rejects(tasks.insert(middle), { code: 'duplicate' });
  assert.equal(await tasks.where({}).count(), rowCount + 1);
  assert.equal(await tasks.where({}).orderBy(['owner', 'due']).count(), rowCount + 1);
  return costs;
}
