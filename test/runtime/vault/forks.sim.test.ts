// The operator puts an older folder back, or loses it, and people work on both sides. The tabs are simulated.
import { expect } from 'chai';
import * as Y from 'yjs';
import { openDocuments, TabringProvider } from '../../../src/apps/yjs/index.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection, outbox } from '../../../src/services/collections/index.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { bytesOf } from '../../snapshots/world.ts';
import { long } from '../../support/scale.ts';
import { inContinuingHome, codeOf, inHome, type Home } from './home.ts';
import { compacting, outcome, Person, rowsOf, type Work } from './people.ts';

/** Ann and Bob have both seen four rows and two keys. */
async function begun(home: Home): Promise<[Person, Person]> {
  const [ann, bob] = [new Person(home), new Person(home)];
  await ann.visit(async ring => {
    await rowsOf(ring).insertAll(['both', 'of Ann', 'of Bob', 'same'].map(id => ({ id })));
    await Promise.all([ring.put('both', 'first'), ring.put('one', 'first')]);
  });
  await bob.visit();
  return [ann, bob];
}

const workOf =
  (name: string): Work =>
  async ring => {
    await rowsOf(ring).update('both', { [name]: true });
    await rowsOf(ring).delete(`of ${name}`);
    await rowsOf(ring).insert({ id: 'seat', name });
    await ring.put('both', name);
    if (name === 'Ann') await ring.put('one', name);
  };

/** The result of both people's work, if Bob's is in the log when Ann returns. */
const MERGED = {
  rows: [{ id: 'both', Ann: true, Bob: true }, { id: 'same' }, { id: 'seat', name: 'Bob' }],
  values: ['Bob', 'Ann'],
  listed: { both: 'Ann', seat: { id: 'seat', name: 'Ann' } },
};

const countOnce: Work = async ring => {
  await rowsOf(ring).insertAll([{ id: 'today', sold: 1 }, { id: 'no number' }]);
  await Promise.all([ring.put('likes', 1), ring.put('text', 'equal')]);
};

