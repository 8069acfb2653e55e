// The invariants of docs/internals/read-links.md. Each has mutants, which these tests must catch.
import { expect } from 'chai';
import * as Y from 'yjs';
import { Deferred } from '../../../src/kit/waiting.ts';
import type { ViewAnswer } from '../../../src/runtime/vault/view-protocol.ts';
import { collection, outbox } from '../../../src/services/collections/index.ts';
import { openFiles } from '../../../src/services/files/index.ts';
import { SealedFile } from '../../../src/services/files/vault/sealed-file.ts';
import { publish } from '../../../src/services/views/index.ts';
import { accessOf } from '../../../src/services/views/read-secret.ts';
import { newSigningKeys, sealView } from '../../../src/services/views/sealed-view.ts';
import { encodeBody } from '../../../src/services/views/view-body.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { codeOf, inHome, type Home } from '../../runtime/vault/home.ts';
import { bytesOf } from '../../snapshots/world.ts';
import {
  errorsOf,
  expectTitles,
  found,
  gamesOf,
  noiseOf,
  openClub,
  read,
  recordPuts,
  SETTLE_MS,
  textOf,
  titlesOf,
  unseal,
  type Game,
} from './club.ts';

/** Stops a page once, after its function has read a row with this title. */
function stallAt(title: string) {
  const stalled = new Deferred<void>();
  const resumed = new Deferred<void>();
  let hasStalled = false;
  const afterRead = async (rows: readonly Game[]): Promise<void> => {
    if (hasStalled || !rows.some(row => row.title === title)) return;
    hasStalled = true;
    stalled.reach();
    await resumed.reached;
  };
  return { afterRead, stalled: stalled.reached, resume: () => resumed.reach() };
}

function serve({ sim }: Home, bytes: Uint8Array): void {
  sim.views.tamper = (answer, { type }) =>
    type === 'read' ? { status: 'shown', tag: 'ab', bytes } : answer;
}

describe('only members sign', () => {
  for (const usesRealKey of [false, true]) {
    it(
      `refuses a view that a reader has sealed, with ${usesRealKey ? "the members'" : 'its own'} public key`,
      inHome(async home => {
        const { ring, secret } = await found(home);
        const [[, stored]] = (await ring.partition('tabring/views').range({})).entries as never as [
          [string, { publicKey: Uint8Array<ArrayBuffer> }],
        ];
        const forge = async (): Promise<Uint8Array> => {
          const own = await newSigningKeys();
          const keys = usesRealKey ? { ...own, publicKey: stored.publicKey } : own;
          const body = encodeBody({ tables: { games: [{ id: 'a', title: 'Forged' }] }, files: {} });
          return sealView(await accessOf(secret), keys, { number: 2 ** 47, atMs: 0 }, body);
        };
        const view = await read(home, secret);
        serve(home, await home.sim.external(forge()));

        expect(await codeOf(read(home, secret))).to.equal('invalid-view');
        await home.sim.sleep(30_000);
        expect(await titlesOf(view)).to.eql(['Away']);
        expect(view.state.error?.code).to.equal('invalid-view');
      }),
    );
  }

  it(
    'refuses an attachment that a reader has sealed with its key',
    inHome(async home => {
      const { ring, games, secret } = await found(home);
      const puts = recordPuts(home);
      const { id, size } = await (await openFiles(ring)).add(new Blob([noiseOf(home, 50_000)]));
      await games.update('a', { photo: { id, size } });
      await home.sim.sleep(SETTLE_MS);

      const [key] = (await unseal(home, secret, puts.at(-1)!)).files[id] as [string];
      const space = {
        put: async (name: string, bytes: Uint8Array) =>
          void home.sim.vault.log.files.pieces.set(name, bytes),
      };
      await new SealedFile(id, { key, size }, ring.environment).put(
        space as never,
        0,
        noiseOf(home, size),
      );
      expect(await codeOf(gamesOf(await read(home, secret)).file('a', 'photo'))).to.equal(
        'not-found',
      );
    }),
  );
});

