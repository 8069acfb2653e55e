// The server loses a change of the secret, and a holder of the old link then changes or deletes the vault.
import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { collection, exportFile } from '../../../src/services/collections/index.ts';
import { readSnapshot } from '../../../src/snapshots/index.ts';
import { snapshotOfStore } from '../../../src/snapshots/store-snapshot.ts';
import { codeOf, inHome, type Home } from '../vault/home.ts';

const change = (ring: Tabring): Promise<string> => ring.changeSecret({ onSecret: () => {} });
const billsOf = (ring: Tabring) => collection(ring, 'bills', { offline: true });
const RENT = { id: 'rent', amount: 900 };

/** A browser's copy has a write after this time. */
const COPY_MS = 15_000;

/** Ann changes the link and stores the rent. Then the server forgets that, and Bob opens the old link. */
async function loseChange(home: Home, mishap: 'put back' | 'lost') {
  const [ann, bob] = [await home.open(), await home.open()];
  await home.sim.sleep(COPY_MS);
  home.sim.close(bob);
  const before = home.sim.vault.log.copy();
  const secret = await change(ann);
  await billsOf(ann).insert(RENT);
  await collection(ann, 'shelves').insert({ id: 'top' });
  await ann.put('k', 1);
  await home.sim.sleep(COPY_MS);
  await home.night(ann);
  const latest = home.sim.vault.log.copy();
  home.putBack(mishap === 'lost' ? undefined : before);
  const rival = await home.open({}, bob);
  await home.sim.sleep(5_000);
  if (mishap === 'lost') await rival.continueWithout({ forGood: true });
  return { ann, secret, rival, latest };
}

function folderOf({ sim }: Home): unknown {
  const { records, blobs, tokens, isDeleted, files } = sim.vault.log.copy();
  return { records, blobs, tokens, isDeleted, pieces: files.pieces };
}

async function exportedBy({ sim }: Home, ring: Tabring): Promise<unknown[]> {
  const file = new Uint8Array(await sim.external((await ring.export()).arrayBuffer()));
  const read = async (): Promise<unknown[]> => {
    const rows: unknown[] = [];
    const snapshot = new Blob(snapshotOfStore(file) as Uint8Array<ArrayBuffer>[]);
    for await (const entry of readSnapshot(snapshot)) {
      if (entry.type === 'row') rows.push(entry.row);
    }
    return rows;
  };
  return sim.external(read());
}

describe('a rival', () => {
  for (const mishap of ['put back', 'lost'] as const) {
    for (const deed of ['changes', 'deletes'] as const) {
      it(
        `who ${deed} a vault that was ${mishap} leaves a browser its copy, and gets nothing of it`,
        inHome(async home => {
          const { sim } = home;
          const { ann, secret, rival } = await loseChange(home, mishap);
          const ofRival = deed === 'changes' ? await change(rival) : await rival.deleteVault();
          await home.night(rival);
          const folder = folderOf(home);

          home.problems.length = 0;
          const back = await home.open({ secret }, ann);
          await sim.sleep(5_000);
          expect(back.snapshot().vault).to.include({ status: 'unusable', hasRival: true });
          expect(await back.get('k', { consistency: 'local' })).to.equal(1);
          expect(await exportedBy(home, back)).to.have.deep.members([RENT, { id: 'top' }]);
          const lines = await exportFile(billsOf(back), { format: 'jsonl' });
          expect(JSON.parse(await sim.external(lines.text()))).to.deep.equal(RENT);

          expect(await codeOf(back.continueWithout({ forGood: true }))).to.equal('vault-unusable');
          expect(await codeOf(change(back))).to.equal('vault-unusable');
          expect(await codeOf(back.detachVault())).to.equal('vault-unusable');
          expect(await codeOf(back.deleteVault())).to.equal('vault-refused');
          await back.continueWithout();
          expect(await collection(back, 'shelves').where({}).all()).to.deep.equal([{ id: 'top' }]);
          await back.put('k', 2);
          await sim.sleep(60_000);
          expect(back.snapshot().vault).to.include({ status: 'unusable', hasRival: true });
          expect(new Set(home.problems.map(({ code }) => code))).to.deep.equal(
            new Set(['vault-unusable', 'no-majority']),
          );
          expect(folderOf(home)).to.deep.equal(folder);

          await home.night(back);
          expect(await codeOf(home.open({ secret }))).to.equal('secret-unknown');
          expect(await codeOf(home.open())).to.equal(ofRival ? 'secret-changed' : 'vault-deleted');
          if (!ofRival) return;
          expect(await codeOf(home.open({ secret: ofRival }, back))).to.equal('secret-unknown');
          expect(await (await home.open({ secret: ofRival })).get('k')).to.equal(undefined);
        }),
      );
    }
  }

  it(
    'is gone when the operator puts the latest folder back',
    inHome(async home => {
      const { ann, secret, rival, latest } = await loseChange(home, 'put back');
      await change(rival);
      await home.night(rival);
      const back = await home.open({ secret }, ann);
      await home.sim.sleep(5_000);
      expect(back.snapshot().vault?.hasRival).to.equal(true);
      home.putBack(latest);
      await home.sim.sleep(30_000);
      expect(await back.get('k')).to.equal(1);
      expect(back.snapshot().vault).not.to.have.property('hasRival');
    }),
  );

  it(
    "is not suspected if the server knows the browser's secret",
    inHome(async home => {
      const ann = await home.open();
      const before = home.sim.vault.log.copy();
      const secret = await change(ann);
      const bob = await home.open({ secret });
      await home.sim.sleep(COPY_MS);
      home.sim.close(bob);
      const third = await change(ann);
      await home.sim.sleep(COPY_MS);
      await home.night(ann);
      home.putBack(before);
      const back = await home.open({ secret: third }, ann);
      await back.put('k', 1);
      expect(await codeOf(home.open({ secret }, bob))).to.equal('secret-changed');
      await back.deleteVault();
      await home.night(back);
      expect(await codeOf(home.open({ secret }, bob))).to.equal('vault-deleted');
      expect(await codeOf(home.open({ secret: third }, ann))).to.equal('vault-deleted');
    }),
  );
});
