import { createIndexes, createMergeableStore, createQueries } from 'tinybase';
import { createBroadcastChannelSynchronizer } from 'tinybase/synchronizers/synchronizer-broadcast-channel';
import { TimedTable } from './page.ts';

const TASKS = 'tasks';

/** @returns {Promise<import('./page.ts').Table>} */
async function connect() {
  const store = createMergeableStore();
  const indexes = createIndexes(store);
  // Rows of one owner, in the order of two cells; and rows of each day.
  const place = getCell => `${Number(getCell('done'))} ${getCell('due')}`;
  indexes.setIndexDefinition('agenda', TASKS, 'owner', place);
  indexes.setIndexDefinition('byDay', TASKS, 'due');
  const queries = createQueries(store);
  await createBroadcastChannelSynchronizer(store, 'bench').startSync();

  const add = ({ id, ...cells }) => store.setRow(TASKS, id, cells);
  const get = id => (store.hasRow(TASKS, id) ? { id, ...store.getRow(TASKS, id) } : undefined);
  return {
    async addAll(tasks) {
      store.transaction(() => tasks.forEach(add));
    },
    async add(task) {
      add(task);
    },
    async rename(id, title) {
      store.setCell(TASKS, id, 'title', title);
    },
    get: async id => get(id),
    page: async (owner, size) => indexes.getSliceRowIds('agenda', owner).slice(0, size).map(get),
    untilCount: count =>
      new Promise(resolve => {
        const look = () => {
          if (store.getRowCount(TASKS) >= count) resolve();
        };
        store.addRowCountListener(TASKS, look);
        look();
      }),
    observe(owner, tell) {
      queries.setQueryDefinition(owner, TASKS, ({ select, where }) => {
        select('title');
        where('owner', owner);
      });
      const look = () => {
        const [row] = Object.values(queries.getResultTable(owner));
        if (row) tell(row.title);
      };
      queries.addResultTableListener(owner, look);
      look();
    },
    search: null,
  };
}

window.table = new TimedTable(connect);
