import { createStore } from 'tinybase';
import { createIndexedDbPersister } from 'tinybase/persisters/persister-indexed-db';
import { TimedList } from './page.ts';

const TASKS = 'tasks';

const store = createStore();
const persister = createIndexedDbPersister(store, 'bench');
await persister.load();

window.list = new TimedList({
  addAll(all) {
    store.setTable(TASKS, Object.fromEntries(all.map(({ id, ...cells }) => [id, cells])));
    return persister.save();
  },
  rename(id, title) {
    store.setCell(TASKS, id, 'title', title);
    return persister.save();
  },
  observe(size, tell) {
    const page = [TASKS, 'due', false, 0, size];
    let ids = store.getSortedRowIds(...page);
    const show = () => tell(ids.map(id => ({ id, ...store.getRow(TASKS, id) })));
    store.addSortedRowIdsListener(...page, () => {
      ids = store.getSortedRowIds(...page);
      show();
    });
    store.addTableListener(TASKS, show);
    show();
  },
});