describe('a fork of a vault', () => {
  it(
    'is merged against the last common record, without a question',
    inHome(async home => {
      const [ann, bob] = await begun(home);
      const lastNight = home.sim.vault.log.copy();
      await ann.visit(workOf('Ann'));
      home.putBack(lastNight);
      await bob.visit(workOf('Bob'));
      for (const one of [ann, bob, ann]) await one.visit();
      expect(await outcome(home, 'both', 'one')).to.eql(MERGED);
      expect([ann.mendCount, bob.mendCount, home.sim.vault.log.replacedCount]).to.eql([0, 0, 1]);
      expect(home.problems).to.eql([]);
    }),
  );

  it(
    'lists a new number that both sides have counted alike, and no other equal insertion',
    inHome(async home => {
      const [ann, bob] = await begun(home);
      const lastNight = home.sim.vault.log.copy();
      await ann.visit(countOnce);
      home.putBack(lastNight);
      await bob.visit(countOnce);
      await ann.visit();
      expect((await outcome(home)).listed).to.eql({ likes: 1, today: { id: 'today', sold: 1 } });
    }),
  );

  it(
    'lists no equal insertion of a network that was founded while the volume was missing',
    inHome(async home => {
      const [ann, bob] = [new Person(home), new Person(home)];
      await ann.visit(countOnce);
      const volume = home.sim.vault.log.copy();
      home.putBack();
      await bob.visit(ring => countOnce(ring).then(() => ring.put('one', 'Bob')));
      home.putBack(volume);
      await bob.visit();
      expect(await outcome(home, 'likes', 'one')).to.deep.include({
        values: [1, 'Bob'],
        listed: {},
      });
    }),
  );

  long(it)(
    'is merged while the other side is online',
    inHome(async home => {
      const [ann, bob] = await begun(home);
      const lastNight = home.sim.vault.log.copy();
      await ann.visit(workOf('Ann'));
      home.putBack(lastNight);
      const bobs = await bob.come();
      await workOf('Bob')(bobs);
      await ann.visit();
      expect(await bobs.get('one')).to.equal('Ann');
      await home.night(bobs);
      expect(await outcome(home, 'both', 'one')).to.eql(MERGED);
    }),
  );

  it(
    'takes the side that has changed a key, although both have compacted their common state away',
    inHome(async home => {
      const [ann, bob] = await begun(home);
      const lastNight = home.sim.vault.log.copy();
      await ann.visit(ring => workOf('Ann')(ring).then(() => compacting(home)(ring)));
      home.putBack(lastNight);
      await bob.visit(ring => workOf('Bob')(ring).then(() => compacting(home)(ring)));
      await ann.visit();
      expect(await outcome(home, 'both', 'one')).to.eql({
        rows: [{ id: 'both', Bob: true }, ...MERGED.rows.slice(1)],
        values: ['Bob', 'Ann'],
        listed: MERGED.listed,
      });
    }),
  );

  it(
    "does not repeat an outbox's action if both sides have changed that outbox's receipt",
    inHome(async home => {
      const { sim } = home;
      const [ann, bob] = await begun(home);
      const [lastNight, cy] = [sim.vault.log.copy(), new Person(home)];
      const notesOf = (ring: Tabring, offline: boolean) =>
        collection<{ id: string }>(ring, 'notes', { offline });
      let dis = await home.open();
      await notesOf(dis, true).insert({ id: 'first' });
      await outbox(dis).flush();
      await home.night(dis);
      await cy.visit();
      await ann.visit(async ring => {
        dis = await home.open({}, dis);
        const notes = notesOf(dis, true);
        await sim.sleep(5_000);
        // Di's page ends between the commit and its note in the outbox.
        const committed = new Promise(resolve => dis.on('transaction', resolve));
        await notes.insert({ id: 'second' });
        await committed;
        expect(outbox(dis).state.pending).to.have.length(1);
        sim.crash(dis);
        expect(await notesOf(ring, false).get('second')).to.eql({ id: 'second' });
        await compacting(home)(ring);
      });
      home.putBack(lastNight);
      await bob.visit(workOf('Bob'));
      for (const one of [cy, ann]) await one.visit();
      dis = await home.open({}, dis);
      const notes = notesOf(dis, true);
      await sim.sleep(20_000);
      expect(outbox(dis).state).to.deep.include({ status: 'online', pending: [], rejected: [] });
      expect(await notes.localRows()).to.have.length(2);
    }),
  );

  it(
    'is merged once, although a second browser has a beginning of the same side',
    inHome(async home => {
      const [ann, bob] = await begun(home);
      const [lastNight, cy] = [home.sim.vault.log.copy(), new Person(home)];
      await cy.visit(ring => rowsOf(ring).insert({ id: 'short-lived' }));
      await ann.visit(ring =>
        rowsOf(ring)
          .delete('short-lived')
          .then(() => workOf('Ann')(ring)),
      );
      home.putBack(lastNight);
      await bob.visit(workOf('Bob'));
      for (const one of [ann, cy]) await one.visit();
      expect(await outcome(home, 'both', 'one')).to.eql(MERGED);
    }),
  );

  it(
    'is found by a tab that does not run the vault, although the log has a later generation',
    inHome(async home => {
      const [ann, bob, cy] = [await home.open(), await home.open(), await home.open()];
      await ann.put('first', 1);
      await home.sim.sleep(15_000);
      await home.night(ann, bob, cy);
      const lastNight = home.sim.vault.log.copy();
      const write = async (tab: Tabring | undefined, key: string): Promise<void> => {
        const ring = await home.open({}, tab);
        await ring.put(key, 1);
        await home.sim.sleep(5_000);
        await home.night(ring);
      };
      await write(ann, 'of Ann');
      home.putBack(lastNight);
      await write(bob, 'of Bob');
      home.putBack(lastNight);
      await write(cy, 'of Cy');
      const runner = await home.open({}, bob);
      await home.sim.sleep(15_000);
      expect(home.sim.vault.log.replacedCount, 'the later generation').to.equal(1);
      await home.open({}, ann);
      await home.sim.sleep(30_000);
      const keys = ['of Ann', 'of Bob', 'of Cy'];
      expect(await Promise.all(keys.map(key => runner.get(key)))).to.eql([1, 1, 1]);
    }),
  );

  it(
    'is merged if the log was lost twice, and each side has mended it once',
    inHome(async home => {
      const [ann, bob] = await begun(home);
      home.putBack();
      await ann.visit(workOf('Ann'));
      home.putBack();
      await bob.visit(workOf('Bob'));
      await ann.visit();
      expect(await outcome(home, 'both', 'one')).to.eql(MERGED);
    }),
  );

  long(it)(
    'is merged if a missing volume is back after a browser has mended the log',
    inHome(async home => {
      const [ann, bob] = await begun(home);
      await bob.visit(workOf('Bob'));
      const volume = home.sim.vault.log.copy();
      home.putBack();
      await ann.visit(workOf('Ann'));
      home.putBack(volume);
      await ann.visit();
      expect(await outcome(home, 'both', 'one')).to.eql(MERGED);
    }),
  );

  it(
    'is none if people have only read the older log: a person decides, and nothing is listed',
    inHome(async home => {
      const [ann, bob] = await begun(home);
      const lastNight = home.sim.vault.log.copy();
      await ann.visit(workOf('Ann'));
      home.putBack(lastNight);
      await bob.visit(ring => rowsOf(ring).where({}).all());
      for (const one of [ann, bob]) await one.visit();
      const { values, listed } = await outcome(home, 'both', 'one');
      expect([values, listed, ann.mendCount, bob.mendCount]).to.eql([['Ann', 'Ann'], {}, 1, 0]);
    }),
  );
});

