import * as v from 'valibot';
import { Tabring } from '../../../../src/index.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { TimedList, type List } from './page.ts';

const text = v.string();
const row = v.object({ id: text, owner: text, title: text, due: text, done: v.boolean() });

async function open(): Promise<List> {
  const ring = await Tabring.join({ network: 'bench of lists' });
  const tasks = collection(ring, 'tasks', { row, indexes: { byDay: ['due'] }, offline: true });
  return {
    async addAll(all) {
      await tasks.insertAll(all, { priority: 'normal' });
      while ((await tasks.localRows()).length < all.length) await outbox(ring).flush();
    },
    rename: (id, title) => tasks.update(id, { title }),
    observe(size, tell) {
      tasks.where({}).orderBy('due').observe(tell, { size, optimistic: true });
    },
  };
}

void open().then(list => (window.list = new TimedList(list)));
