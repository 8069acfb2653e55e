import {
  actions,
  collection,
  exportFile,
  importFile,
  outbox,
  Presence,
  UndoManager,
} from '../../../src/services/collections/index.ts';
import type { Tabring } from '../../../src/index.ts';
import { codeOf } from '../../../src/kit/errors.ts';
import { describeService } from '../../support/conformance/service-rules.ts';
import { task, TASK_OPTIONS, tasksOf } from './tasks.ts';

let count = 0;
const newTask = () => task(`t${count++}`);
const fail = (): never => {
  throw new Error('a mistake of the application');
};

const WITH_FILES = { ...TASK_OPTIONS, files: ['plan'] as never[] };

/** A read that finds no file has done its work. */
function unlessMissing(error: unknown): void {
  if (codeOf(error) !== 'not-found') throw error;
}

for (const offline of [false, true]) {
  describeService(offline ? 'an offline collection' : 'a collection', {
    open: ({ ring }) => collection(ring, 'tasks', { ...WITH_FILES, offline }),
    reopens: 'programs use `close` to release the local copy, and go on',
    hook: 'useRows',
    write: tasks => tasks.insert(newTask()),
    read: tasks => tasks.where({}).all({ optimistic: true }),
    calls: tasks => ({
      get: wait => tasks.get('a', wait),
      file: wait => tasks.file('a', 'plan' as never, wait).catch(unlessMissing),
      insert: wait => tasks.insert(newTask(), wait),
      put: wait => tasks.put(task('a'), wait),
      update: wait => tasks.update('a', { done: true }, wait),
      delete: wait => tasks.delete('a', wait),
      insertAll: wait => tasks.insertAll([newTask(), newTask()], wait),
      page: wait => tasks.where({ owner: 'ann' }).page(wait),
      count: wait => tasks.where({ owner: 'ann' }).count(wait),
      search: wait => tasks.search('task', wait),
      localRows: wait => tasks.localRows(wait),
      importFile: wait => importFile(tasks, JSON.stringify(newTask()), wait),
      exportFile: wait => exportFile(tasks, { format: 'csv', ...wait }),
      ready: wait => tasks.ready(wait),
      conflicts: wait => tasks.conflicts(wait),
      violations: wait => tasks.violations(wait),
      gaps: wait => tasks.gaps(wait),
      resolveConflict: wait => tasks.resolveConflict('a', wait),
      dropIndex: wait => tasks.dropIndex(['title'], wait),
      rebuild: wait => tasks.rebuild(wait),
      clear: wait => tasks.clear(wait),
    }),
    immediate: ['in', 'where', 'on'], // Only a merge calls the listeners of `on`: see merges.sim.test.ts.
    listeners: tasks => ({
      observe: listener => tasks.where({}).observe(listener),
      observeSearch: listener => tasks.observeSearch('task', listener),
    }),
    failInBackground: ({ ring }, options) =>
      collection(ring, 'tasks', { ...TASK_OPTIONS, offline, ...options })
        .where({})
        .observe(fail),
    misuse: tasks => tasks.search(7 as never),
  });
}

describeService('the outbox', {
  open: ({ ring }) => outbox(ring),
  holdsNothing: 'it is a view of what the ring keeps running for all offline collections',
  hook: 'useOutbox',
  write: (_, { ring }) => actions(ring, 'app', { fail }).fail().committed.catch(String),
  read: own => own.flush().then(() => own.state.rejected.map(({ id }) => id)),
  calls: own => ({
    flush: wait => own.flush(wait),
    dismiss: wait => own.dismiss('any', wait),
    retry: wait => own.retry('any', wait),
    cancel: wait => own.cancel('any', wait),
    continueHere: wait => own.continueHere(wait),
  }),
  immediate: [],
  listeners: own => ({ observe: each => own.observe(each), listen: each => own.listen(each) }),
  failInBackground: ({ ring }, options) => outbox(ring, options).observe(fail),
  misuse: own => own.observe(7 as never),
});

describeService('an UndoManager', {
  open: ({ ring }) => new UndoManager(ring),
  holdsNothing: 'its steps are plain data',
  storesNothing: 'its steps end with the page',
  sharesNothing: 'it has no name, and each editor of a page has a history of its own',
  hook: 'useUndo',
  async write(undo, { ring }) {
    await undo.transaction(tx => tasksOf(ring).in(tx).insert(newTask()));
    await undo.undo();
  },
  read: async undo => undo.state,
  calls: (undo, { ring }) => ({
    redo: wait => undo.redo(wait),
    undo: wait => undo.undo(wait),
    transaction: wait => undo.transaction(tx => tasksOf(ring).in(tx).insert(newTask()), wait),
    action: wait => undo.action(actions(ring, 'app', { rest() {} }).rest(), wait),
  }),
  immediate: [],
  listeners: undo => ({ observe: each => undo.observe(each), listen: each => undo.listen(each) }),
  failInBackground: ({ ring }, options) => new UndoManager(ring, options).observe(fail),
  misuse: undo => undo.observe(7 as never),
});

function enter(ring: Tabring, state: unknown, options = {}): Presence<number> {
  const presence = new Presence(ring, 'room', state as number, options);
  presence.observe(() => {});
  return presence;
}

describeService('a Presence', {
  open: ({ ring }) => enter(ring, 0),
  storesNothing: 'tabs tell each other who is here',
  hook: 'usePresence',
  async write(presence, { ring, sim }) {
    presence.point({ x: count++, y: 0 });
    enter(await sim.join({ network: ring.network, role: 'member' }), count);
    await sim.sleep(1_000);
  },
  read: async presence => presence.others,
  calls: () => ({}),
  immediate: ['set', 'point'],
  listeners: own => ({ observe: each => own.observe(each), listen: each => own.listen(each) }),
  failInBackground: ({ ring }, options) => enter(ring, new Map(), options),
  misuse: presence => presence.observe(7 as never),
});
