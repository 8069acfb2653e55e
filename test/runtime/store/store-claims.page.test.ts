import { expect } from 'chai';
import type { TabringError } from '../../../src/core/kernel/errors.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { peerColour } from '../../../src/elements/shared/names.ts';
import type { StoreClaim } from '../../../src/runtime/store/peer-store.ts';
import { setAside } from '../../../src/runtime/store/set-aside.ts';
import { claimOrphans, claimPlaced, claimStore } from '../../../src/runtime/store/store-claims.ts';
import {
  createPeerId,
  peerOfStoreName,
  storeNameOf,
} from '../../../src/runtime/store/store-name.ts';
import { asMap, put } from '../../support/conformance/store.ts';
import type * as claimsModule from '../../../src/runtime/store/store-claims.ts';
import { databaseNames, deleteStores, importIn, lockedCount } from '../pages.ts';
import { expectCode } from '../../support/errors.ts';
import { Stubs } from '../../support/stubs.ts';
import { hurryDeadlines } from './hurried-deadlines.ts';
import { openRaw } from './raw-database.ts';

type ClaimsModule = typeof claimsModule;

describe('claims of stores', () => {
  const stubs = new Stubs();
  let network: string;
  let claims: StoreClaim[];
  let frames: HTMLIFrameElement[];

  beforeEach(() => {
    network = `claims: ${crypto.randomUUID()}`;
    claims = [];
    frames = [];
  });

  afterEach(async () => {
    stubs.restore();
    for (const frame of frames) frame.remove();
    for (const { store, release } of claims) {
      await store.close();
      release();
    }
    await deleteStores(network);
    localStorage.clear();
  });

  async function claim(): Promise<StoreClaim> {
    const one = (await claimStore({ network }))!;
    claims.push(one);
    return one;
  }

  async function orphans(): Promise<StoreClaim[]> {
    const some = await claimOrphans({ network });
    claims.push(...some);
    return some;
  }

  async function letGo({ store, release }: StoreClaim): Promise<void> {
    const count = await lockedCount(network);
    await store.close();
    release();
    await untilHeld(count - 1);
  }

  async function untilHeld(count: number): Promise<void> {
    while ((await lockedCount(network)) !== count) continue;
  }

  /** Another page of this origin, whose own module code runs in it, and which can be ended. */
  async function openPage(): Promise<{ module: ClaimsModule; end(): Promise<void> }> {
    const frame = document.createElement('iframe');
    frames.push(frame);
    document.body.append(frame);
    const module = await importIn<ClaimsModule>(frame, '/src/runtime/store/store-claims.ts');
    const end = async (): Promise<void> => {
      const count = await lockedCount(network);
      frame.remove();
      await untilHeld(count - 1);
    };
    return { module, end };
  }

  async function peersOf(some: readonly StoreClaim[]): Promise<string[]> {
    return Promise.all(some.map(async ({ store }) => (await store.open()).peer));
  }

  it('gives the tabs of a browser different colours, until all twelve are taken', async () => {
    const colours: string[] = [];
    for (let i = 0; i < 13; i++) {
      const one = (await claimStore({ network }))!;
      claims.push(one);
      colours.push(peerColour(one.peer));
    }
    expect(new Set(colours.slice(0, 12)).size).to.equal(12);
  });

  it('makes a new store, in IndexedDB, when there is none', async () => {
    const one = await claim();
    expect(one.isNew).to.equal(true);
    expect(one.store.kind).to.equal('indexeddb');
    const image = await one.store.open();
    expect(image.incarnation).to.equal(1);
    expect(image.peer).to.match(/^[\w-]{22}$/);
  });

  it('gives a released store to the next, with its identity and data', async () => {
    const first = await claim();
    const { peer } = await first.store.open();
    await first.store.write([put('items', 'a', 1)], 'strict');
    await letGo(first);
    const second = await claim();
    expect(second.isNew).to.equal(false);
    const image = await second.store.open();
    expect(image).to.include({ peer, incarnation: 2 });
    expect(asMap(image)).to.deep.equal({ 'items/a': 1 });
  });

  it('never gives one store to two claimers', async () => {
    const many = await Promise.all(Array.from({ length: 8 }, claim));
    const peers = await peersOf(many);
    expect(new Set(peers).size).to.equal(8);
    for (const one of many) await letGo(one);
    const again = await Promise.all(Array.from({ length: 10 }, claim));
    const peersAgain = await peersOf(again);
    expect(new Set(peersAgain).size).to.equal(10);
    expect(again.filter(({ isNew }) => isNew)).to.have.length(2);
    expect(peersAgain).to.include.members(peers);
  });

  it('never gives one store to two pages, and to another page when the first is gone', async () => {
    const page = await openPage();
    const theirs = (await page.module.claimStore({ network }))!;
    const { peer } = await theirs.store.open();
    await theirs.store.write([put('items', 'a', 'theirs')], 'strict');
    const mine = await claim();
    expect(mine.isNew).to.equal(true);
    expect(await orphans()).to.deep.equal([]);
    await page.end(); // Without closing or releasing anything, as in a crash.
    const [orphan] = await orphans();
    const image = await orphan!.store.open();
    expect(image.peer).to.equal(peer);
    expect(asMap(image)).to.deep.equal({ 'items/a': 'theirs' });
  });

  it('shares the stores out between pages that start at once', async () => {
    const before = await Promise.all(Array.from({ length: 4 }, claim));
    const peers = await peersOf(before);
    for (const one of before) await letGo(one);
    const pages = await Promise.all([openPage(), openPage(), openPage()]);
    const theirs = pages.map(async page => (await page.module.claimStore({ network }))!);
    const taken = await peersOf(await Promise.all([claim(), ...theirs]));
    expect(taken).to.have.members(peers);
  });

  it('gives the orphans, and only those of the network that nobody uses', async () => {
    const [used, ...free] = await Promise.all(Array.from({ length: 4 }, claim));
    const peers = await peersOf(free);
    for (const one of free) await letGo(one);
    const stranger = (await claimStore({ network: `${network} other` }))!;
    await stranger.store.close();
    stranger.release();
    const found = await orphans();
    expect(found.map(({ isNew }) => isNew)).to.deep.equal([false, false, false]);
    expect(await peersOf(found)).to.have.members(peers);
    expect(await orphans()).to.deep.equal([]);
    await used!.store.open();
  });

  it('shares the orphans between those who ask at once', async () => {
    const before = await Promise.all(Array.from({ length: 5 }, claim));
    for (const one of before) await letGo(one);
    const [mine, theirs] = await Promise.all([orphans(), orphans()]);
    expect(mine.length + theirs.length).to.equal(5);
    expect(new Set(await peersOf([...mine, ...theirs])).size).to.equal(5);
  });

  it('gives the store of a peer that has a place, or tells that a tab has it', async () => {
    const placed = (except: readonly string[] = []) =>
      claimPlaced({ network, except: new Set(except as PeerId[]) });
    const [blank, one] = [await claim(), await claim()];
    await blank.store.open();
    const { peer } = await one.store.open();
    expect(await placed(), 'none of them was on a ring').to.equal(null);
    const terms = { degree: 4, slotCount: 16, founder: peer, foundedAtMs: 1 };
    await one.store.write([put('meta', 'place', { position: 1, terms })], 'strict');
    expect(await placed()).to.equal('inUse');
    expect(await one.store.isCurrent(), 'nothing was taken over').to.equal(true);
    for (const each of [blank, one]) await letGo(each);
    expect(await placed([peer])).to.equal(null);
    const found = await placed();
    if (found === null || found === 'inUse') throw new Error('it is free');
    claims.push(found);
    expect(found.peer).to.equal(peer);
    expect(await orphans(), 'the blank one stays free').to.have.length(1);
  });

  it('prefers the former network into which the page has merged, and else the latest', async () => {
    const peers: PeerId[] = [];
    const stores = [await claim(), await claim(), await claim()];
    for (const [at, one] of stores.entries()) {
      const { peer } = await one.store.open();
      const terms = { degree: 4, slotCount: 16, founder: peer, foundedAtMs: [2, 3, 1][at] ?? 0 };
      await one.store.write([put('meta', 'place', { position: 1, terms })], 'strict');
      setAside(network, peer);
      peers.push(peer);
    }
    for (const one of stores) await letGo(one);
    const next = async (destination?: { id: PeerId; foundedAtMs: number }) => {
      const found = await claimPlaced({ network, except: new Set(), destination });
      if (found === null || found === 'inUse') throw new Error('one is free');
      claims.push(found);
      return found.peer;
    };
    expect(await next({ id: peers[2]!, foundedAtMs: 1 })).to.equal(peers[2]);
    expect(await next()).to.equal(peers[1]);
  });

  it('does not give a store that was destroyed', async () => {
    const one = await claim();
    const { peer } = await one.store.open();
    await one.store.destroy();
    one.release();
    await untilHeld(0);
    expect(await orphans()).to.deep.equal([]);
    const next = await claim();
    expect((await next.store.open()).peer).not.to.equal(peer);
  });

  it('does not bring back a store destroyed between the listing and the lock', async () => {
    const peer = createPeerId();
    const name = storeNameOf(network, peer);
    stubs.replace(IDBFactory.prototype, 'databases', async () => [{ name, version: 1 }]);
    const one = await claim();
    expect(one.isNew).to.equal(true);
    stubs.restore();
    expect(await databaseNames()).not.to.include(name);
  });

  it('passes over a store that cannot be opened, and leaves it as it is', async () => {
    const name = storeNameOf(network, createPeerId());
    (await openRaw(name, 99)).close(); // Of a later version.
    const errors: TabringError[] = [];
    const one = (await claimStore({ network, onPassedOver: error => errors.push(error) }))!;
    claims.push(one);
    expect(one.isNew).to.equal(true);
    expect(errors.map(({ message }) => message)).to.deep.equal([
      'the store cannot be opened: a later version of tabring has written it. ' +
        'It was not changed: update this page to that version',
    ]);
    expect(await orphans()).to.deep.equal([]);
    expect(await databaseNames()).to.include(name);
    await untilHeld(1); // The lock of the one that was passed over is free again.
  });

  it('allows to release more than once', async () => {
    const one = await claim();
    await letGo(one);
    one.release();
    expect(await orphans()).to.have.length(1);
    one.release();
    expect(await orphans()).to.deep.equal([]);
  });

  it('takes none on a page without Web Locks', async () => {
    stubs.replace(navigator, 'locks', undefined);
    expect(await claimStore({ network })).to.equal(null);
    expect(await orphans()).to.deep.equal([]);
  });

  for (const [what, refuse] of Object.entries({
    'open and list': () => {
      const refused = (): never => {
        throw new DOMException('access is denied', 'SecurityError');
      };
      stubs.replace(IDBFactory.prototype, 'open', refused);
      stubs.replace(IDBFactory.prototype, 'databases', refused);
    },
    open: () =>
      stubs.replace(IDBFactory.prototype, 'open', () => {
        throw new DOMException('not in private mode', 'InvalidStateError');
      }),
    'everything: there is none': () => stubs.replace(globalThis, 'indexedDB', undefined),
  })) {
    it(`rejects with \`store-failed\`, and keeps no lock, when the browser refuses to ${what}`, async () => {
      refuse();
      await expectCode(claimStore({ network }), 'store-failed');
      await untilHeld(0);
    });
  }

  it('rejects with `store-failed` when the stores cannot be listed in time', async () => {
    stubs.replace(IDBFactory.prototype, 'databases', () => new Promise(() => {}));
    hurryDeadlines(stubs);
    await expectCode(claimStore({ network }), 'store-failed');
    await expectCode(claimOrphans({ network }), 'store-failed');
  });

  it('finds stores again in a browser that cannot list databases', async () => {
    stubs.replace(IDBFactory.prototype, 'databases', undefined);
    const first = await claim();
    const { peer } = await first.store.open();
    await letGo(first);
    const second = await claim();
    expect((await second.store.open()).peer).to.equal(peer);
    await second.store.destroy();
    second.release();
    await untilHeld(0);
    const third = await claim();
    expect(third.isNew).to.equal(true);
    expect(Object.keys(localStorage), 'the note of the destroyed one').to.have.length(1);
  });

  for (const [how, persist] of Object.entries({
    'is refused': () => Promise.reject(new Error('refused')),
    'takes for ever to think': () => new Promise<boolean>(() => {}),
  })) {
    it(`asks the browser to keep the data, and goes on when that ${how}`, async () => {
      let askedCount = 0;
      stubs.replace(StorageManager.prototype, 'persist', () => {
        askedCount += 1;
        return persist();
      });
      await (await claim()).store.open();
      expect(askedCount).to.equal(1);
    });
  }
});

describe('names of stores', () => {
  it('give the peer back, for any network, and for no other', () => {
    const peer = createPeerId();
    for (const network of ['', ':', 'a:b', '/', 'ключ', peer]) {
      const name = storeNameOf(network, peer);
      expect(peerOfStoreName(name, network)).to.equal(peer);
      for (const other of ['x', 'a', ':b']) expect(peerOfStoreName(name, other)).to.equal(null);
    }
    for (const name of ['', 'tabring:', 'tabring:x:y', `tabring:${peer}`, `x${peer}:y`]) {
      expect(peerOfStoreName(name, 'y')).to.equal(null);
    }
  });

  it('hold new identities each time', () => {
    const peers = Array.from({ length: 1_000 }, createPeerId);
    expect(new Set(peers).size).to.equal(1_000);
    for (const peer of peers) expect(peer).to.match(/^[\w-]{22}$/);
  });
});
