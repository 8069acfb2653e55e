// The server of a vault is down, or its log is not the one that was written. The tabs are simulated.
import { expect } from 'chai';
import type { SimulatedLog } from '../../../src/simulation/world/simulated-vault.ts';
import { inContinuingHome, codeOf, DELAY_MS, inHome, type Home } from './home.ts';

type Harm = (log: SimulatedLog, earlier: Uint8Array[]) => void;

/** A browser fetches only the records that it lacks, so the first two harms are to the last ones. */
const HARMS: Record<string, [Harm, RegExp]> = {
  'a flipped bit': [
    ({ records }) => records.push(records.pop()!.map((byte, at) => byte ^ Number(at === 30))),
    /record \d+ is damaged/,
  ],
  'swapped records': [
    ({ records }) => records.push(records.pop()!, records.pop()!),
    /out of order/,
  ],
  'a lost beginning': [log => void log.trim(3), /records before number 3 are missing/],
  'an older folder': [(log, earlier) => (log.records = earlier), /older log/],
  'a deleted folder': [log => (log.records = []), /no longer has its log/],
};

/** Ann writes twice and leaves. Then the harm is done. */
async function harmed(home: Home, harm: Harm) {
  const { log } = home.sim.vault;
  const ann = await home.open();
  await ann.put('k', 1);
  await home.sim.sleep(2_000);
  const earlier = [...log.records];
  await ann.put('k', 2);
  await home.sim.sleep(2_000);
  await home.night(ann);
  const intact = log.copy();
  harm(log, earlier);
  return { ann, intact };
}

describe('an unusable vault', () => {
  for (const [name, [harm, cause]] of Object.entries(HARMS)) {
    it(
      `names ${name}, and is replaced by continuing for good`,
      inContinuingHome(async home => {
        const ann = await home.open({}, (await harmed(home, harm)).ann);
        expect(await codeOf(ann.get('k'))).to.equal('no-majority');
        expect(home.problems.map(({ code }) => code)).to.eql(['vault-unusable']);
        expect(ann.snapshot().vault?.cause).to.match(cause);
        await ann.continueWithout();
        await home.sim.sleep(10_000);
        expect(ann.snapshot().vault?.status, 'a continuation replaces no log').to.equal('unusable');
        await ann.continueWithout({ forGood: true });
        await ann.put('later', 3);
        await home.night(ann);
        expect(await home.readAlone('k', 'later')).to.eql([2, 3]);
      }),
    );
  }

  it(
    'works again in an open tab when the operator puts the folder back',
    inHome(async home => {
      const { ann, intact } = await harmed(home, HARMS['an older folder']![0]);
      const again = await home.open({}, ann);
      home.putBack(intact);
      expect(await again.get('k')).to.equal(2);
    }),
  );

  it(
    'is replaced by the copy of a browser on probation',
    inHome(async home => {
      await harmed(home, () => {});
      const visitor = await home.open();
      await visitor.put('own', 3);
      await home.sim.sleep(3_000);
      await home.night(visitor);
      home.sim.vault.log.records = [];
      const again = await home.open({}, visitor);
      await home.sim.sleep(20_000);
      expect(again.snapshot().role).to.equal('probation');
      await again.continueWithout({ forGood: true });
      await home.sim.sleep(5_000);
      await home.night(again);
      expect(await home.readAlone('k', 'own')).to.eql([2, 3]);
    }),
  );

  it(
    'makes a lone new device fail instead of founding',
    inHome(async home => {
      await harmed(home, HARMS['a flipped bit']![0]);
      expect(await codeOf(home.open())).to.equal('vault-unusable');
    }),
  );

  it(
    'is noticed although a new device has made an older log longer again',
    inHome(async home => {
      const { ann, intact } = await harmed(home, HARMS['an older folder']![0]);
      while (home.sim.vault.log.last <= intact.last) await home.readAlone('k');
      await home.readAlone('k');
      expect((await home.open({}, ann)).snapshot().vault?.cause).to.match(/older log/);
    }),
  );

  it(
    'is noticed while a new device runs an older log',
    inHome(async home => {
      const { ann } = await harmed(home, HARMS['an older folder']![0]);
      const stranger = await home.open();
      const again = await home.open({}, ann);
      expect(await codeOf(again.get('k'))).to.equal('no-majority');
      for (const ring of [again, stranger]) {
        expect(ring.snapshot().vault?.cause).to.match(/older log/);
      }
    }),
  );

  it(
    'keeps the writes of a new device that has found the folder deleted',
    inHome(async home => {
      const { ann } = await harmed(home, log => log.putBack());
      const stranger = await home.open();
      await stranger.put('other', 1);
      await home.night(stranger);
      const again = await home.open({}, ann);
      expect(await again.get('k')).to.equal(2);
      await home.night(again);
      expect(await home.readAlone('k', 'other')).to.eql([2, 1]);
    }),
  );
});