describe('a new generation of a vault', () => {
  /** A snapshot with the value 'restored', and a log with 'former'. The uplink takes some seconds for it. */
  async function beforeRestore(home: Home) {
    const ann = await home.open();
    for (let i = 0; i < 8; i++) await ann.put(`ballast ${i}`, new Uint8Array(50_000));
    await ann.put('k', 'restored');
    const snapshot = await bytesOf(backUp(ann));
    await ann.put('k', 'former');
    await home.sim.sleep(3_000);
    home.sim.vault.kbps.up = 500;
    return { ann, tab: await home.restore(snapshot) };
  }

  it(
    "ends an editor's document that a restore from before a changed link has taken back",
    inHome(
      async home => {
        const type = async (ring: Tabring, text: string) => {
          const provider = new TabringProvider(openDocuments(ring, 'notes'), 'note', new Y.Doc());
          provider.awareness.destroy(); // Its timer runs in real time.
          await provider.whenLoaded();
          const reasons: string[] = [];
          provider.on('ended', reason => reasons.push(reason));
          provider.doc.getText().insert(0, text);
          await home.sim.sleep(10_000);
          return reasons;
        };
        const ann = await home.open();
        await type(ann, 'kept');
        const snapshot = await bytesOf(backUp(ann));
        home.secret = await ann.changeSecret({ onSecret() {} });
        await type(ann, 'taken back');
        await home.night(ann);
        await home.night(await home.open({}, await home.restore(snapshot)));
        expect(await type(await home.open({}, ann), '')).to.eql(['restored']);
      },
      { hasEarlyJoins: true },
    ),
  );

  long(it)(
    'has a restore when its join resolves, even after the default timeout',
    inHome(async home => {
      const { ann, tab } = await beforeRestore(home);
      await home.night(ann);
      home.sim.vault.kbps.up = 80;
      home.sim.crash(await home.open({}, tab));
      expect(await home.readAlone('k')).to.eql(['restored']);
      expect(await (await home.open({}, ann)).get('k')).to.equal('restored');
    }),
  );

  it(
    'changes nothing if the restorer leaves early, and shows its progress to the others',
    inHome(async home => {
      const { ann, tab } = await beforeRestore(home);
      void home.open({}, tab);
      await home.sim.sleep(5_000);
      expect(ann.snapshot().vault?.progress).to.be.within(0.1, 0.9);
      home.sim.crash(tab);
      expect(await ann.get('k', { timeoutMs: 20_000 })).to.equal('former');
      expect(home.sim.vault.log.replacedCount).to.equal(0);
    }),
  );

  it(
    'is refused at once by a browser with a later restore, which can then repair the vault',
    inContinuingHome(async home => {
      const { sim } = home;
      const first = await home.open();
      await first.put('k', 'restored');
      const snapshot = await bytesOf(backUp(first));
      await first.put('k', 'former');
      await sim.sleep(3_000);
      await home.night(first);
      const folder = sim.vault.log.copy();

      const restorer = await home.open({}, await home.restore(snapshot));
      await sim.sleep(3_000);
      await home.night(restorer);
      home.putBack(folder);

      const ann = await home.open({}, first);
      const bob = await home.open({}, restorer);
      await sim.sleep(12_000);
      const mending = ann.continueWithout({ forGood: true, timeoutMs: 10_000 });
      expect(await codeOf(mending)).to.equal('vault-unusable');

      await bob.continueWithout({ forGood: true });
      expect(await ann.get('k', { timeoutMs: 20_000 })).to.equal('restored');
    }),
  );

  it(
    'is made again if the tab closes while it mends the log',
    inHome(async home => {
      const { ann } = await beforeRestore(home);
      home.putBack();
      await home.sim.sleep(8_000);
      void codeOf(ann.continueWithout({ forGood: true }));
      await home.sim.sleep(500);
      await home.night(ann);
      expect(home.sim.vault.log.exists).to.equal(false);
      const again = await home.open({}, ann);
      await again.continueWithout({ forGood: true });
      home.sim.crash(again);
      expect(await home.readAlone('k')).to.eql(['former']);
    }),
  );
});

describe('a page with a copy', () => {
  it(
    'opens while the server is down, shows its data, and continues',
    inContinuingHome(async home => {
      const ann = await home.open();
      await ann.put('k', 1);
      await home.sim.sleep(3_000);
      await home.night(ann);
      home.sim.stopSignaling();
      expect(await codeOf(home.open())).to.equal('signaling-unreachable');
      const again = await home.open({}, ann);
      expect(await again.get('k', { consistency: 'local' })).to.equal(1);
      await again.continueWithout();
      await again.put('k', 2);
      home.sim.startSignaling();
      await home.sim.sleep(30_000);
      await home.night(again);
      expect(await home.readAlone('k')).to.eql([2]);
    }),
  );
});
