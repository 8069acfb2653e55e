import { format, inspect } from 'node:util';
import { expect } from 'chai';
import { LOG, scenario, tabOn } from './world.ts';

/* React's handling of a proxy is tested in views.page.test.ts. */
describe('a proxy', () => {
  it('can be awaited, logged and serialized without a call', () =>
    scenario(async world => {
      const { space, log, runs } = tabOn(await world.join());
      expect(await Promise.resolve(log)).to.equal(log);
      expect(typeof log).to.equal('object');
      for (const text of [inspect(log), format('%o', log), String(log), JSON.stringify(log)]) {
        expect(text).to.be.a('string');
      }
      expect(inspect(log) + String(log)).to.include('main');
      await world.sim.sleep(1_000);
      expect(runs).to.deep.equal([]);
      expect((await space.inspect(LOG)).exists).to.equal(false);
    }));
});
