import { expect } from 'chai';
import {
  actions,
  collection,
  exportFile,
  importFile,
  outbox,
  Presence,
} from '../../../src/services/collections/index.ts';
// oxlint-disable-next-line import/no-unassigned-import -- It defines the element.
import '../../../src/services/collections/elements/index.ts';
import { Tabring } from '../../../src/index.ts';
import { Deferred } from '../../../src/kit/waiting.ts';
import { testNetwork } from '../../../src/testing/page/index.ts';
import { isLong } from '../../support/scale.ts';
import { Stubs } from '../../support/stubs.ts';
import { codeOf, task, TASK, tasksOf, until } from './tasks.ts';

/** Each feature once on real peers. documentation.page.test.ts adds undo and SQL. */
describe('two peers in a page', () => {
  let here: Tabring;
  let there: Tabring;

  before(async () => {
    const options = { network: `collections-${crypto.randomUUID()}`, store: 'memory' } as const;
    [here, there] = [await Tabring.join(options), await Tabring.join(options)];
  });

  after(() => Promise.all([here, there].map(ring => ring.leave({ timeoutMs: 2_000 }))));

  it('share rows, with a new index, live queries and live searches', async () => {
    const former = collection(there, 'tasks', { row: TASK });
    await former.insert(task('a', { slug: 'one' }));
    const tasks = tasksOf(here);
    await tasks.ready();
    const seen = { rows: 0, hits: 0 };
    tasks.where({ owner: 'ann' }).observe(rows => (seen.rows = rows.length));
    tasks.observeSearch('plnats', ({ hits }) => (seen.hits = hits.length));
    await former.insert(task('b', { title: 'Water the plants' }));
    expect(await codeOf(former.insert(task('c', { slug: 'one' })))).to.equal('duplicate');
    await until(() => seen.rows === 2 && seen.hits === 1);
  });

  it('apply changes to a live page, and read the same rows from either replica', async () => {
    const [mine, theirs] = [here, there].map(ring => collection(ring, 'live', { row: TASK }));
    await theirs!.insertAll([task('a'), task('b'), task('c')]);
    const query = mine!.where({});
    let shown: readonly { id: string; title: string }[] = [];
    const stop = query.observe(rows => (shown = rows), { size: 2 });
    await until(() => shown.length === 2);
    await theirs!.delete('a');
    await mine!.update('c', row => ({ ...row, title: 'changed' }));
    await until(() => shown[1]?.title === 'changed');
    stop();
    expect(shown).to.deep.equal([task('b'), task('c', { title: 'changed' })]);
    expect(await theirs!.where({}).all()).to.deep.equal(shown);
    expect(await query.all()).to.deep.equal(shown);
    expect(await query.all({ consistency: 'local' })).to.deep.equal(shown);
  });

  it('delete a list with hundreds of cards in one transaction', async () => {
    const count = isLong ? 1_000 : 200; // Both exceed the 256 keys of an ordinary plan.
    const [mine, theirs] = [here, there].map(ring => {
      const lists = collection(ring, 'lists');
      const options = {
        indexes: { rank: ['rank'], state: ['state'] },
        references: { list: lists },
      };
      return { lists, cards: collection(ring, 'cards', options) };
    });
    const { lists, cards } = mine!;
    await lists.insert({ id: 'list' });
    const card = { list: 'list', state: 'new', title: 'x'.repeat(500) };
    const filling = here.transaction(async tx => {
      for (let id = 0; id < count; id++) await cards.in(tx).insert({ ...card, id, rank: id });
    });
    await Promise.all([filling, theirs!.lists.update('list', { title: 'edited meanwhile' })]);
    expect(await theirs!.cards.where({ state: 'new' }).count()).to.equal(count);
    await here.transaction(async tx => {
      for (let id = 0; id < count; id++) await cards.in(tx).delete(id);
      await lists.in(tx).delete('list');
    });
    expect(await theirs!.cards.where({ list: 'list' }).count()).to.equal(0);
    expect(await theirs!.lists.get('list')).to.equal(undefined);
  });

  it('import what they have exported', async () => {
    const from = collection(here, 'from', { row: TASK });
    const to = collection(there, 'to', { row: TASK });
    const rows = [task('a', { title: 'Müller, Köln' }), task('b')];
    await from.insertAll(rows);
    await importFile(to, await exportFile(from, { format: 'csv' }));
    expect(await to.where({}).all()).to.deep.equal(rows);
  });

  it("see each other's pointer", async () => {
    const [ann, bob] = [new Presence(here, 'room', 'Ann'), new Presence(there, 'room', 'Bob')];
    for (const presence of [ann, bob]) presence.observe(() => {});
    await until(() => ann.others.length + bob.others.length === 2);
    ann.point({ x: 1, y: 2 });
    await until(() => bob.others[0]?.pointer?.y === 2);
  });
});

