import { expect } from 'chai';
import type { JoinOptions, Tabring } from '../../src/index.ts';
import { openFile } from '../../src/runtime/store/transfer.ts';
import { deleteStores, Page, storeNames, type RingPage } from './pages.ts';

const CELL_COUNT = 6_144;

/** Pages of one profile, each with module code of its own, real locks and real IndexedDB. */
describe("the holder of a browser's cells", function () {
  this.timeout(60_000);
  let network: string;
  let pages: Page[];

  beforeEach(() => {
    network = `holder/${crypto.randomUUID()}`;
    pages = [];
  });

  afterEach(async () => {
    for (const page of pages) page.close();
    sessionStorage.clear();
    await deleteStores(network);
  });

  /** `former`: the peer that the tab ran before it was reloaded. */
  async function open(options: Partial<JoinOptions> = {}, former?: string): Promise<RingPage> {
    const page = await Page.open();
    pages.push(page);
    sessionStorage.clear();
    if (former) sessionStorage.setItem(`tabring:former:${network}`, former);
    return { page, ring: await page.tabring.Tabring.join({ network, ...options }) };
  }

  /** A first tab with one value. */
  async function openFirst(): Promise<RingPage> {
    const first = await open();
    await first.ring.put('key', 'value');
    return first;
  }

  async function until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await new Promise(resolve => setTimeout(resolve, 20));
  }

  const cellsOf = (ring: Tabring): number => ring.snapshot().replicas.activeCells;

  /** Waits until the first ring has all cells, and the others know it. */
  function untilHolder(holder: Tabring, ...siblings: Tabring[]): Promise<void> {
    const isKnown = (ring: Tabring): boolean => ring.snapshot().holder === holder.id;
    return until(() => cellsOf(holder) === CELL_COUNT && [holder, ...siblings].every(isKnown));
  }

  function untilAdopted(ring: Tabring): Promise<void> {
    return until(() =>
      ring.snapshot().hosted.some(one => one.isHolder && one.status === 'serving'),
    );
  }

  it('is the first tab, whose siblings are members without cells that read its copy', async () => {
    const { ring: first } = await openFirst();
    await first.partition('rows').put('row', 1);
    const { ring } = await open();
    await untilHolder(first, ring);
    expect([ring.role, ring.snapshot().role, cellsOf(ring)]).to.deep.equal(['auto', 'member', 0]);
    expect(await ring.get('key', { consistency: 'local' })).to.equal('value');
    const { entries } = await ring.partition('rows').range({ consistency: 'local' });
    expect(entries).to.deep.equal([['row', 1]]);
    const bytes = new Uint8Array(await (await ring.export()).arrayBuffer());
    const file = openFile(bytes, { network });
    expect(file.peer).to.equal(first.id);
    expect(file.records.map(({ key }) => key)).to.include('key');
  });

  for (const how of ['close', 'crash'] as const) {
    it(`stays with a sibling after a ${how}, is not given to a new tab, and returns to its own`, async () => {
      const first = await openFirst();
      const { id } = first.ring;
      const { ring } = await open();
      first.page[how]();
      await untilAdopted(ring);
      expect(await ring.get('key')).to.equal('value');
      await until(() => ring.status === 'alone');

      // The adopted peer of a later sibling leaves, so the holder's turn would have come before.
      const third = await open();
      expect(third.ring.id).not.to.equal(id);
      const handedOver = new Promise(resolve =>
        ring.on('adoption', ({ peer, phase }) => phase === 'handedOver' && resolve(peer)),
      );
      third.page.close();
      expect(await handedOver).to.equal(third.ring.id);
      expect(ring.snapshot().hosted.map(one => one.id)).to.deep.equal([id]);

      const { ring: back } = await open({}, id);
      expect(back.id).to.equal(id);
      await untilHolder(back, ring);
      expect(ring.snapshot().replicas.items).to.equal(0);
    });
  }

  it('keeps its cells while a guest runs it', async () => {
    const first = await openFirst();
    const { ring: guest } = await open({ role: 'guest' }); // It queues for the store first.
    const { ring } = await open();
    first.page.close();
    await Promise.race([untilAdopted(guest), untilAdopted(ring)]);
    await ring.put('key', 'newer');
    expect([ring.snapshot().holder, cellsOf(ring)]).to.deep.equal([first.ring.id, 0]);
  });

  it('is adopted when a sibling is the first tab to return', async () => {
    const first = await openFirst();
    const second = await open();
    await second.ring.export(); // Flushes its place to the disk.
    for (const { page } of [second, first]) page.crash();
    const { ring } = await open({}, second.ring.id);
    expect(await ring.get('key')).to.equal('value');
    const found = [ring.id, ring.snapshot().holder, cellsOf(ring)];
    expect(found).to.deep.equal([second.ring.id, first.ring.id, 0]);
  });

  it('is elected again after leave(), among several siblings', async () => {
    const { ring: first } = await openFirst();
    const rings = [(await open()).ring, (await open()).ring];
    await first.leave();
    expect(await storeNames(network)).to.have.length(2);
    const [holder, sibling] = rings.toSorted((a, b) => cellsOf(b) - cellsOf(a));
    await untilHolder(holder!, sibling!);
    expect(await sibling!.get('key')).to.equal('value');
  });

  it('hands over to a tab that is no sibling when the tab that has adopted it leaves', async () => {
    const first = await openFirst();
    const { ring } = await open();
    first.page.close();
    await untilAdopted(ring);
    const { ring: other } = await open({ store: 'memory', role: 'member' });
    await ring.leave();
    // That tab has no disk, so the holder's store stays.
    const names = await storeNames(network);
    expect(names.map(name => name.includes(first.ring.id))).to.deep.equal([true]);
    expect(await other.get('key')).to.equal('value');
  });

  it('is a host if there is one, and is elected again when that becomes a guest', async () => {
    const { ring: first } = await openFirst();
    const { ring: host } = await open({ role: 'host' });
    await untilHolder(host, first);
    host.setRole('guest');
    await untilHolder(first, host);
    expect(await host.get('key')).to.equal('value');
  });

  it('is elected again when its store is lost', async () => {
    const { ring: first } = await openFirst();
    const { ring } = await open();
    const { id } = first;
    indexedDB.deleteDatabase((await storeNames(network)).find(name => name.includes(id))!);
    await until(() =>
      [first.id, ring.id].some(one => one !== id && one === ring.snapshot().holder),
    );
  });

  it('does not exist among always-on tabs, which share the cells', async () => {
    const rings = [
      (await open({ role: 'always-on' })).ring,
      (await open({ role: 'always-on' })).ring,
    ];
    // A network that an always-on peer founds has four replicas.
    await until(() => rings.every(ring => cellsOf(ring) === 2_048));
    expect(rings.map(ring => ring.snapshot().holder)).to.deep.equal([undefined, undefined]);
  });
});