describe('a view is one committed state', () => {
  it(
    'has no pending edit',
    inHome(async home => {
      const ann = await found(home, { offline: true });
      const puts = recordPuts(home);
      const games = collection<Game>(ann.ring, 'games', { offline: true });
      // Bob's row is committed first, so Ann's pending one is rejected.
      home.sim.vault.cutOff.add(ann.ring.id);
      await games.insert({ id: 'b', title: 'Pending' });
      await home.sim.sleep(SETTLE_MS);
      home.sim.close(ann.ring);
      home.sim.vault.cutOff.clear();
      const bob = openClub(await home.open());
      await bob.games.insert({ id: 'b', title: 'Committed' });
      const again = await home.open({}, ann.ring);
      openClub(again, { offline: true });
      outbox(again).listen(() => {}); // The page shows its rejected edits.

      await expectTitles(home, await read(home, ann.secret), ['Away', 'Committed']);
      expect(await textOf(home, ann.secret, puts)).not.to.include('Pending');
    }),
  );

  it(
    'has all of each transaction or none of it, also where one read depends on another',
    inHome(async home => {
      const ring = await home.open();
      const other = await home.open();
      const open = (on: typeof ring) => ({
        heads: collection<{ id: string; at: number }>(on, 'heads'),
        pages: collection<{ id: number }>(on, 'pages'),
      });
      const turn = (at: number) =>
        other.transaction(async tx => {
          await open(other).heads.in(tx).put({ id: 'head', at });
          await open(other)
            .pages.in(tx)
            .delete(at - 1);
          await open(other).pages.in(tx).put({ id: at });
        });
      await turn(0);
      const { heads, pages } = open(ring);
      const shown = publish(ring, 'book', async tx => {
        const head = (await heads.in(tx).get('head'))!;
        const page = await pages.in(tx).get(head.at);
        return { heads: [head], pages: page ? [page] : [] };
      });
      const puts = recordPuts(home);
      const secret = await shown.link();
      for (let at = 1; at <= 15; at++) {
        await turn(at);
        await home.sim.sleep(100 * at);
      }
      await home.sim.sleep(SETTLE_MS);

      const seen: unknown[] = [];
      for (const bytes of puts) {
        const { tables } = await unseal(home, secret, bytes);
        expect(tables['pages']).to.eql([{ id: tables['heads']![0]!['at'] }]);
        seen.push(tables['heads']![0]!['at']);
      }
      expect(seen).to.have.length.above(4);
      expect(seen.at(-1)).to.equal(15);
    }),
  );

  it(
    'has no deleted row, hidden field or deleted text in any byte',
    inHome(async home => {
      const ring = await home.open();
      const games = gamesOf(ring);
      const notes = collection<{ id: string; update: Uint8Array }>(ring, 'notes');
      const doc = new Y.Doc({ gc: false });
      doc.getText().insert(0, 'Kept, ERASED');
      doc.getText().delete(4, 8);
      await notes.insert({ id: 'n', update: Y.encodeStateAsUpdate(doc) });
      await games.insertAll([
        { id: 'a', title: 'Away', fee: 'HIDDEN' },
        { id: 'b', title: 'DELETED' },
      ]);
      await games.delete('b');

      const shown = publish(ring, 'public', async tx => {
        const fresh = new Y.Doc();
        Y.applyUpdate(fresh, (await notes.in(tx).get('n'))!.update);
        const rows = await games.in(tx).where({}).all();
        return {
          games: rows.map(({ id, title }) => ({ id, title })),
          notes: [{ id: 'n', update: Y.encodeStateAsUpdate(fresh) }],
        };
      });
      const puts = recordPuts(home);
      const text = await textOf(home, await shown.link(), puts);
      expect(text)
        .to.include('Away')
        .and.include('Kept')
        .and.not.match(/ERASED|HIDDEN|DELETED/);
      // The server has none of it in the clear.
      const stored = [...home.sim.vault.log.files.pieces.values()].map(piece =>
        new TextDecoder().decode(piece),
      );
      expect(stored.join()).not.to.include('Away');
    }),
  );
});

describe('a view never goes back', () => {
  it(
    'is not replaced by a slow tab that has read earlier rows',
    inHome(async home => {
      const stall = stallAt('Earlier');
      const ann = await found(home, stall);
      const bob = openClub(await home.open());
      const view = await read(home, ann.secret);
      const titles: string[] = [];
      gamesOf(view)
        .where({})
        .observe(rows => void titles.push(rows[0]!.title));

      await bob.games.update('a', { title: 'Earlier' });
      await stall.stalled;
      await bob.games.update('a', { title: 'Later' });
      await expectTitles(home, view, ['Later']);
      stall.resume();
      await home.sim.sleep(SETTLE_MS);
      expect(titles).to.eql(['Away', 'Later']);
    }),
  );

  it(
    'stays with a reader to whom the server sends an earlier one',
    inHome(async home => {
      const puts = recordPuts(home);
      const { games, secret } = await found(home);
      await games.update('a', { title: 'Later' });
      const view = await read(home, secret);
      await expectTitles(home, view, ['Later']);

      serve(home, puts[0]!);
      await home.sim.sleep(30_000);
      expect(await titlesOf(view)).to.eql(['Later']);
      expect(view.state.isOutdated).to.equal(true);
      // A new device cannot know better.
      expect(await titlesOf(await read(home, secret))).to.eql(['Away']);
    }),
  );

  it(
    'takes no number from a tag that the server has invented',
    inHome(async home => {
      const { games, secret } = await found(home);
      const inflate = (answer: ViewAnswer) => ({ ...answer, tag: answer.tag.replace(/^./, 'e') });
      const puts = recordPuts(home, inflate);
      await games.update('a', { title: 'Later' });
      await home.sim.sleep(SETTLE_MS);
      expect((await unseal(home, secret, puts[0]!)).number).to.be.at.most(home.wallMs);
    }),
  );

  it(
    'goes on after a member whose clock is ahead',
    inHome(async home => {
      const ann = await found(home);
      const view = await read(home, ann.secret);
      home.sim.setClockOffset(ann.ring, 1e9);
      await ann.games.update('a', { title: 'Ahead' });
      await expectTitles(home, view, ['Ahead']);
      home.sim.close(ann.ring);

      const puts = recordPuts(home);
      await openClub(await home.open()).games.update('a', { title: 'Right' });
      await expectTitles(home, view, ['Right']);
      const { number } = await unseal(home, ann.secret, puts.at(-1)!);
      expect(number, 'the numbers go on rising').to.be.above(home.wallMs + 1e9 / 2);
    }),
  );
});

