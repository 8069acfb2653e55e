import { expect } from 'chai';
import { collection, type PartitionStore } from '../../../src/services/collections/index.ts';
import type { StoreChange } from '../../../src/services/collections/support/store.ts';
import { inVirtualTime } from './labs.ts';
import { MemoryStore } from './memory-store.ts';
import { pause } from './tasks.ts';

type Note = { id: number; text: string };

/** A writer, and a reader with a loaded copy whose observers can be held back. */
async function twoTabs() {
  const store = new MemoryStore();
  const line = { isHeld: false, held: [] as ((isGap?: boolean) => void)[] };
  const tab: PartitionStore = {
    ...store.newTab(),
    partition: name => ({
      ...store.partition(name),
      observe: (range, observer) =>
        store.partition(name).observe(range, (changes: readonly StoreChange[]) => {
          if (!line.isHeld) return observer(changes);
          line.held.push((isGap = false) => observer(changes.map(each => ({ ...each, isGap }))));
        }),
    }),
  };
  const [writer, reader] = [collection<Note>(store, 'notes'), collection<Note>(tab, 'notes')];
  await writer.insertAll([1, 2].map(id => ({ id, text: 'old' })));
  const texts = async (): Promise<string> => {
    await pause(50);
    return (await reader.localRows()).map(({ text }) => text).join();
  };
  await texts();
  await texts();
  return { store, line, writer, reader, texts };
}

describe('the row cache', () => {
  it('applies reported changes without reading', () =>
    inVirtualTime(async () => {
      const { store, writer, texts } = await twoTabs();
      await writer.update(1, { text: 'new' });
      await writer.delete(2);
      await writer.insert({ id: 3, text: 'added' });
      await pause(50);
      const { readCount } = store;
      expect([await texts(), store.readCount]).to.deep.equal(['new,added', readCount]);
    }));

  it('reads again after a gap', () =>
    inVirtualTime(async () => {
      const { line, writer, texts } = await twoTabs();
      line.isHeld = true;
      for (const id of [1, 2]) await writer.update(id, { text: 'new' });
      await pause(50);
      line.held.at(-1)!(true);
      expect(await texts()).to.equal('new,new');
    }));

  it('is not taken back in time by an observation that lags behind its own writes', () =>
    inVirtualTime(async () => {
      const { line, reader, texts } = await twoTabs();
      line.isHeld = true;
      for (const text of ['first', 'old', 'second', 'old']) await reader.update(1, { text });
      expect(await texts()).to.equal('old,old');
      expect(line.held).to.have.length(4);
      for (const report of line.held) {
        report();
        expect(await texts()).to.equal('old,old');
      }
    }));

  it('keeps all rows while their runs are split', () =>
    inVirtualTime(async () => {
      const { writer, reader } = await twoTabs();
      for (let id = 3; id <= 700; id++) {
        await writer.insert({ id, text: 'x'.repeat(300) });
        if (id % 20 !== 0) continue;
        await pause(50);
        expect(await reader.localRows()).to.have.length(id);
      }
    }));
});
