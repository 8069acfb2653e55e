import { Tabring } from '../../../../src/index.ts';
import { TimedTable, type Table } from './page.ts';
import { taskCollection } from './task-collection.ts';

/** A call may take this long, however many rows it is about. */
const PATIENCE_MS = 600_000;

async function connect(signaling?: string): Promise<Table> {
  const linking = signaling ? { signaling, role: 'member' as const } : {};
  const tasks = taskCollection(await Tabring.join({ network: 'bench of tables', ...linking }));
  const agenda = (owner: string) => tasks.where({ owner }).orderBy(['done', 'due']);
  return {
    async addAll(all) {
      await tasks.insertAll(all, { timeoutMs: PATIENCE_MS });
    },
    async add(task) {
      await tasks.insert(task);
    },
    async rename(id, title) {
      await tasks.update(id, { title });
    },
    get: id => tasks.get(id),
    page: async (owner, size) => (await agenda(owner).page({ size })).rows,
    async untilCount(count) {
      while ((await tasks.where({}).count()) < count);
    },
    observe(owner, tell) {
      agenda(owner).observe(([task]) => task && tell(task.title), { size: 1 });
    },
    async search(word) {
      const { hits, isComplete } = await tasks.search(word, { waitMs: PATIENCE_MS });
      return isComplete ? hits.length : 0;
    },
  };
}

window.table = new TimedTable(connect);
