import { expect } from 'chai';
import { codeOf, inHome, WITHOUT_VAULT } from '../runtime/vault/home.ts';
import { errorOf } from '../support/errors.ts';

describe('a tab without the option mayContinue', () => {
  it(
    'keeps waiting for a missing one',
    inHome(async ({ sim }) => {
      const options = { ...WITHOUT_VAULT, role: 'member' } as const;
      const ann = await sim.join(options);
      const bob = await sim.join(options);
      await ann.put('k', 1);
      await sim.sleep(20_000);
      sim.crash(ann);
      await sim.sleep(20_000);
      expect(bob.missing).to.include({ reason: 'majority', canContinue: false });
      expect((await errorOf(bob.get('k'))).message).to.include('join with mayContinue: true');
      for (const forGood of [false, true]) {
        expect(await codeOf(bob.continueWithout({ forGood }))).to.equal('invalid-argument');
      }
      await sim.reload(ann);
      expect(await bob.get('k')).to.equal(1);
    }),
  );

  it(
    'waits for a server that is down, and mends a log that is gone',
    inHome(async home => {
      const ann = await home.open();
      await ann.put('k', 1);
      await home.sim.sleep(5_000);
      home.sim.stopSignaling();
      await home.sim.sleep(30_000);
      expect(ann.missing?.canContinue).to.equal(false);
      expect(await codeOf(ann.continueWithout({ forGood: true }))).to.equal('invalid-argument');

      home.putBack();
      await home.sim.sleep(30_000);
      expect(ann.missing?.canContinue).to.equal(true);
      expect(await codeOf(ann.continueWithout())).to.equal('invalid-argument');
      await ann.continueWithout({ forGood: true });
      await home.night(ann);
      expect(await home.readAlone('k')).to.eql([1]);
    }),
  );

  it(
    "refuses a value that is no boolean, and false with onMajorityLoss: 'continue'",
    inHome(async home => {
      for (const options of [
        { mayContinue: 'false' as never },
        { mayContinue: false, onMajorityLoss: 'continue' } as const,
      ]) {
        expect(await codeOf(home.open(options))).to.equal('invalid-argument');
      }
    }),
  );
});
