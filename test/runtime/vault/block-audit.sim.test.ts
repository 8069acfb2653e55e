// The server loses or damages blocks that only browsers with a cache still have.
import { expect } from 'chai';
import { DAMAGE_NOTICE } from '../../../src/runtime/vault/log/damage.ts';
import { VaultRefusal } from '../../../src/runtime/vault/frames.ts';
import { codeOf, inHome, type Home } from './home.ts';

const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

/** Returns Ann's closed tab, and the server's blobs. */
async function filled(home: Home) {
  const ann = await home.open();
  const noise = () => Uint8Array.from({ length: 50_000 }, () => home.sim.random.below(256));
  for (const key of KEYS) await ann.put(key, noise());
  await home.sim.sleep(5_000);
  await home.night(ann);
  const blobs = new Map(home.sim.vault.log.blobs);
  expect(blobs.size).to.be.above(10);
  return { ann, blobs, names: [...blobs.keys()] };
}

async function expectWhole(home: Home, blobs: ReadonlyMap<string, Uint8Array>): Promise<void> {
  expect([...home.sim.vault.log.blobs.keys()]).to.have.members([...blobs.keys()]);
  for (const value of await home.readAlone(...KEYS)) expect(value).to.have.length(50_000);
  expect(home.problems).to.eql([]);
}

describe('a runner with a cache', () => {
  it(
    'uploads the blocks that the server has lost, and downloads none',
    inHome(async home => {
      const { vault } = home.sim;
      const { ann, blobs, names } = await filled(home);
      for (const name of names.slice(0, 6)) vault.log.blobs.delete(name);
      const before = vault.sentBytes;
      const back = await home.open({}, ann);
      await home.sim.sleep(5_000);
      expect(vault.sentBytes - before).to.be.below(16_000);
      await home.night(back);
      await expectWhole(home, blobs);
    }),
  );

  for (const fault of ['changed', 'emptied']) {
    it(
      `replaces the blocks that a new device has found ${fault}`,
      inHome(async home => {
        const { log } = home.sim.vault;
        const { ann, blobs, names } = await filled(home);
        for (const name of [names[0]!, names.at(-1)!]) {
          const blob = blobs.get(name)!;
          log.blobs.set(name, fault === 'emptied' ? blob.slice(0, 0) : blob.with(40, ~blob[40]!));
        }
        // The server's folder refuses to read an empty file.
        log.getBlob = async name => {
          const blob = log.blobs.get(name) ?? null;
          if (blob?.length === 0) throw new VaultRefusal('damaged', `blob ${name} has 0 bytes`);
          return blob;
        };
        expect(await codeOf(home.open())).to.equal('vault-unusable');
        expect(log.blobs.has(DAMAGE_NOTICE)).to.equal(true);
        const back = await home.open({}, ann);
        await home.sim.sleep(10_000);
        await home.night(back);
        await expectWhole(home, blobs);
      }),
    );
  }

  it(
    'keeps running if the server refuses the upload',
    inHome(async home => {
      const { log } = home.sim.vault;
      const { ann, names } = await filled(home);
      log.blobs.delete(names[0]!);
      let refusedCount = 0;
      log.putBlob = () => Promise.reject(new VaultRefusal('full', `refusal ${++refusedCount}`));
      const back = await home.open({}, ann);
      await home.sim.sleep(20_000);
      await back.put('k', 1);
      expect([refusedCount, home.problems]).to.eql([1, []]);
    }),
  );
});
