import { expect } from 'chai';
import { Tabring } from '../../src/index.ts';
import { sleep, until } from '../support/promises.ts';
import { deleteStores, Page, storeNames } from './pages.ts';

/**
 * Goal: a browser that holds a network never gets a second one of that name by itself, and two that there
 * are become one. Method: real stores, locks and links in pages of one profile; what was stored before
 * must be there whenever a page says that it has joined, and nobody may found anything then.
 */
describe('the way into a network', function () {
  this.timeout(60_000);
  let network: string;
  let pages: Page[];

  beforeEach(() => {
    network = `entry: ${crypto.randomUUID()}`;
    pages = [];
    sessionStorage.clear();
  });

  afterEach(async () => {
    for (const page of pages) page.close();
    sessionStorage.clear();
    await deleteStores(network);
  });

  async function openPage(): Promise<Page> {
    const page = await Page.open();
    pages.push(page);
    return page;
  }

  const joinInPage = async () => (await openPage()).tabring.Tabring.join({ network });

  /** What a page stored that is closed by now, as the peer that is returned. */
  async function storeBefore(value: string): Promise<string> {
    const page = await openPage();
    const ring = await page.tabring.Tabring.join({ network });
    await ring.put('note', value);
    page.close();
    return ring.id;
  }

  /** A file of a network of this name, founded in another browser. */
  async function fileOfAnother(value: string): Promise<Blob> {
    const ring = await Tabring.join({ network, store: 'memory' });
    await ring.put('theirs', value);
    const file = await ring.export();
    await ring.leave();
    return file;
  }

  /** Lines of the log that say that a network was founded. */
  function foundings(ring: Tabring): string[] {
    const lines: string[] = [];
    ring.on('trace', ({ entry }) => entry.text.includes('founding') && lines.push(entry.text));
    return lines;
  }

  // The second one finds the first while it starts, while it is there, and while it leaves.
  for (const stayMs of [0, 30, 150]) {
    it(`is that of the browser's store when a page joins, leaves after ${stayMs} ms, and joins meanwhile`, async () => {
      const id = await storeBefore('saved yesterday');
      const { Tabring: InPage } = (await openPage()).tabring;
      const first = InPage.join({ network });
      const left = first.then(async ring => {
        await sleep(stayMs);
        await ring.leave();
      });
      const ring = await InPage.join({ network });
      expect(await ring.get('note')).to.equal('saved yesterday');
      await left;
      expect(await ring.get('note')).to.equal('saved yesterday');
      await ring.put('note', 'saved today');
      expect((await ring.survey()).map(({ ref }) => ref.peer)).to.include(ring.id);
      // Nobody knew another one yet, so there is none: unless it had joined through the first.
      if (stayMs === 0) {
        expect([ring.id, await storeNames(network)]).to.deep.equal([id, [storeOf(id)]]);
      }
    });
  }

  function storeOf(id: string): string {
    return `tabring:${id}:${network}`;
  }

  it('is free at once for a page that joins after it has left', async () => {
    const id = await storeBefore('saved yesterday');
    const { Tabring: InPage } = (await openPage()).tabring;
    for (let i = 0; i < 4; i++) {
      const ring = await InPage.join({ network });
      expect([ring.id, await ring.get('note')]).to.deep.equal([id, 'saved yesterday']);
      await ring.leave();
    }
    expect(await storeNames(network)).to.deep.equal([storeOf(id)]);
  });

  it('leads over the page itself when that joins again and again and never leaves, as with hot reloads', async () => {
    const page = await openPage();
    const { Tabring: InPage } = page.tabring;
    const rings: Tabring[] = [];
    for (let i = 0; i < 4; i++) {
      const ring = await InPage.join({ network });
      if (i > 0) expect(await ring.get('count')).to.equal(i);
      await ring.put('count', i + 1);
      rings.push(ring);
    }
    expect(new Set(rings.map(({ id }) => id)).size, 'peers of their own').to.equal(4);
    for (const ring of rings) expect(await ring.get('count')).to.equal(4);
    page.close(); // It is loaded again: all of them are gone at once.
    const ring = await joinInPage();
    const lines = foundings(ring);
    expect(await ring.get('count')).to.equal(4);
    expect(lines, 'one of the old ones, and no other').to.deep.equal([]);
  });

  for (const isOlder of [true, false]) {
    it(`takes in ${isOlder ? 'an older' : 'a younger'} one that is imported while a page is open`, async () => {
      // One in memory has no part in what is on disk, so each founds a network of its own.
      const older = isOlder ? await fileOfAnother('imported') : null;
      const id = await storeBefore('ours');
      const file = older ?? (await fileOfAnother('imported'));
      const ring = await joinInPage();
      await ring.put('ours', 'ours');
      const lines = foundings(ring);
      const isHandedOver = new Promise<void>(resolve => {
        ring.on('adoption', ({ phase }) => phase === 'handedOver' && resolve());
      });
      await Tabring.import(file, { network });
      await until(async () => (await ring.get('theirs')) === 'imported', 50);
      const both = async () => [await ring.get('ours'), await ring.get('theirs')];
      expect(await both()).to.deep.equal(['ours', 'imported']);
      await isHandedOver;
      expect(await both()).to.deep.equal(['ours', 'imported']);
      expect(lines, 'founds nothing anew').to.deep.equal([]);
      expect(ring.id, 'the page is who it was').to.equal(id);
      expect(await storeNames(network)).to.deep.equal([storeOf(id)]);
    });
  }
});
