import { expect } from 'chai';
import * as Y from 'yjs';
import {
  openDocuments,
  TabringProvider,
  type ProviderOptions,
} from '../../../src/apps/yjs/index.ts';
import { sum } from '../../../src/apps/yjs/rows.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection, outbox } from '../../../src/services/collections/index.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { noise } from '../../runtime/vault/group-life/book.ts';
import { inHome, type Home } from '../../runtime/vault/home.ts';
import { bytesOf } from '../../snapshots/world.ts';
import { append, SETTLE_MS, textOf } from './writers.ts';

const photo = (number: number, length: number) => ({
  image: Buffer.from(noise(number, length)).toString('latin1').replace(/\W/g, 'x'),
});

/** A page of a group with a vault. */
class Page {
  readonly ring: Tabring;
  /** The reasons with which its providers have ended. */
  readonly ends: string[] = [];
  readonly #home: Home;

  constructor(home: Home, ring: Tabring) {
    [this.#home, this.ring] = [home, ring];
    void this.notes;
    this.box.listen(() => {}); // The page shows its rejected text.
  }

  static async open(home: Home, tab?: Parameters<Home['open']>[1]): Promise<Page> {
    return new Page(home, await home.open({}, tab));
  }

  get notes() {
    return openDocuments(this.ring, 'notes');
  }

  get box() {
    return outbox(this.ring);
  }

  /** The code and the text of each rejection. */
  get rejected(): string[] {
    return this.box.state.rejected.map(
      action => `${action.error.code}: ${textOf({ doc: this.notes.recover(action)! })}`,
    );
  }

  provider(name = 'a', options?: ProviderOptions, { listens = true } = {}): TabringProvider {
    const doc = new Y.Doc();
    doc.clientID = Math.floor(this.ring.environment.random() * 2 ** 32);
    const provider = new TabringProvider(this.notes, name, doc, options);
    provider.awareness.destroy(); // Its timer runs in real time.
    if (listens) provider.on('ended', reason => this.ends.push(reason));
    return provider;
  }

  async edit(...values: Parameters<Page['provider']>): Promise<TabringProvider> {
    const provider = this.provider(...values);
    await provider.ready();
    return provider;
  }

  async read(name = 'a'): Promise<string> {
    const provider = await this.edit(name);
    await provider.destroy();
    return textOf(provider);
  }

  async storedBytes(): Promise<number> {
    return sum(await this.notes.collection.localRows(), row => row.bytes.length);
  }

  async goOffline(): Promise<void> {
    const { sim } = this.#home;
    sim.partition([[this.ring.id]]);
    sim.vault.cutOff.add(this.ring.id);
    await sim.sleep(2 * SETTLE_MS);
  }

  goOnline(): void {
    this.#home.sim.heal();
    this.#home.sim.vault.cutOff.clear();
  }

  async close(): Promise<void> {
    await this.#home.sim.sleep(3_000);
    this.#home.sim.close(this.ring);
    await settle(this.#home);
    this.goOnline();
  }
}

const settle = ({ sim }: Home): Promise<void> => sim.sleep(SETTLE_MS);

async function restore(home: Home, backup: Uint8Array): Promise<Page> {
  const page = await Page.open(home, await home.restore(backup));
  await home.sim.sleep(4 * SETTLE_MS);
  return page;
}

describe('shared text', () => {
  it(
    'is rejected once, with its document, if that was deleted',
    inHome(async home => {
      const [ann, bob] = [await Page.open(home), await Page.open(home)];
      append(await ann.edit(), 'Agenda.');
      await settle(home);
      const minutes = await bob.edit();
      await bob.goOffline();
      for (const word of [' All', ' decisions.']) {
        append(minutes, word);
        await home.sim.sleep(1_000);
      }
      await ann.notes.delete('a');
      await bob.close();
      const again = await Page.open(home, bob.ring);
      await settle(home);
      expect(again.rejected).to.eql(['not-found: Agenda. All decisions.']);
      expect([ann.ends, ann.rejected]).to.eql([['deleted'], []]);
    }),
  );

  it(
    'is not rejected if its author deletes the document',
    inHome(async home => {
      const ann = await Page.open(home);
      const draft = await ann.edit();
      await ann.goOffline();
      append(draft, 'A draft');
      await home.sim.sleep(1_000);
      append(draft, ', and its last keys');
      await ann.notes.delete('a');
      ann.goOnline();
      await settle(home);
      expect([ann.box.state.pending, ann.rejected]).to.eql([[], []]);
    }),
  );

  it(
    'ends the providers whose documents a restore has changed, and sends nothing of those',
    inHome(async home => {
      const bob = await Page.open(home);
      const [minutes, other] = [await bob.edit(), await bob.edit('b')];
      bob.provider('a', {}, { listens: false });
      append(minutes, 'The minutes');
      await settle(home);
      const backup = await bytesOf(backUp(bob.ring));
      minutes.doc.getText().delete(0, 11);
      await settle(home);
      const ann = await restore(home, backup);
      for (const provider of [minutes, other]) append(provider, '!');
      await settle(home);
      expect([await ann.read(), await ann.read('b'), await bob.read()]).to.eql([
        'The minutes',
        '!',
        'The minutes',
      ]);
      expect([bob.ends, bob.rejected]).to.eql([['restored'], []]);
      const causes = home.problems.map(({ cause }) => Object(cause).code);
      expect(causes.filter(Boolean)).to.eql(['restored']);
    }),
  );

  it(
    'is rejected whole if a restore has taken its ground, and a retry erases nothing',
    inHome(async home => {
      const bob = await Page.open(home);
      const [report, list] = [await bob.edit(), await bob.edit('b')];
      append(report, 'Old. Agenda.');
      await settle(home);
      const backup = await bytesOf(backUp(bob.ring));
      append(report, ' Heading.');
      await settle(home);
      await bob.goOffline();
      report.doc.getText().delete(0, 5);
      append(report, ' Report.');
      append(list, 'Milk');
      await bob.close();
      const ann = await restore(home, backup);
      const again = await Page.open(home, bob.ring);
      await home.sim.sleep(4 * SETTLE_MS);
      expect(again.rejected).to.eql(['depends-on-rejected: Agenda. Heading. Report.']);
      expect([await ann.read(), await ann.read('b')]).to.eql(['Old. Agenda.', 'Milk']);
      await again.box.retry(again.box.state.rejected[0]!.id);
      await settle(home);
      expect([await ann.read(), again.rejected]).to.eql(['Old. Agenda. Heading. Report.', []]);
    }),
  );

  it(
    'says that its ring has ended',
    inHome(async home => {
      const ann = await Page.open(home);
      await Promise.all([ann.edit(), ann.edit('b', {}, { listens: false })]);
      await ann.ring.close();
      expect([ann.ends, home.problems]).to.eql([['left'], []]);
      const [bob, cy] = [await Page.open(home), await Page.open(home)];
      await bob.edit('a', {}, { listens: false });
      await cy.ring.changeSecret({ onSecret() {} });
      await settle(home);
      expect(home.problems.map(({ cause }) => Object(cause).code)).to.include('aborted');
    }),
  );

  it(
    'waits in one entry for each document, beside other edits',
    inHome(async home => {
      const ann = await Page.open(home);
      const rows = collection(ann.ring, 'rows', { offline: true });
      const providers = [await ann.edit(), await ann.edit('b')];
      await ann.goOffline();
      for (let count = 0; count < 100; count++) {
        append(providers[count % 2]!, 'x');
        if (count === 50) await rows.insert({ id: 'trip' });
        await home.sim.sleep(300);
      }
      expect(ann.box.state.pending.map(({ name }) => name)).to.eql([
        'rows.insert',
        'notes.insert',
        'notes.insert',
      ]);
      await ann.close();
      const again = await Page.open(home, ann.ring);
      collection(again.ring, 'rows', { offline: true });
      await again.box.flush();
      const bob = await Page.open(home);
      expect([await bob.read(), await bob.read('b')]).to.eql(['x'.repeat(50), 'x'.repeat(50)]);
    }),
  );

  it(
    'is loaded without a connection',
    inHome(async home => {
      const ann = await Page.open(home);
      append(await ann.edit(), 'Kept');
      await settle(home);
      await ann.goOffline();
      const [provider, seen] = [ann.provider(), [] as string[]];
      provider.on('loaded', () => seen.push(textOf(provider)));
      expect(provider.loaded).to.equal(false);
      await provider.whenLoaded();
      expect([seen, provider.loaded, provider.synced]).to.eql([['Kept'], true, false]);
    }),
  );

  it(
    'gets its initial content once',
    inHome(async home => {
      const [ann, bob] = [await Page.open(home), await Page.open(home)];
      const saying = (text: string) => ({ initial: (doc: Y.Doc) => append({ doc }, text) });
      await settle(home);
      const both = await Promise.all([ann.edit('a', saying('Ann')), bob.edit('a', saying('Bob'))]);
      expect(both.map(textOf).join()).to.be.oneOf(['Ann,Ann', 'Bob,Bob']);
      both[0].doc.getText().delete(0, 3);
      await bob.goOffline();
      const offline = bob.provider('b', saying('Title'));
      await offline.whenLoaded();
      append(offline, '!');
      await ann.edit('b', saying('Title'));
      bob.goOnline();
      await settle(home);
      expect([textOf(await bob.edit('a', saying('Again'))), await ann.read('b')]).to.eql([
        '',
        'Title!',
      ]);
      expect([ann.rejected, bob.rejected]).to.eql([[], []]);
    }),
  );

  it(
    'keeps the text of both sides of a fork that have given it different initial content',
    inHome(async home => {
      const write = async (page: Page, name: string): Promise<void> => {
        append(await page.edit('a', { initial: doc => append({ doc }, name) }), ' wrote.');
        await settle(home);
        await home.night(page.ring);
      };
      const ann = await Page.open(home);
      await ann.edit('b');
      await settle(home);
      const folder = home.sim.vault.log.copy();
      await write(ann, 'Ann');
      home.putBack(folder);
      await write(await Page.open(home), 'Bob');
      await Page.open(home, ann.ring);
      await home.sim.sleep(30_000);
      expect(await (await Page.open(home)).read()).to.be.oneOf([
        'Ann wrote.Bob wrote.',
        'Bob wrote.Ann wrote.',
      ]);
    }),
  );

  it(
    'rejects its initial content in a full vault, and takes it later',
    inHome(async home => {
      home.sim.vault.log.dataBytesMax = 60_000;
      const ann = await Page.open(home);
      const long = await ann.edit();
      append(long, photo(1, 200_000).image);
      await settle(home);
      await ann.edit('b', { initial: doc => append({ doc }, 'Title') });
      await settle(home);
      expect(ann.rejected).to.eql(['store-full: Title']);
      await ann.notes.delete('a');
      await home.sim.sleep(60_000);
      await ann.box.retry(ann.box.state.rejected[0]!.id);
      await settle(home);
      expect([await ann.read('b'), ann.rejected]).to.eql(['Title', []]);
    }),
  );

  for (const how of ['erasing', 'deleting'] as const) {
    it(
      `makes room in a full vault by ${how}`,
      inHome(async home => {
        home.sim.vault.log.dataBytesMax = 60_000;
        const ann = await Page.open(home);
        const [long, short] = [await ann.edit(), await ann.edit('b')];
        append(long, photo(1, 200_000).image);
        await settle(home);
        expect(ann.ring.snapshot().vault?.status).to.equal('full');
        for (const word of ['One', ' two']) {
          append(short, word);
          await home.sim.sleep(2_000);
        }
        expect(ann.rejected).to.eql(['store-full: One two']);
        if (how === 'deleting') await ann.notes.delete('a');
        else long.doc.getText().applyDelta([{ delete: 200_000 }, { insert: 'Short' }]);
        await settle(home);
        expect(ann.ring.snapshot().vault?.status).to.equal('running');
        append(short, ' three');
        await settle(home);
        expect([await ann.read('b'), ann.rejected]).to.eql(['One two three', []]);
        if (how === 'erasing') expect(await ann.read()).to.equal('Short');
      }),
    );
  }

  it(
    'keeps no part of a paste that a full vault has refused, and saves it at a retry',
    inHome(async home => {
      home.sim.vault.log.dataBytesMax = 100_000;
      const [ann, { image }] = [await Page.open(home), photo(1, 2_500_000)];
      const note = await ann.edit();
      append(note, image);
      await note.destroy();
      await home.sim.sleep(2 * SETTLE_MS);
      expect(ann.rejected.join() === `store-full: ${image}`).to.equal(true);
      expect(await ann.storedBytes()).to.be.below(100);
      home.sim.vault.log.dataBytesMax = 2 ** 26;
      await ann.close();
      const again = await Page.open(home, ann.ring);
      await settle(home);
      await again.box.retry(again.box.state.rejected[0]!.id);
      await again.box.flush();
      expect([(await again.read()) === image, again.rejected.length]).to.eql([true, 0]);
    }),
  );

  it(
    'frees an erased photo of an update that no transaction can rewrite',
    inHome(async home => {
      const ann = await Page.open(home);
      const text = (await ann.edit()).doc.getText();
      const [erased, kept] = [1_200_000, 3_300_000].map(length => ({ image: 'x'.repeat(length) }));
      text.applyDelta([{ insert: erased }, { insert: kept }]);
      await settle(home);
      text.delete(0, 1);
      await home.sim.sleep(2 * SETTLE_MS);
      expect(await ann.storedBytes()).to.be.within(3_300_000, 3_301_000);
      const delta = (await ann.edit()).doc.getText().toDelta();
      expect(JSON.stringify(delta) === JSON.stringify([{ insert: kept }])).to.equal(true);
    }),
  );
});
