import { drive } from '../../../src/apps/drive/index.ts';
import { openFiles } from '../../../src/services/files/index.ts';
import { describeService } from '../../support/conformance/service-rules.ts';
import { collect } from './world.ts';

let count = 0;

describeService('a drive', {
  open: async ({ ring }) => drive(await openFiles(ring), 'team'),
  reopens: 'in release 849a641, `close` only stops the background work',
  hook: 'useDrive',
  // It changes the trash too, for the observers of that.
  write: team =>
    Promise.all([
      team.write('a', `${++count}`),
      team.mkdir(`old ${count}`).then(({ path }) => team.remove(path)),
    ]),
  read: team => team.list(),
  calls: team => ({
    stat: wait => team.stat('a', wait),
    list: wait => team.list('', wait),
    walk: wait => collect(team.walk('', wait)),
    read: wait => team.read('a', wait),
    readAll: wait => collect(team.readAll('', wait)),
    write: wait => team.write('b', 'text', wait),
    writeAll: wait => team.writeAll('', [{ path: 'c' }], wait),
    mkdir: wait => team.mkdir('d', wait),
    move: wait => team.move('a', 'e', wait),
    versions: wait => team.versions('e', wait),
    restore: async wait => team.restore('e', (await team.versions('e', wait))[0].version, wait),
    remove: wait => team.remove('e', wait),
    trash: wait => team.trash(wait),
    undelete: async wait => team.undelete((await team.trash(wait))[0]!.id, wait),
    emptyTrash: wait => team.emptyTrash(wait),
  }),
  immediate: [],
  listeners: team => ({
    observe: listener => team.observe('', listener),
    observeTrash: listener => team.observeTrash(listener),
  }),
  failInBackground: async ({ ring }, options) =>
    drive(await openFiles(ring), 'team', options).observe('', () => JSON.parse('{')),
  misuse: team => team.stat(7 as never),
});
