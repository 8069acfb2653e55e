import { expect } from 'chai';
import * as v from 'valibot';
import {
  collection,
  UndoManager,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import { TabringError } from '../../../src/index.ts';
import { describeInLabs } from './labs.ts';
import { MemoryStore } from './memory-store.ts';
import { codeOf, expectInvalidArguments, messageOf, task, tasksOf } from './tasks.ts';

describeInLabs('undoing changes of collections', (it, lab) => {
  it('does not overwrite what others have changed since, and says so', async () => {
    const [mine, yours] = [await lab.openTab(), await lab.openTab()];
    const [tasks, undo] = [tasksOf(mine), new UndoManager(mine)];
    await tasks.insertAll([task('a'), task('b')]);
    await undo.transaction(tx => tasks.in(tx).update('a', { title: 'First' }));
    await undo.transaction(async tx => {
      await tasks.in(tx).update('a', { title: 'Second' });
      await tasks.in(tx).update('b', { title: 'Second' });
    });
    await tasksOf(yours).update('b', { title: 'Yours' });
    const refused = undo.undo();
    expect(await codeOf(refused)).to.equal('changed');
    expect(await messageOf(refused)).to.equal(
      'the row "b" of tasks has been changed since this step',
    );
    const now = [task('a', { title: 'Second' }), task('b', { title: 'Yours' })] as const;
    expect(await tasks.where({}).all()).to.deep.equal(now);
    // Nor is “a” as the first step has left it.
    expect(await codeOf(undo.undo())).to.equal('changed');
    expect(await undo.undo()).to.equal(false);
    expect(await tasks.where({}).all()).to.deep.equal(now);
    // Redoing is no different.
    await undo.transaction(tx => tasks.in(tx).delete('a'));
    await undo.undo();
    await tasksOf(yours).update('a', { title: 'Yours' });
    expect(await codeOf(undo.redo())).to.equal('changed');
    expect(await tasks.get('a')).to.deep.equal(task('a', { title: 'Yours' }));
  });
});

describe('an UndoManager', () => {
  it('follows the order of its calls, whether one waits for them or not', async () => {
    const store = new MemoryStore();
    const [tasks, undo] = [tasksOf(store), new UndoManager(store)];
    await tasks.insert(task('a', { title: '0' }));
    const write = (title: string) => undo.transaction(tx => tasks.in(tx).update('a', { title }));
    const calls = [write('1'), undo.undo(), write('2'), undo.undo(), undo.redo(), undo.redo()];
    const [, , , , ...redone] = await Promise.all(calls);
    expect(redone).to.deep.equal([true, false]);
    expect((await tasks.get('a'))?.title).to.equal('2');
    await Promise.all([undo.undo(), undo.undo()]);
    expect((await tasks.get('a'))?.title).to.equal('0');
  });

  it('says what there is to do, and remembers the last steps', async () => {
    const store = new MemoryStore();
    const [tasks, undo] = [tasksOf(store), new UndoManager(store, { steps: 2 })];
    const states: string[] = [];
    const stop = undo.listen(() => {
      states.push(`${undo.state.canUndo} ${undo.state.canRedo}`);
    });
    for (const id of ['a', 'b', 'c']) {
      await undo.transaction(tx => tasks.in(tx).insert(task(id)));
    }
    await undo.undo();
    await undo.undo();
    expect(await undo.undo()).to.equal(false);
    expect(await tasks.where({}).all()).to.deep.equal([task('a')]);
    await undo.transaction(tx => tasks.in(tx).insert(task('d')));
    expect(await undo.redo()).to.equal(false);
    stop();
    await undo.undo();
    expect(states).to.deep.equal(['true false', 'true true', 'false true', 'true false']);
  });

  it('has rows as they were written, whatever their objects become', async () => {
    const store = new MemoryStore();
    const bytes = new Uint8Array([1, 2, 3]);
    const files = collection(store, 'files', {
      row: v.object({ id: v.string(), bytes: v.instance(Uint8Array) }),
    });
    const undo = new UndoManager(store);
    const row = await undo.transaction(tx => files.in(tx).insert({ id: 'a', bytes }));
    bytes[0] = 9;
    row.id = 'b';
    await undo.undo();
    await undo.redo();
    expect(await files.get('a')).to.deep.equal({ id: 'a', bytes: new Uint8Array([1, 2, 3]) });
  });

  it('takes back what may have been written, or finds that it was not', async () => {
    const store = new MemoryStore();
    let isWritten = true;
    let isLost = false;
    const flaky: PartitionStore = {
      partition: name => store.partition(name),
      transaction: async (work, options) => {
        const run = store.transaction(async tx => {
          const result = await work(tx);
          if (isLost && !isWritten) throw new TabringError('outcome-unknown', 'not written');
          return result;
        }, options);
        const result = await run;
        if (isLost) throw new TabringError('outcome-unknown', 'written');
        return result;
      },
    };
    const [tasks, undo] = [tasksOf(flaky), new UndoManager(flaky)];
    await tasks.insert(task('a'));
    for (isWritten of [true, false]) {
      isLost = true;
      const change = undo.transaction(tx => tasks.in(tx).update('a', { title: 'New' }));
      expect(await codeOf(change)).to.equal('outcome-unknown');
      expect(await codeOf(undo.undo())).to.equal('outcome-unknown');
      isLost = false;
      expect(await undo.undo()).to.equal(true);
      expect(await tasks.get('a')).to.deep.equal(task('a'));
    }
  });

  it('refuses what makes none', async () => {
    const store = new MemoryStore();
    await expectInvalidArguments([
      () => new UndoManager({} as PartitionStore),
      () => new UndoManager(store, { steps: 0 }),
      () => new UndoManager(store, { steps: 1.5 }),
    ]);
  });
});
