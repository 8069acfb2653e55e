import { expect } from 'chai';
import { Tabring, type AdoptionPhase, type JoinOptions } from '../../src/index.ts';
import { deleteStores, lockedCount, Page, storeNames, type RingPage } from './pages.ts';

const KEYS = Array.from({ length: 20 }, (_, i) => `key ${i}`);

/**
 * Pages of one profile, each with module code of its own, real locks and real IndexedDB. What one
 * leaves the others adopt. Placement is spread, so that every adopted peer has cells to hand over. For the default
 * placement see `holder.page.test.ts`.
 */
describe('adoption', function () {
  this.timeout(60_000);
  let network: string;
  let pages: Page[];
  let rings: Tabring[];

  beforeEach(() => {
    network = `adoption: ${crypto.randomUUID()}`;
    pages = [];
    rings = [];
  });

  afterEach(async () => {
    await Promise.all(rings.map(ring => ring.leave({ timeoutMs: 100 }).catch(() => undefined)));
    for (const page of pages) page.close();
    sessionStorage.clear();
    await deleteStores(network);
  });

  async function openPage(options: Partial<JoinOptions> = {}): Promise<RingPage> {
    return joinIn(await loadPage(), options);
  }

  /** A page that is about to join: what a busy machine takes to load it is behind it. */
  async function loadPage(): Promise<Page> {
    const page = await Page.open();
    pages.push(page);
    return page;
  }

  async function joinIn(page: Page, options: Partial<JoinOptions> = {}): Promise<RingPage> {
    sessionStorage.clear(); // The pages of this test are no reloads of each other.
    return {
      page,
      ring: await page.tabring.Tabring.join({ network, placement: 'spread', ...options }),
    };
  }

  /** A ring of this page itself, which stays. */
  async function join(): Promise<Tabring> {
    sessionStorage.clear();
    const ring = await Tabring.join({ network, placement: 'spread' });
    rings.push(ring);
    return ring;
  }

  /** Resolves when this page has seen so many of these. */
  function untilPhase(ring: Tabring, wanted: AdoptionPhase, count = 1): Promise<string[]> {
    const seen: string[] = [];
    return new Promise(resolve => {
      const stop = ring.on('adoption', ({ peer, phase }) => {
        if (phase !== wanted) return;
        seen.push(peer);
        if (seen.length < count) return;
        stop();
        resolve(seen);
      });
    });
  }

  /** Ends a page, and resolves to the peers that the ring adopts then. */
  function adoptedAfter(ring: Tabring, end: () => void): Promise<string[]> {
    const adopted = untilPhase(ring, 'adopted');
    end();
    return adopted;
  }

  async function putAll(ring: Tabring): Promise<void> {
    for (const key of KEYS) await ring.put(key, `value of ${key}`);
  }

  async function readAll(ring: Tabring): Promise<void> {
    for (const key of KEYS) expect(await ring.get(key), key).to.equal(`value of ${key}`);
  }

  for (const how of ['close', 'crash'] as const) {
    it(`runs the peer of a page that ends by a ${how}, where it stood, until its data is at others`, async () => {
      const ring = await join();
      const { page, ring: other } = await openPage();
      await putAll(other);
      const { id, position } = other;
      const [adopted, handedOver] = [untilPhase(ring, 'adopted'), untilPhase(ring, 'handedOver')];
      page[how]();
      expect(await adopted).to.deep.equal([id]);
      expect(ring.snapshot().hosted).to.deep.equal([{ id, position, status: 'serving' }]);
      await readAll(ring);
      expect(await handedOver).to.deep.equal([id]);
      expect(ring.snapshot().hosted).to.deep.equal([]);
      expect(await storeNames(network)).to.have.length(1);
      await readAll(ring);
    });
  }

  it('moves no cells to an adopted peer that is about to leave', async () => {
    const ring = await join();
    const { page } = await openPage();
    const handedOver = untilPhase(ring, 'handedOver');
    await adoptedAfter(ring, () => page.close()); // Moves for the balance have not begun yet.
    const ownCells = (): number => ring.snapshot().replicas.activeCells;
    const counts = [ownCells()];
    ring.on('ringchange', () => counts.push(ownCells()));
    await handedOver;
    expect(Math.min(...counts)).to.equal(counts[0]);
  });

  it('sends requests for the keys of an adopted peer to a page that runs handlers', async () => {
    const ring = await join();
    ring.handle(() => ring.snapshot().hosted.map(({ id }) => id));
    const { page, ring: other } = await openPage();
    const { id } = other;
    let key = 0;
    while ((await ring.lookup(String(key))).owner.peer !== id) key += 1;
    await adoptedAfter(ring, () => page.close());
    expect(await ring.requestOwner(String(key), null), 'adopted peers').to.deep.equal([id]);
  });

  it('links peers of one page in memory', async () => {
    const ring = await join();
    const [one, two] = [await openPage(), await openPage()];
    const adopted = untilPhase(ring, 'adopted', 2);
    const ids = [one.ring.id, two.ring.id];
    one.page.crash();
    two.page.crash();
    expect(await adopted).to.have.members(ids);
    const { links } = ring.snapshot();
    const open = links.filter(({ state }) => state === 'open');
    expect(open.map(({ peer }) => peer)).to.have.members(ids);
    expect(new Set(links.map(({ kind }) => kind))).to.deep.equal(new Set(['memory']));
  });

  it('brings a network back that was closed as a whole, from all of its stores together', async () => {
    const before = await Promise.all(Array.from({ length: 5 }, () => openPage()));
    await putAll(before[0]!.ring);
    const ids = before.map(({ ring }) => ring.id);
    // At once, so that nobody is left to adopt anybody.
    for (const { page } of before) page.crash();
    while ((await lockedCount(network)) > 0);
    const ring = await join();
    expect(ids).to.include(ring.id);
    const others = ids.filter(id => id !== ring.id);
    expect(ring.snapshot().hosted.map(({ id }) => id)).to.have.members(others);
    await readAll(ring);
    await untilPhase(ring, 'handedOver', others.length);
    expect(ring.snapshot().hosted).to.deep.equal([]);
    expect(await storeNames(network)).to.have.length(1);
    await readAll(ring);
  });

  it('is done by one of several that are left, and by the next one when that goes too', async () => {
    const [gone, ...left] = await Promise.all(Array.from({ length: 4 }, () => openPage()));
    await putAll(gone!.ring);
    const { id } = gone!.ring;
    const first = await new Promise<RingPage>(resolve => {
      for (const page of left) {
        page.ring.on('adoption', ({ phase }) => phase === 'adopted' && resolve(page));
      }
      gone!.page.crash();
    });
    const hosted = left.flatMap(({ ring }) => ring.snapshot().hosted);
    expect(hosted.map(one => one.id)).to.deep.equal([id]);
    const rest = left.filter(page => page !== first);
    const ids = [id, first.ring.id];
    await new Promise<void>(resolve => {
      const seen = new Set<string>();
      for (const { ring } of rest) {
        ring.on('adoption', ({ peer, phase }) => {
          if (phase === 'adopted') seen.add(peer);
          if (ids.every(one => seen.has(one))) resolve();
        });
      }
      first.page.crash();
    });
    await readAll(rest[0]!.ring);
    await readAll(rest[1]!.ring);
  });

  it('gives a peer back to the page that ran it, when that is loaded again', async () => {
    const ring = await join();
    const { page, ring: other } = await openPage();
    await putAll(ring);
    const { id, position } = other;
    const { incarnation } = other.snapshot().self!;
    const again = await loadPage();
    await adoptedAfter(ring, () => page.close());
    const returned = untilPhase(ring, 'returned');
    sessionStorage.setItem(`tabring:former:${network}`, id);
    const back = await again.tabring.Tabring.join({ network });
    expect(await returned).to.deep.equal([id]);
    expect([back.id, back.position]).to.deep.equal([id, position]);
    expect(back.snapshot().self!.incarnation).to.be.above(incarnation + 1);
    expect(ring.snapshot().hosted).to.deep.equal([]);
    await readAll(back);
    // And queues for it again.
    expect(await adoptedAfter(ring, () => again.crash())).to.deep.equal([id]);
  });

  it('gives an adopted peer to a page that starts, rather than moving its data', async () => {
    const ring = await join();
    const gone = await openPage();
    const { id } = gone.ring;
    const page = await loadPage();
    await adoptedAfter(ring, () => gone.page.crash());
    const { ring: heir } = await joinIn(page);
    expect(heir.id).to.equal(id);
    expect(await storeNames(network)).to.have.length(2);
  });

  it('gives one peer to one page only, when several ask at once', async () => {
    const ring = await join();
    const gone = await openPage();
    const { id } = gone.ring;
    const loaded = await Promise.all([loadPage(), loadPage(), loadPage()]);
    await adoptedAfter(ring, () => gone.page.crash());
    const heirs = await Promise.all(loaded.map(page => joinIn(page)));
    const ids = [ring, ...heirs.map(heir => heir.ring)].map(one => one.id);
    expect(new Set(ids).size).to.equal(4);
    expect(ids.filter(one => one === id)).to.have.length(1);
  });

  it('takes the peers of a page that pauses, which becomes whoever is free when it is back', async () => {
    const ring = await join();
    const other = await openPage();
    await putAll(ring);
    const { id } = ring;
    const adopted = untilPhase(other.ring, 'adopted');
    document.dispatchEvent(new Event('freeze'));
    expect(ring.status).to.equal('paused');
    expect(await adopted).to.deep.equal([id]);
    await readAll(other.ring);
    expect(await untilPhase(other.ring, 'handedOver')).to.deep.equal([id]);
    document.dispatchEvent(new Event('resume'));
    await readAll(ring);
    expect(ring.id).not.to.equal(id);
    expect(await storeNames(network)).to.have.length(2);
  });

  it('leaves nothing of a peer that has left with all its data at others', async () => {
    const ring = await join();
    const other = await openPage();
    await putAll(other.ring);
    await other.ring.leave();
    expect(await storeNames(network)).to.have.length(1);
    await readAll(ring);
  });

  it('keeps the store of a peer that had nobody to leave its data to', async () => {
    const ring = await join();
    await putAll(ring);
    const { id } = ring;
    await ring.leave();
    expect(await storeNames(network)).to.have.length(1);
    const next = await join();
    expect(next.id).to.equal(id);
    await readAll(next);
  });

  it('lets the adopted peers leave before its own', async () => {
    const ring = await join();
    const [one, two] = [await openPage(), await openPage()];
    await putAll(ring);
    const adopted = Promise.race([untilPhase(ring, 'adopted'), untilPhase(two.ring, 'adopted')]);
    one.page.crash();
    await adopted;
    const host = ring.snapshot().hosted.length > 0 ? ring : two.ring;
    const rest = host === ring ? two.ring : ring;
    await host.leave();
    expect(await storeNames(network)).to.have.length(1);
    expect(rest.snapshot().hosted).to.deep.equal([]);
    await readAll(rest);
  });
});