describe('the outbox in a page', () => {
  it('names no ids when a constraint has refused an edit', async () => {
    const ring = await Tabring.join({ network: `outbox-${crypto.randomUUID()}`, store: 'memory' });
    const tasks = collection(ring, 'tasks', { row: TASK, offline: true });
    const { add } = actions(ring, 'app', { add: tx => tasks.in(tx).insert(task('a')) });
    await Promise.allSettled([add().committed, add().committed]);
    const element = Object.assign(document.createElement('ring-outbox'), { ring });
    document.body.append(element);
    await until(() => element.shadowRoot!.textContent.includes('Such an entry exists already.'));
    element.remove();
    await ring.leave();
  });

  it('does not say that all is saved while the disk refuses edits', async () => {
    const ring = await Tabring.join({ network: `outbox-${crypto.randomUUID()}` });
    const tasks = collection(ring, 'tasks', { row: TASK, offline: true });
    await tasks.insert(task('a'));
    await outbox(ring).flush();
    const element = Object.assign(document.createElement('ring-outbox'), { ring });
    document.body.append(element);
    const stubs = new Stubs();
    const { put } = IDBObjectStore.prototype;
    stubs.replace(IDBObjectStore.prototype, 'put', function (this: IDBObjectStore, value, key) {
      const isOutbox = this.transaction.db.name === `${ring.storagePrefix}offline`;
      if (!isOutbox) return put.call(this, value, key);
      throw new DOMException('no room', 'QuotaExceededError');
    });
    try {
      expect(await codeOf(tasks.insert(task('b')))).to.equal('store-full');
      await until(() => element.shadowRoot!.textContent.includes('The disk is full.'));
      expect(element.shadowRoot!.textContent).not.to.include('All changes saved');
    } finally {
      stubs.restore();
    }
    await tasks.insert(task('b'));
    await until(() => element.shadowRoot!.textContent.includes('All changes saved'));
    element.remove();
    await ring.leave();
  });

  it('does not say that it is offline once the ring is back', async () => {
    const net = await testNetwork();
    const [ann, bob] = [await net.person(), await net.person()];
    await ann.join({ network: 'notes' });
    const ring = await bob.join({ network: 'notes' });
    const tasks = collection(ring, 'tasks', { row: TASK, offline: true });
    let held: Deferred<void> | undefined;
    const { add } = actions(ring, 'app', {
      async add(tx) {
        await held?.reached;
        await tasks.in(tx).insert(task('a'));
      },
    });
    const element = Object.assign(document.createElement('ring-outbox'), { ring });
    document.body.append(element);
    const shown = async (): Promise<string> => {
      await element.updateComplete;
      return element.shadowRoot!.querySelector('[part=status]')!.textContent;
    };
    try {
      await net.settled();
      await bob.offline();
      await add().saved;
      await net.settled();
      expect(await shown()).to.equal('Offline · 1 change waiting');
      held = new Deferred(); // The first exchange cannot end before the action has run.
      const back = new Deferred<void>();
      ring.on('ringchange', () => ring.status === 'joined' && !ring.missing && back.reach());
      await bob.online();
      await back.reached;
      expect(await shown()).to.equal('Catching up… · 1 change waiting');
      held.reach();
      await net.settled();
      expect(await shown()).to.equal('All changes saved');
    } finally {
      element.remove();
      await net.close();
    }
  });

  for (const { cause, end, text } of [
    {
      cause: 'the network is forgotten',
      end: (_ring: Tabring, network: string) => Tabring.forget({ network }),
      text: 'Logged out',
    },
    { cause: 'the ring is closed', end: (ring: Tabring) => ring.close(), text: 'Reload it.' },
  ]) {
    it(`promises to keep no changes once ${cause}`, async () => {
      const network = `outbox-${crypto.randomUUID()}`;
      const ring = await Tabring.join({ network });
      const tasks = collection(ring, 'tasks', { row: TASK, offline: true });
      await tasks.localRows();
      const element = Object.assign(document.createElement('ring-outbox'), { ring });
      document.body.append(element);

      await end(ring, network);

      await until(() => element.shadowRoot!.textContent.includes(text));
      expect(element.shadowRoot!.textContent).not.to.include('sent later');
      expect(await codeOf(tasks.insert(task('a')))).to.equal('aborted');
      element.remove();
    });
  }

  it('retries a rejected action and its dependent edit at the press of a button', async () => {
    const ring = await Tabring.join({ network: `outbox-${crypto.randomUUID()}` });
    const tasks = collection(ring, 'tasks', { row: TASK, offline: true });
    let isAllowed = true;
    const { add } = actions(ring, 'app', {
      async add(tx) {
        if (!isAllowed) throw new Error('not now');
        await tasks.in(tx).insert(task('a'));
      },
    });
    await tasks.localRows();
    const element = Object.assign(document.createElement('ring-outbox'), { ring });
    document.body.append(element);
    // While this page holds the lock, the outbox sends nothing.
    await navigator.locks.request(`${ring.storagePrefix}offline`, async () => {
      await add().saved;
      await tasks.update('a', { title: 'edited' });
      isAllowed = false;
    });
    await outbox(ring).flush();
    await element.updateComplete;
    const buttons = [...element.shadowRoot!.querySelectorAll('button')];
    expect(buttons.map(({ textContent }) => textContent).join()).to.equal(
      'Try again,Dismiss,Dismiss',
    );
    for (let width = 280; width <= 480; width += 20) {
      element.style.width = `${width}px`;
      expect(buttons[0]!.offsetTop, `the buttons at ${width} px`).to.equal(buttons[1]!.offsetTop);
    }
    isAllowed = true;
    buttons[0]!.click();
    await until(async () => (await tasks.get('a'))?.title === 'edited');
    await outbox(ring).flush();
    expect(outbox(ring).state.rejected).to.deep.equal([]);
    element.remove();
    await ring.leave();
  });

  it('shows both values of a conflict as text, and applies the edit anyway', async () => {
    const ring = await Tabring.join({ network: `outbox-${crypto.randomUUID()}` });
    const tasks = collection(ring, 'tasks', { row: TASK, offline: true });
    await tasks.insertAll([task('a')]);
    await tasks.localRows();
    const element = Object.assign(document.createElement('ring-outbox'), { ring });
    document.body.append(element);
    await navigator.locks.request(`${ring.storagePrefix}offline`, async () => {
      for (const title of ['<b>mi', '<b>mine']) await tasks.update('a', { title });
      // It has no outbox, as if it were in another browser.
      await collection(ring, 'tasks', { row: TASK }).update('a', { title: 'theirs' });
    });
    await outbox(ring).flush();
    await element.updateComplete;

    const conflicts = [...element.shadowRoot!.querySelectorAll('[part=conflict]')];
    expect(conflicts.map(({ textContent }) => textContent)).to.deep.equal([
      'title: your change is “<b>mine”, and it is now “theirs”.',
    ]);
    expect(element.shadowRoot!.textContent).to.include('tasks.update (id: a, title: <b>mine)');
    const button = element.shadowRoot!.querySelector('button')!;
    expect(button.textContent).to.equal('Apply my change anyway');
    button.click();
    await until(async () => (await tasks.get('a'))?.title === '<b>mine');
    await outbox(ring).flush();
    expect(outbox(ring).state.rejected).to.deep.equal([]);
    element.remove();
    await ring.leave();
  });

  it('keeps a rejected edit from a logout until it is dismissed', async () => {
    const network = `outbox-${crypto.randomUUID()}`;
    const ring = await Tabring.join({ network });
    const { fail } = actions(ring, 'app', { fail: () => Promise.reject(new Error('taken')) });
    await Promise.allSettled([fail().committed]);

    expect(await codeOf(Tabring.forget({ network }))).to.equal('busy');
    await outbox(ring).dismiss(outbox(ring).state.rejected[0]!.id);
    await Tabring.forget({ network });
  });

  it('stops waiting for its lock when the ring is left', async () => {
    const ring = await Tabring.join({ network: `outbox-${crypto.randomUUID()}` });
    const lock = `${ring.storagePrefix}offline`;
    const isWanted = async () =>
      (await navigator.locks.query()).pending!.some(({ name }) => name === lock);
    await navigator.locks.request(lock, async () => {
      outbox(ring);
      await until(isWanted);
      await ring.leave();
      expect(await isWanted()).to.equal(false);
    });
  });
});
