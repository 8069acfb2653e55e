import { openFiles } from '../../../src/services/files/index.ts';
import { describeService } from '../../support/conformance/service-rules.ts';
import { bytesOf, sample } from './world.ts';

let [id, seed] = ['0'.repeat(64), 0];

describeService('files', {
  open: ({ ring }) => openFiles(ring, { copies: 1 }),
  hook: 'useFiles',
  write: async files => ({ id } = await files.add(sample(5_000, ++seed))),
  read: async files => (await files.has(id)) && bytesOf(files.read(id)),
  calls: files => ({
    add: wait => files.add(sample(5_000), wait),
    read: wait => bytesOf(files.read(id, wait)),
    blob: wait => files.blob('1'.repeat(64), { ...wait, wait: true }),
    prefetch: wait => files.prefetch(id, wait),
    size: wait => files.size(id, wait),
    status: wait => files.status(id, wait),
    kept: wait => files.kept(id, wait),
    pin: wait => files.pin(id, 'post', wait),
    free: wait => files.free([id], wait),
    unpinned: wait => files.unpinned(wait),
    unpin: wait => files.unpin(id, 'post', wait),
  }),
  immediate: ['has', 'url', 'in', 'metrics'],
  async failInBackground({ ring, sim }, options) {
    const files = await openFiles(ring, { ...options, authorize: () => JSON.parse('{') });
    const added = await files.add('secret', { cache: true });
    const reader = await openFiles(await sim.join({ network: ring.network }));
    await Promise.allSettled([reader.blob(added.id, { holders: [ring.id] })]);
  },
  misuse: files => files.blob('no id'),
});
