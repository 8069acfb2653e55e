import { createBackup, openBackup } from '../../../src/apps/backup/index.ts';
import { openFiles } from '../../../src/services/files/index.ts';
import { describeService } from '../../support/conformance/service-rules.ts';
import { collect } from '../drive/world.ts';

const accounts = new WeakMap<object, Promise<{ readonly passphrase: string }>>();

describeService('a backup', {
  async open({ ring, sim }) {
    const files = await openFiles(ring, { copies: 1 });
    const create = async (): ReturnType<typeof createBackup> => {
      // `save` waits for another browser.
      await openFiles(await sim.join({ network: ring.network, role: 'guest' }));
      return createBackup(files, { account: 'ann' });
    };
    if (!accounts.has(sim)) accounts.set(sim, create());
    return openBackup(files, { account: 'ann', passphrase: (await accounts.get(sim)!).passphrase });
  },
  holdsNothing: 'it has only the keys of its account',
  hook: 'useBackup',
  write: backup => backup.save([{ path: 'folder' }]),
  read: backup => backup.snapshots(),
  calls: backup => ({
    save: wait => backup.save([], wait),
    snapshots: wait => backup.snapshots(wait),
    restore: wait => collect(backup.restore('id', wait)),
    list: wait => backup.list('id', wait),
    forget: wait => backup.forget('id', wait),
  }),
  immediate: [],
  misuse: backup => backup.save(7 as never),
});
