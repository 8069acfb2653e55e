import { expect } from 'chai';
import { deleteDB } from 'idb';
import { Tabring } from '../../../src/index.ts';
import { isPhone } from '../../../src/runtime/lifecycle/page-lifecycle.ts';
import { storeNameOf } from '../../../src/runtime/store/store-name.ts';
import { PageShelf } from '../../../src/runtime/vault/copy/page-shelf.ts';
import { Stubs } from '../../support/stubs.ts';

const stubs = new Stubs();
const faked = new Set<string>();

function fakeNavigator(properties: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(properties)) {
    Object.defineProperty(navigator, name, { value, configurable: true });
    faked.add(name);
  }
}

describe('a device', () => {
  afterEach(() => {
    stubs.restore();
    for (const name of faked) Reflect.deleteProperty(navigator, name);
  });

  for (const [device, system, maxTouchPoints, pointer, expected] of [
    ['an Android tablet in desktop mode', 'X11; Linux x86_64', 5, 'coarse', true],
    ['an iPad', 'Macintosh; Intel Mac OS X 10_15_7', 5, 'coarse', true],
    ['a Linux laptop with a touch screen', 'X11; Linux x86_64', 10, 'fine', false],
    ['a Mac', 'Macintosh; Intel Mac OS X 10_15_7', 0, 'fine', false],
  ] as const) {
    it(`${expected ? 'counts' : 'does not count'} as a phone if it is ${device}`, () => {
      fakeNavigator({ userAgent: `Mozilla/5.0 (${system})`, maxTouchPoints });
      const matchMedia = (query: string) =>
        ({ matches: query === `(pointer: ${pointer})` }) as MediaQueryList;
      stubs.replace(window, 'matchMedia', matchMedia);
      expect(isPhone()).to.equal(expected);
    });
  }

  it("with WebKit does not commit several writes of the vault's cache early", async () => {
    fakeNavigator({ userAgentData: undefined });
    let commitCount = 0;
    stubs.replace(IDBTransaction.prototype, 'commit', () => void commitCount++);
    const ended = new AbortController();
    const shelf = new PageShelf(`${crypto.randomUUID()}/`, ended.signal);

    await shelf.write({
      puts: new Map([
        ['a', 1],
        ['b', 2],
      ]),
      deletions: [],
    });
    expect(await shelf.get(['a', 'b'])).to.deep.equal([1, 2]);
    expect(commitCount).to.equal(0);
    ended.abort();
  });

  it('in Lockdown Mode is not told that it lacks https', async () => {
    fakeNavigator({ locks: undefined });
    const network = crypto.randomUUID();
    const member = await Tabring.join({ network, store: 'memory' });
    const ring = await Tabring.join({ network });
    const message = await new Promise(resolve =>
      ring.on('memoryonly', event => resolve(event.message)),
    );
    await Promise.all([ring.close(), member.close()]);
    expect(message).to.include('Lockdown Mode').and.not.include('https');
  });

  it('that has evicted its store says so once, and not after `leave` or `forget`', async function () {
    this.timeout(30_000);
    const network = crypto.randomUUID();
    const visit = async (end: (ring: Tabring) => Promise<unknown>): Promise<string[]> => {
      const ring = await Tabring.join({ network });
      const codes: string[] = [];
      ring.on('problem', ({ error }) => codes.push(error.code));
      await ring.put('note', 1);
      await end(ring);
      return codes;
    };
    const evict = async (ring: Tabring): Promise<void> => {
      const name = storeNameOf(network, ring.id);
      await ring.close();
      await deleteDB(name);
    };

    expect(await visit(evict)).to.deep.equal([]);
    expect(await visit(ring => ring.close())).to.deep.equal(['store-lost']);
    expect(await visit(ring => ring.leave())).to.deep.equal([]);
    expect(await visit(() => Tabring.forget({ network }))).to.deep.equal([]);
    expect(await visit(() => Tabring.forget({ network }))).to.deep.equal([]);
  });
});
