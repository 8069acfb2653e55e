// A group deletes its vault. The tabs are simulated, and the server runs the real code of the vault.
import { expect } from 'chai';
import { backUp } from '../../../src/snapshots/index.ts';
import { bytesOf } from '../../snapshots/world.ts';
import { codeOf, inHome, WITHOUT_VAULT, type Home } from './home.ts';

function leftOn({ sim }: Home): unknown[] {
  const { records, blobs, files, replacedCount, isDeleted } = sim.vault.log;
  return [records.length, blobs.size, files.pieces.size, replacedCount, isDeleted];
}

const ONLY_MARKER = [0, 0, 0, 0, true];

describe('deleteVault', () => {
  it(
    'leaves only the marker after a restore, ends all rings, and lets nobody found or mend',
    inHome(async home => {
      const first = await home.open();
      await first.put('k', 1);
      const tab = await home.restore(await bytesOf(backUp(first)));
      await home.night(first);
      const [ann, bob, away] = [await home.open({}, tab), await home.open(), await home.open()];
      home.sim.close(away);
      expect(home.sim.vault.log.replacedCount).to.equal(1);
      home.problems.length = 0;

      await bob.deleteVault();
      await home.sim.sleep(1_000);
      expect([ann.status, bob.status]).to.eql(['left', 'left']);
      expect(home.problems.map(({ code }) => code)).to.eql(['vault-deleted', 'vault-deleted']);
      expect(await codeOf(ann.continueWithout({ forGood: true }))).to.equal('vault-deleted');
      await ann.deleteVault();
      for (const vault of [true, false]) {
        expect(await codeOf(home.open({ vault }))).to.equal('vault-deleted');
      }
      expect(await codeOf(home.open({ onMajorityLoss: 'continue' }, away))).to.equal(
        'vault-deleted',
      );
      await home.sim.sleep(60_000);
      expect(leftOn(home)).to.eql(ONLY_MARKER);
    }),
  );

  it(
    "erases no browser's data",
    inHome(async home => {
      const ann = await home.open();
      await ann.put('k', 1);
      await home.sim.sleep(3_000);
      await ann.deleteVault();
      await home.night(ann);
      home.putBack(); // The operator removes the marker.
      const back = await home.open({}, ann);
      await home.sim.sleep(15_000);
      await back.continueWithout({ forGood: true });
      expect(await back.get('k')).to.equal(1);
    }),
  );

  it(
    'changes nothing while the server is away, and deletes an unusable vault',
    inHome(async home => {
      const { sim } = home;
      const ann = await home.open();
      await ann.put('k', 1);
      sim.stopSignaling();
      expect(await codeOf(ann.deleteVault())).to.equal('signaling-unreachable');
      sim.startSignaling();
      expect(await ann.get('k', { timeoutMs: 30_000 })).to.equal(1);
      home.putBack();
      await sim.sleep(15_000);
      expect(ann.snapshot().vault?.status).to.equal('unusable');
      await ann.deleteVault();
      expect(leftOn(home)).to.eql(ONLY_MARKER);
    }),
  );

  it(
    'rejects without a vault',
    inHome(async home => {
      const ring = await home.sim.join(WITHOUT_VAULT);
      expect(await codeOf(ring.deleteVault())).to.equal('invalid-argument');
      expect(home.sim.vault.log.isDeleted).to.equal(false);
    }),
  );
});
