import { expect } from 'chai';
import { Part } from '../../src/runtime/part.ts';
import { tabringErrorOf } from '../support/errors.ts';

describe('Part', () => {
  it('is loaded once, and there from then on', async () => {
    let count = 0;
    const part = new Part(() => Promise.resolve({ count: ++count }));
    expect(part.loaded).to.equal(null);
    expect(() => part.use()).to.throw('a part is loaded before it is used');
    const both = await Promise.all([part.load(), part.load()]);
    expect(both).to.deep.equal([{ count: 1 }, { count: 1 }]);
    expect([part.loaded, part.use()]).to.deep.equal(both);
  });

  it('says what to do when it cannot be loaded, and tries again when it is asked for again', async () => {
    const results = [
      Promise.reject(new TypeError('Failed to fetch a.js')),
      Promise.resolve('there'),
    ];
    const part = new Part(() => results.shift()!);
    const error = await tabringErrorOf(part.load());
    expect(error.code).to.equal('unreachable');
    expect(String(error)).to.match(/load the page again.*Failed to fetch a\.js/);
    expect(part.loaded).to.equal(null);
    expect(await part.load()).to.equal('there');
  });
});
