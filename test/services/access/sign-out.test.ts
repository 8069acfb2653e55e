import { expect } from 'chai';
import type { Client } from '../../../src/services/access/client/index.ts';
import { allow, serve } from '../../../src/services/access/gateway/index.ts';
import {
  collection,
  outbox,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { simulatedDevice } from '../../../src/testing/simulation/index.ts';
import { blocksOf } from '../../project/documentation/pages.ts';

const notesOf = (store: PartitionStore) => collection(store, 'notes', { offline: true });

/** The function as the guide prints it. */
function signOutWith(confirm: () => boolean): (client: Client) => Promise<void> {
  const block = blocksOf('docs/build/people.md').find(code => code.includes('function signOut'))!;
  const body = block.replace(/^import .*/, '').replace('export', 'return');
  // oxlint-disable-next-line no-implied-eval, no-new-func -- The code is that of the guide.
  return new Function('outbox', 'confirm', 'console', body)(outbox, confirm, { warn() {} });
}

describe("the guide's signOut, just after a reload", () => {
  for (const { isOnline, isOpen, hasEdit, askCount } of [
    { isOnline: false, isOpen: false, hasEdit: true, askCount: 1 },
    { isOnline: false, isOpen: true, hasEdit: true, askCount: 1 },
    { isOnline: false, isOpen: false, hasEdit: false, askCount: 0 },
    { isOnline: true, isOpen: false, hasEdit: true, askCount: 0 },
    { isOnline: true, isOpen: true, hasEdit: true, askCount: 0 },
  ]) {
    it(`asks only about edits that it loses (${JSON.stringify({ isOnline, isOpen, hasEdit })})`, () => {
      const sim = new Simulation({ seed: 1, slotCount: 4 });
      return sim.drive(async () => {
        const ring = await sim.join({ network: 'club', role: 'member' });
        const rules = [allow(notesOf(ring), { read: 'reader', insert: 'writer' })];
        const gateway = await serve(ring, { rules });
        const { address } = await gateway.create();

        const device = simulatedDevice(sim);
        const former = await device.connect({ network: 'club', address });
        await former.accept(await gateway.invite({ level: 'writer' }));
        await notesOf(former).localRows();
        device.offline();
        if (hasEdit) await notesOf(former).insert({ id: 'from the train' });
        device.crash();

        if (isOnline) device.online();
        const client = await device.reload();
        if (isOpen) notesOf(client);
        let count = 0;
        await signOutWith(() => ++count > 0)(client);

        expect([count, client.user.id, client.status]).to.deep.equal([askCount, null, 'closed']);
        await sim.sleep(3_000);
        expect(await notesOf(ring).where({}).count()).to.equal(Number(isOnline));
      });
    });
  }
});
