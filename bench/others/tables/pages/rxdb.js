import { createRxDatabase } from 'rxdb/plugins/core';
import { getRxStorageDexie } from 'rxdb/plugins/storage-dexie';
import { TimedTable } from './page.ts';

/** Fields of an index need a length. */
const text = { type: 'string', maxLength: 100 };

const SCHEMA = {
  version: 0,
  primaryKey: 'id',
  type: 'object',
  properties: { id: text, owner: text, title: text, due: text, done: { type: 'boolean' } },
  required: ['id', 'owner', 'title', 'due', 'done'],
  indexes: [['owner', 'done', 'due'], ['due']],
};

/** @returns {Promise<import('./page.ts').Table>} */
async function connect() {
  // All tabs open one database, and tell each other of changes.
  const database = await createRxDatabase({ name: 'bench', storage: getRxStorageDexie() });
  const { tasks } = await database.addCollections({ tasks: { schema: SCHEMA } });
  const agenda = (owner, limit) =>
    tasks.find({
      selector: { owner },
      sort: [{ owner: 'asc' }, { done: 'asc' }, { due: 'asc' }],
      limit,
    });
  return {
    async addAll(all) {
      const { error } = await tasks.bulkInsert(all);
      if (error.length > 0) throw new Error(`${error.length} tasks were refused`);
    },
    async add(task) {
      await tasks.insert(task);
    },
    async rename(id, title) {
      const task = await tasks.findOne(id).exec();
      await task.incrementalPatch({ title });
    },
    get: async id => (await tasks.findOne(id).exec())?.toJSON(),
    page: async (owner, size) => (await agenda(owner, size).exec()).map(task => task.toJSON()),
    async untilCount(count) {
      while ((await tasks.count().exec()) < count);
    },
    observe(owner, tell) {
      agenda(owner, 1).$.subscribe(([task]) => task && tell(task.title));
    },
    search: null,
  };
}

window.table = new TimedTable(connect);
