import { Dexie, liveQuery } from 'dexie';
import { TimedList } from './page.ts';

const database = new Dexie('bench');
database.version(1).stores({ tasks: 'id, due' });
const tasks = database.table('tasks');

window.list = new TimedList({
  addAll: all => tasks.bulkAdd(all),
  rename: (id, title) => tasks.update(id, { title }),
  observe(size, tell) {
    liveQuery(() => tasks.orderBy('due').limit(size).toArray()).subscribe(tell);
  },
});
