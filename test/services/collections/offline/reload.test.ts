import { expect } from 'chai';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import type { Tabring } from '../../../../src/index.ts';
import { Simulation } from '../../../../src/simulation/index.ts';
import { task, TASK_OPTIONS } from '../tasks.ts';

const tasksOf = (ring: Tabring) => collection(ring, 'tasks', { ...TASK_OPTIONS, offline: true });

/** Public API only: no `SimulatedBrowser`. */
describe('the outbox of a simulated tab', () => {
  for (const [title, end, store, isKept] of [
    ['survives an offline reload', 'close', 'indexeddb', true],
    ['survives a crash', 'crash', 'indexeddb', true],
    ['is lost with its disk', 'destroy', 'indexeddb', false],
    ["is lost with store: 'memory'", 'close', 'memory', false],
  ] as const) {
    it(title, async () => {
      const sim = new Simulation({ seed: 1, slotCount: 2 });
      const host = await sim.join({ network: 'reload', role: 'always-on' });
      await sim.drive(async () => {
        const first = await sim.join({ network: 'reload', role: 'member', store });
        await tasksOf(first).insert(task('online'));
        await outbox(first).flush();
        sim.partition([[first.id]]);
        await tasksOf(first).insert(task('offline'));
        sim[end](first);
        if (!isKept) sim.heal(); // A tab without data needs the network.
        const ring = await sim.reload(first);
        const shown = await tasksOf(ring).where({}).all({ optimistic: true });
        expect(shown).to.deep.equal([...(isKept ? [task('offline')] : []), task('online')]);
        expect(outbox(ring).state.pending).to.have.length(Number(isKept));
        expect(outbox(ring).state.isDurable).to.equal(store !== 'memory');
        sim.heal();
        await outbox(ring).flush();
        expect(await collection(host, 'tasks', TASK_OPTIONS).where({}).all()).to.deep.equal(shown);
      });
    });
  }
});