describe('an intact vault', () => {
  for (const forGood of [false, true]) {
    it(
      `loses no write if a tab continues${forGood ? ' for good' : ''} while it is out of reach`,
      inContinuingHome(async home => {
        const { sim } = home;
        const ann = await home.open();
        await ann.put('first', 1);
        await home.night(ann);
        const bob = await home.open();
        await bob.put('only in the log', 2);
        await home.night(bob);
        sim.vault.cutOff.add(ann.id);
        const again = await home.open({}, ann);
        sim.stopSignaling();
        expect(await codeOf(again.get('first'))).to.equal('no-majority');
        await again.continueWithout({ forGood });
        await again.put('meanwhile', 3);
        sim.vault.cutOff.clear();
        sim.startSignaling();
        await sim.sleep(60_000);
        expect(again.lineage.isContinuation).to.equal(false);
        await home.night(again);
        expect(await home.readAlone('first', 'only in the log', 'meanwhile')).to.eql([1, 2, 3]);
        expect(sim.vault.log.replacedCount).to.equal(Number(forGood));
      }),
    );
  }

  for (const isAlone of [true, false]) {
    it(
      `answers the first call of a tab that continued yesterday, ${isAlone ? 'alone' : 'beside another'}`,
      inContinuingHome(async home => {
        const ann = await home.open();
        await ann.put('k', 1);
        home.sim.stopSignaling();
        expect(await codeOf(ann.get('k'))).to.equal('no-majority');
        await ann.continueWithout();
        await home.night(ann);
        home.sim.startSignaling();
        const bob = await home.open();
        await bob.put('k', 2);
        if (isAlone) await home.night(bob);
        expect(await (await home.open({}, ann)).get('k')).to.equal(2);
      }),
    );
  }

  it(
    'is away, and not unusable, for a tab that goes offline before it has heard of a repair',
    inHome(async home => {
      const { sim } = home;
      const [ann, bob] = [await home.open(), await home.open()];
      await ann.put('k', 1);
      await sim.sleep(60_000);
      await home.night(ann, bob);
      home.putBack();
      await (await home.open({}, bob)).continueWithout({ forGood: true });
      await sim.sleep(10_000);
      home.problems.length = 0;
      sim.partition([[ann.id]]);
      const opening = home.open({}, ann);
      await sim.sleep(3 * DELAY_MS);
      sim.vault.cutOff.add(ann.id);
      const again = await opening;
      await sim.sleep(120_000);
      expect(again.snapshot().vault?.status).to.equal('away');
      expect(home.problems.map(({ code }) => code)).to.eql(['signaling-unreachable']);
    }),
  );

  it(
    'is not unusable for a tab that needs long to reach its peer after a repair',
    inHome(async home => {
      const { sim } = home;
      const [ann, bob] = [await home.open(), await home.open()];
      await ann.put('k', 1);
      await sim.sleep(60_000);
      await home.night(ann, bob);
      home.putBack();
      await (await home.open({}, bob)).continueWithout({ forGood: true });
      await sim.sleep(10_000);
      home.problems.length = 0;
      sim.partition([[ann.id]]);
      const again = await home.open({}, ann);
      await sim.sleep(20_000);
      sim.heal();
      await sim.sleep(20_000);
      expect([await again.get('k'), home.problems]).to.eql([1, []]);
    }),
  );

  it(
    'moves to the older network if a new device has created it',
    inHome(async home => {
      const ann = await home.open({ vault: false });
      await ann.put('old', 1);
      await home.night(ann);
      const bob = await home.open({ mayFound: 'always' });
      await bob.put('new', 2);
      await home.night(bob);
      const again = await home.open({}, ann);
      await home.sim.sleep(60_000);
      expect(again.lineage.id).to.equal(ann.lineage.id);
      await home.night(again);
      expect(await home.readAlone('old', 'new')).to.eql([1, 2]);
      expect(await (await home.open({}, bob)).get('old')).to.equal(1);
    }),
  );
});
