import { expect } from 'chai';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { inHome } from '../../../runtime/vault/home.ts';

const EDIT_COUNT = 128;

describe('offline edits on an uplink of 64 kbit/s to a vault', () => {
  it(
    'commit although the upload of their batch outlasts the repeats of its requests',
    inHome(
      async home => {
        const { sim } = home;
        const ring = await home.open();
        const items = collection(ring, 'items', { offline: true, indexes: { byList: ['list'] } });
        await items.insert({ id: 'first' });
        await outbox(ring).flush();

        sim.stopSignaling();
        for (let at = 0; at < EDIT_COUNT; at++) {
          await items.insert({ id: `item ${at}`, list: 'food', note: 'x'.repeat(200) });
        }

        sim.vault.kbps.up = 64;
        sim.startSignaling();
        await outbox(ring).flush({ timeoutMs: 120_000 });
        expect(await items.where({}).count()).to.equal(EDIT_COUNT + 1);
      },
      { hasCodec: true },
    ),
  );
});
