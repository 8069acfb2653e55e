import { expect } from 'chai';
import { long, seedsTo } from '../../support/scale.ts';
import { CONTROLS } from './storm/controls.ts';
import { runStorm } from './storm/storm.ts';

/** `npm run sim -- access` runs more seeds. */
describe('clients in a storm', () => {
  let first: ReturnType<typeof runStorm> | undefined;
  const runFirst = () => (first ??= runStorm(1));

  for (const seed of seedsTo(40)) {
    it(`write once, in order and within their rights (seed ${seed})`, async () => {
      const { violations, counts } = await (seed === 1 ? runFirst() : runStorm(seed));
      expect(violations).to.deep.equal([]);
      for (const name of ['committed', 'denied', 'admissions', 'reloads', 'groupWrites']) {
        expect(counts[name], name).to.be.above(0);
      }
    });
  }

  // testing/simulated-device.test.ts repeats the run of a client.
  long(it)('repeat the run of a seed', async () => {
    expect(await runFirst()).to.deep.equal(await runStorm(1));
  });

  // Other changes move the timing of each seed, so the search goes on until the first one fails.
  for (const [name, violations] of [
    ['writes', [/^4: a write has committed/, /^9: /]],
    ['reads', [/^4: .* has read/]],
    ['groups', [/^10: .* a row/, /^10: .* a piece/]],
  ] as const) {
    long(it)(`notice a gateway that trusts an observed permission for ${name}`, async () => {
      let missing: readonly RegExp[] = violations;
      for (let seed = 1; seed <= 100 && missing.length > 0; seed++) {
        const found = (await runStorm(seed, CONTROLS[name])).violations;
        missing = missing.filter(violation => !found.some(text => violation.test(text)));
      }
      expect(missing, 'what no seed has found').to.deep.equal([]);
    });
  }
});