describe('a withdrawal', () => {
  it(
    'holds against a server that hides it from a tab in the middle of a round',
    inHome(async home => {
      const stall = stallAt('Before');
      let isArmed = false;
      const ann = openClub(await home.open());
      await ann.shown.close();
      // It reads `b` only after the stall, so that row is newer than the start of its round.
      const shown = publish(
        ann.ring,
        'public',
        async tx => {
          const a = (await ann.games.in(tx).get('a'))!;
          await stall.afterRead([a]);
          const b = isArmed ? await ann.games.in(tx).get('b') : undefined;
          return { games: b ? [a, b] : [a] };
        },
        errorsOf(),
      );
      await ann.games.insert({ id: 'a', title: 'Away' });
      const secret = await shown.link();
      const bob = openClub(await home.open(), errorsOf());
      const puts = recordPuts(home, answer =>
        answer.status === 'withdrawn' ? { status: 'missing', tag: '' } : answer,
      );

      await bob.games.update('a', { title: 'Before' });
      await stall.stalled;
      expect(await codeOf(bob.shown.withdraw())).to.equal('unreachable');
      await bob.games.insert({ id: 'b', title: 'After' });
      await home.sim.sleep(1_000); // Until Ann's tab has heard of the row, its run reads the former moment.
      isArmed = true;
      stall.resume();
      await home.sim.sleep(SETTLE_MS);
      expect(await textOf(home, secret, puts)).not.to.include('After');
    }),
  );

  it(
    'is not undone by a restored snapshot',
    inHome(async home => {
      const { ring, shown, secret } = await found(home);
      const snapshot = await bytesOf(backUp(ring));
      await shown.withdraw();
      await home.night(ring);

      const restored = openClub(await home.open({}, await home.restore(snapshot)));
      await home.sim.sleep(SETTLE_MS);
      expect(await codeOf(read(home, secret))).to.equal('withdrawn');
      expect(await restored.shown.link()).not.to.equal(secret);
    }),
  );

  it(
    'is repeated after the server has got an old folder',
    inHome(async home => {
      const { ring, shown, secret } = await found(home);
      await home.sim.sleep(SETTLE_MS);
      const views = new Map(home.sim.vault.log.files.pieces);
      await shown.withdraw();
      await home.night(ring);
      home.sim.vault.log.files.pieces = views;
      expect(await titlesOf(await read(home, secret))).to.eql(['Away']);

      openClub(await home.open());
      await home.sim.sleep(SETTLE_MS);
      expect(await codeOf(read(home, secret))).to.equal('withdrawn');
    }),
  );
});

describe('changeSecret', () => {
  it(
    'ends all links at once, and deletes their views',
    inHome(async home => {
      const { ring, games, shown, secret } = await found(home);
      const view = await read(home, secret);
      await home.sim.sleep(1_000);
      await ring.changeSecret({ onSecret: () => {} });
      await home.sim.sleep(100);
      expect(view.state.error?.code).to.equal('secret-changed');
      expect(await codeOf(read(home, secret))).to.equal('secret-changed');
      expect(home.sim.vault.log.files.pieces.size).to.equal(0);

      await games.update('a', { title: 'Later' });
      const next = await shown.link();
      expect(next).not.to.equal(secret);
      expect(await titlesOf(await read(home, next))).to.eql(['Later']);
    }),
  );

  it(
    'holds against a server that goes on serving the link',
    inHome(async home => {
      const { ring, games } = await found(home);
      await ring.changeSecret({ onSecret: () => {} });
      const puts = recordPuts(home, () => ({ status: 'missing', tag: '' }));
      await games.update('a', { title: 'Later' });
      await home.sim.sleep(SETTLE_MS);
      expect(puts).to.eql([]);
    }),
  );
});

describe('a page with a lower version', () => {
  it(
    'stops publishing, also in the middle of a round, and cannot make a link',
    inHome(async home => {
      const stall = stallAt('Stalled');
      const old = await found(home, { ...stall, showsFees: true, onError: () => {} });
      const puts = recordPuts(home);
      await old.games.update('a', { title: 'Stalled', fee: 'HIDDEN' });
      await stall.stalled;
      const later = openClub(await home.open(), { version: 1 });
      await home.sim.sleep(SETTLE_MS);
      home.sim.close(later.ring);
      stall.resume();
      await old.games.update('a', { title: 'Again' });
      await home.sim.sleep(SETTLE_MS);

      expect(await textOf(home, old.secret, puts))
        .to.include('Stalled')
        .and.not.match(/HIDDEN|Again/);
      await old.shown.withdraw();
      expect(await codeOf(old.shown.link())).to.equal('outdated');
    }),
  );
});
