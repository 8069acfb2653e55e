import { Dexie, liveQuery } from 'dexie';
import { TimedTable } from './page.ts';

/** IndexedDB cannot index a boolean. */
const stored = task => ({ ...task, done: Number(task.done) });

/** @returns {Promise<import('./page.ts').Table>} */
async function connect() {
  // All tabs open one database, and tell each other of changes.
  const database = new Dexie('bench');
  database.version(1).stores({ tasks: 'id, [owner+done+due], due' });
  await database.open();
  const tasks = database.table('tasks');
  const agenda = (owner, limit) =>
    tasks.where('[owner+done+due]').between([owner], [owner, Dexie.maxKey]).limit(limit).toArray();
  return {
    addAll: all => tasks.bulkAdd(all.map(stored)),
    add: task => tasks.add(stored(task)),
    rename: (id, title) => tasks.update(id, { title }),
    get: id => tasks.get(id),
    page: agenda,
    async untilCount(count) {
      while ((await tasks.count()) < count);
    },
    observe(owner, tell) {
      liveQuery(() => agenda(owner, 1)).subscribe(([task]) => task && tell(task.title));
    },
    search: null,
  };
}

window.table = new TimedTable(connect);
