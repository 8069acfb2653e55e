import { expect } from 'chai';
import { Simulation } from '../../../../src/simulation/index.ts';

describe('a guest that observes a key with one owner', () => {
  for (const isCrash of [false, true]) {
    it(`is notified of the first write after that owner ${isCrash ? 'crashed' : 'reloaded'}`, async () => {
      const sim = new Simulation({ seed: 1, slotCount: 16 });
      await sim.drive(async () => {
        const owner = await sim.join({ network: 'test', role: 'member' });
        const guests = [
          await sim.join({ network: 'test', role: 'guest' }),
          await sim.join({ network: 'test', role: 'guest' }),
        ];
        const seen: unknown[] = [];
        guests.forEach((guest, i) => guest.observe('key', value => (seen[i] = value)));
        await sim.sleep(3_000);
        if (isCrash) sim.crash(owner);
        await (await sim.reload(owner)).put('key', 'new');
        await sim.sleep(3_000); // Far less than the interval of renewals.
        expect(seen).to.deep.equal(['new', 'new']);
      });
    });
  }
});
