import { createRxDatabase } from 'rxdb/plugins/core';
import { getRxStorageDexie } from 'rxdb/plugins/storage-dexie';
import { TimedList } from './page.ts';

/** Fields of an index need a length. */
const text = { type: 'string', maxLength: 100 };

const schema = {
  version: 0,
  primaryKey: 'id',
  type: 'object',
  properties: { id: text, owner: text, title: text, due: text, done: { type: 'boolean' } },
  required: ['id', 'owner', 'title', 'due', 'done'],
  indexes: [['due']],
};

const database = await createRxDatabase({ name: 'bench', storage: getRxStorageDexie() });
const { tasks } = await database.addCollections({ tasks: { schema } });

window.list = new TimedList({
  async addAll(all) {
    const { error } = await tasks.bulkInsert(all);
    if (error.length > 0) throw new Error(`${error.length} tasks were refused`);
  },
  rename: async (id, title) => (await tasks.findOne(id).exec()).incrementalPatch({ title }),
  observe(limit, tell) {
    tasks.find({ sort: [{ due: 'asc' }], limit }).$.subscribe(tell);
  },
});
