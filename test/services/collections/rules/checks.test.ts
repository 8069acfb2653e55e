import { expect } from 'chai';
import * as v from 'valibot';
import type { Transaction } from '../../../../src/index.ts';
import { allow } from '../../../../src/services/access/gateway/index.ts';
import { history } from '../../../../src/services/collections/history/index.ts';
import {
  actions,
  collection,
  importFile,
  outbox,
  UndoManager,
  type Check,
  type Collection,
  type CollectionError,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { withRings, type Rings } from '../../../support/world.ts';
import { codeOf } from '../tasks.ts';
import { MODES, Site } from '../versions/site.ts';
import { FULL, rotaOf, TOO_FEW, type Rota } from './rota.ts';

const [PEER, OFFLINE_PEER, CLIENT] = MODES;

function errorOf(call: Promise<unknown>): Promise<CollectionError> {
  return call.then(
    () => expect.fail('the call has succeeded'),
    (error: CollectionError) => error,
  );
}

/** The bar and the gate have one place each, and Ann has the one at the bar. */
async function fill({ shifts, signups }: Rota): Promise<void> {
  await shifts.insertAll(['bar', 'gate'].map(id => ({ id, places: 1 })));
  await signups.insert({ id: 'ann', shift: 'bar' });
}

async function placesOf({ signups }: Rota): Promise<string[]> {
  return (await signups.where({}).all()).map(({ id, shift }) => `${id} ${shift}`);
}

function atVersion(version: number) {
  return version > 0 ? { version, upgrade: <Row>(row: Row) => row } : {};
}

function withPeers(count: number, test: (rings: Rings) => Promise<void>): Promise<void> {
  return withRings({ count, settleMs: 0 }, test);
}

describe('checks', () => {
  it('refuse a write on every path of a peer, and leave nothing of it', () =>
    withPeers(1, async ([ring]) => {
      const rota = rotaOf(ring);
      const { shifts, signups, calls } = rota;
      await fill(rota);
      await signups.insert({ id: 'cem', shift: 'gate' });
      const bob = { id: 'bob', shift: 'bar' };

      const paths = [
        () => signups.insert(bob),
        () => signups.put(bob),
        () => signups.update('cem', { shift: 'bar' }),
        () => signups.insertAll([bob, { id: 'dan', shift: 'bar' }]),
        () => ring.transaction(tx => signups.in(tx).insert(bob)),
        () => ring.transaction(tx => signups.in(tx, { deferred: true }).insert(bob)),
        () => calls.signUp(bob).committed,
        () => collection(ring, 'signups').insert(bob),
      ];
      for (const path of paths) {
        expect(await errorOf(path()), String(path)).to.include({
          code: 'check-failed',
          message: FULL,
        });
      }
      expect((await errorOf(signups.insert(bob))).check).to.deep.equal({
        name: 'places',
        collection: 'signups',
        id: 'bob',
      });
      expect((await errorOf(shifts.update('bar', { places: 0 }))).message).to.equal(TOO_FEW);
      expect(await placesOf(rota)).to.deep.equal(['ann bar', 'cem gate']);
    }));

  it('see many new rows of a collection without constraints, bulk deletions and cascades', () =>
    withPeers(1, async ([ring]) => {
      const keep: Check<Record<string, unknown>> = (_, { before, after }) => {
        if (after?.['id'] === 'bad' || (before?.['isKept'] && !after)) throw new Error('no');
      };
      const lists = collection(ring, 'lists', { checks: { keep } });
      const references = { list: { to: lists, onDelete: 'cascade' } } as const;
      const cards = collection(ring, 'cards', { references, checks: { keep } });

      expect(await codeOf(lists.insertAll([{ id: 'a' }, { id: 'bad' }]))).to.equal('check-failed');
      await lists.insert({ id: 'a' });
      await cards.insert({ id: 'pack', list: 'a', isKept: true });
      for (const path of [() => cards.clear(), () => lists.delete('a'), () => lists.clear()]) {
        expect((await errorOf(path())).check, String(path)).to.include({ id: 'pack' });
      }
      expect(await lists.where({}).count()).to.equal(1);
    }));

  it('refuse a write by returning false', () =>
    withPeers(1, async ([ring]) => {
      const notes = collection(ring, 'notes', {
        checks: {
          now: (_, { after }) => after?.['id'] !== 'now',
          later: async (_, { after }) => after?.['id'] !== 'later',
        },
      });

      for (const id of ['now', 'later']) {
        expect(await errorOf(notes.insert({ id }))).to.include({
          code: 'check-failed',
          message: `the check ${id} of notes has refused the change`,
        });
      }
      await notes.insert({ id: 'other' });
      expect(await notes.where({}).count()).to.equal(1);
    }));

  it('refuse a whole file, and name the line', () =>
    withPeers(1, async ([ring]) => {
      const rota = rotaOf(ring);
      await fill(rota);
      await rota.shifts.update('gate', { places: 100 });
      const lines = Array.from({ length: 40 }, (_, at) => `p${at},gate`);

      const file = ['id,shift', ...lines, 'bob,bar'].join('\n');
      const error = await errorOf(importFile(rota.signups, file));
      expect(error).to.include({ code: 'check-failed', line: 42 });
      expect(error.check).to.include({ name: 'places' });

      await rota.shifts.update('gate', { places: 39 });
      const oneTooMany = await errorOf(importFile(rota.signups, ['id,shift', ...lines].join('\n')));
      expect(oneTooMany).to.include({ code: 'check-failed', line: 41 });
      expect(await placesOf(rota)).to.deep.equal(['ann bar']);
    }));

  it('refuse an undo, a redo and a revert', () =>
    withPeers(1, async ([ring]) => {
      const rota = rotaOf(ring);
      const { signups } = rota;
      const log = history(ring, { of: [signups] });
      const undo = new UndoManager(ring);
      await fill(rota);

      await undo.transaction(tx => signups.in(tx).delete('ann'));
      await signups.insert({ id: 'bob', shift: 'bar' });
      expect((await errorOf(undo.undo())).message).to.equal(FULL);
      expect(undo.state.canUndo).to.equal(true);

      const [, left] = (await log.page()).entries;
      expect(await errorOf(log.revert(left!.id))).to.include({
        code: 'check-failed',
        message: FULL,
      });

      await undo.transaction(tx => signups.in(tx).insert({ id: 'cem', shift: 'gate' }));
      await undo.undo();
      await signups.insert({ id: 'dan', shift: 'gate' });
      expect((await errorOf(undo.redo())).message).to.equal(FULL);
      expect(await placesOf(rota)).to.deep.equal(['bob bar', 'dan gate']);
    }));

  it('leave a refused undo or redo for the next call', () =>
    withPeers(1, async ([ring]) => {
      const rota = rotaOf(ring);
      const { signups } = rota;
      const undo = new UndoManager(ring);
      await fill(rota);
      await undo.transaction(tx => signups.in(tx).insert({ id: 'cem', shift: 'gate' }));
      await undo.transaction(tx => signups.in(tx).delete('ann'));

      await signups.insert({ id: 'bob', shift: 'bar' });
      expect(await codeOf(undo.undo())).to.equal('check-failed');
      await signups.delete('bob');
      await undo.undo();
      expect(await placesOf(rota)).to.deep.equal(['ann bar', 'cem gate']);

      await undo.undo();
      await signups.insert({ id: 'bob', shift: 'gate' });
      expect(await codeOf(undo.redo())).to.equal('check-failed');
      await signups.delete('bob');
      await undo.redo();
      expect(await placesOf(rota)).to.deep.equal(['ann bar', 'cem gate']);
    }));

  it('leave the step of an action whose undo is rejected at its commit', () =>
    Site.run(OFFLINE_PEER, async site => {
      const page = await site.load();
      const [rota, office] = [rotaOf(page, { offline: true }), rotaOf(site.office)];
      const { leave } = actions(page, 'own', {
        leave: (tx, id: string) => rota.signups.in(tx).delete(id),
      });
      const undo = new UndoManager(page);
      outbox(page).listen(() => {}); // The page shows its rejected edits.
      await fill(office);
      await Promise.all([rota.signups.localRows(), rota.shifts.localRows()]);
      await outbox(page).flush();
      await undo.action(leave('ann'));
      await outbox(page).flush();

      // The page has not heard of Bob when it saves the undo.
      await site.disconnect();
      await office.signups.insert({ id: 'bob', shift: 'bar' });
      await undo.undo();
      site.sim.heal();
      await outbox(page).flush();
      expect(outbox(page).state.rejected.map(({ error }) => error.code)).to.eql(['check-failed']);
      expect(undo.state).to.deep.equal({ canUndo: true, canRedo: false });

      await office.signups.delete('bob');
      await outbox(page).flush();
      await undo.undo();
      await outbox(page).flush();
      expect(await placesOf(office)).to.deep.equal(['ann bar']);
    }));

  it('run once for each changed row, at the end', () =>
    withPeers(1, async ([ring]) => {
      const rota = rotaOf(ring);
      await fill(rota);
      await rota.signups.insert({ id: 'bob', shift: 'gate' });
      await rota.calls.swap(['ann', 'bob']).committed;
      expect(await placesOf(rota)).to.deep.equal(['ann gate', 'bob bar']);

      const seen: unknown[] = [];
      const notes = collection(ring, 'notes', { checks: { see: (_, one) => void seen.push(one) } });
      await notes.insertAll(['a', 'b'].map(id => ({ id, n: 0 })));
      seen.length = 0;
      await ring.transaction(async tx => {
        for (const n of [1, 2]) await notes.in(tx).update('a', { n });
        for (const n of [1, 0]) await notes.in(tx).update('b', { n });
        await notes.in(tx).delete('missing');
      });
      expect(seen).to.deep.equal([{ before: { id: 'a', n: 0 }, after: { id: 'a', n: 2 } }]);
    }));

  it('give the last place to one of several tabs', () =>
    withPeers(3, async rings => {
      const rotas = rings.map(ring => rotaOf(ring));
      await fill(rotas[0]!);
      const calls = rotas.map(({ signups }, at) => signups.insert({ id: `p${at}`, shift: 'gate' }));
      const results = await Promise.allSettled(calls);
      expect(results.filter(({ status }) => status === 'fulfilled')).to.have.length(1);
      expect(await placesOf(rotas[0]!)).to.have.length(2);
    }));

  it('read keys, and cannot write, even if they catch the error', () =>
    withPeers(1, async ([ring]) => {
      const other = collection(ring, 'other');
      let body: Check<unknown> = async tx => {
        if (await tx.get('closed')) throw new Error('closed');
      };
      const notes = collection(ring, 'notes', { checks: { run: (tx, one) => body(tx, one) } });
      await notes.insert({ id: 'a' });
      await ring.put('closed', true);
      expect(await codeOf(notes.insert({ id: 'b' }))).to.equal('check-failed');

      const mistakes: Check<unknown>[] = [
        async tx => {
          const rows = other.in(tx as unknown as Transaction);
          await rows.insert({ id: 'x' }).catch(() => {});
        },
        tx => (tx as unknown as Transaction).put('key', 1),
        async () => void (await other.insert({ id: 'x' })),
        tx => void other.in(tx).get('x'),
      ];
      for (body of mistakes) {
        expect(await codeOf(notes.insert({ id: 'b' })), String(body)).to.equal('invalid-argument');
      }
      expect([await notes.where({}).count(), await other.where({}).count()]).to.deep.equal([1, 0]);
      expect(() => collection(ring, 'notes', { checks: { run: 1 as never } })).to.throw(
        'checks.run',
      );
    }));

  it('list the existing rows that fail, and let them be upgraded and deleted', () =>
    withPeers(2, async ([old, ring]) => {
      const before = rotaOf(old, { isOld: true });
      await fill(before);
      await before.signups.insert({ id: 'bob', shift: 'bar' });

      const { signups } = rotaOf(ring);
      const indexes = { byShift: ['shift'] } as const;
      await collection(ring, 'signups', { indexes, version: 1, upgrade: row => row }).ready();
      expect(await signups.violations()).to.deep.equal(
        ['ann', 'bob'].map(id => ({
          constraint: 'places',
          code: 'check-failed',
          row: { id, shift: 'bar' },
          message: FULL,
        })),
      );
      await signups.delete('bob');
      expect(await signups.violations()).to.deep.equal([]);
    }));

  it('let a row of an overfull shift be edited, if the edit takes no place', () =>
    withPeers(2, async ([old, ring]) => {
      const before = rotaOf(old, { isOld: true });
      await fill(before);
      await before.signups.insertAll(['bob', 'cem'].map(id => ({ id, shift: 'bar' })));

      const { shifts, signups } = rotaOf(ring);
      await signups.update('bob', { phone: '555 0100' });
      await shifts.update('bar', { places: 2 });
      expect((await errorOf(signups.insert({ id: 'dan', shift: 'bar' }))).message).to.equal(FULL);
    }));

  it("read all rows at a gateway, and name only a client's own row", () =>
    Site.run(CLIENT, async site => {
      const served = rotaOf(site.office);
      await fill(served);
      await site.serve([
        allow(served.signups, { read: () => false, insert: 'writer' }),
        allow(served.shifts, { read: 'reader', update: 'writer' }),
        allow(served.calls.signUp, { call: 'writer', accepts: v.any() }),
      ]);
      const { shifts, signups, calls } = rotaOf(await site.load(), { isOld: true });

      const bob = { id: 'bob', shift: 'bar' };
      for (const path of [() => signups.insert(bob), () => calls.signUp(bob).committed]) {
        const error = await errorOf(path());
        expect(error).to.include({ code: 'check-failed', message: FULL });
        expect(error.check).to.deep.equal({ name: 'places', collection: 'signups' });
      }
      expect((await errorOf(shifts.update('bar', { places: 0 }))).check).to.include({ id: 'bar' });
      expect(site.errors).to.deep.equal([]);
    }));
});

describe('a page that lacks a check', () => {
  it('reads as before, and cannot write, not even by a cascade', () =>
    withPeers(3, async ([old, ring, other]) => {
      const before = rotaOf(old, { isOld: true });
      await fill(before);
      const checks = { places: () => {} };
      await collection(ring, 'signups', { checks }).ready();

      const paths = [
        () => collection(other, 'shifts').delete('bar'),
        () => before.signups.insert({ id: 'bob', shift: 'bar' }),
        () => before.signups.clear(),
        () => collection(other, 'signups').insertAll([{ id: 'x' }, { id: 'y' }]),
      ];
      for (const path of paths) {
        const error = await errorOf(path());
        expect(error.code, String(path)).to.equal('outdated');
        expect(error.message).to.include('the check places of signups');
      }
      expect(await placesOf(before)).to.deep.equal(['ann bar']);
    }));

  it('is refused from the first checked write on, also if it has not heard of the schema', () =>
    withPeers(2, async ([old, ring]) => {
      const deaf: PartitionStore = {
        environment: old.environment,
        transaction: (work, options) => old.transaction(work, options),
        partition: name => ({
          get: (key, options) => old.partition(name).get(key, options),
          range: range => old.partition(name).range(range),
          observe: () => () => {},
        }),
      };
      const notes = collection(deaf, 'notes');
      await notes.insert({ id: 'a' });

      await collection(ring, 'notes', { checks: { any: () => {} } }).insert({ id: 'b' });
      expect(await codeOf(notes.insert({ id: 'c' }))).to.equal('outdated');
      await notes.close();
    }));

  it('keeps its saved edits for the newer page', () =>
    Site.run(OFFLINE_PEER, async site => {
      const page = await site.load();
      const old = rotaOf(page, { isOld: true, offline: true });
      const office = rotaOf(site.office);
      await fill(office);
      await old.signups.localRows();

      await old.signups.insert({ id: 'bob', shift: 'gate' });
      await old.signups.insert({ id: 'cem', shift: 'gate' });
      await site.until(() => outbox(page).state.isBlocked);
      expect(outbox(page).state.error).to.include({ code: 'outdated' });
      expect(outbox(page).state.pending).to.have.length(2);

      const reloaded = await site.load();
      rotaOf(reloaded, { offline: true });
      await site.until(() => outbox(reloaded).state.rejected.length > 0, 60_000);
      expect(outbox(reloaded).state.rejected[0]!.error.message).to.equal(FULL);
      expect(await placesOf(office)).to.deep.equal(['ann bar', 'bob gate']);
    }));

  for (const version of [1, 2]) {
    it(`cannot remove a check that has returned in version ${version}, after its rollback to 1`, () =>
      withPeers(5, async ([first, rollback, fixed, cached, other]) => {
        const checks = { places: () => {} };
        const removal = { checks: { places: null }, ...atVersion(1) };
        await collection(first, 'notes', { checks }).insert({ id: 'a' });
        const stillOpen = collection(rollback, 'notes', removal);
        await stillOpen.insert({ id: 'b' });
        await collection(fixed, 'notes', { checks, ...atVersion(version) }).insert({ id: 'c' });

        expect(await codeOf(stillOpen.insert({ id: 'd' }))).to.equal('outdated');
        const loadedAgain = collection(cached, 'notes', removal);
        expect(await codeOf(loadedAgain.insert({ id: 'd' }))).to.equal('outdated');
        expect(await codeOf(collection(other!, 'notes').insert({ id: 'd' }))).to.equal('outdated');
      }));
  }

  it('can write when a later page has removed the check', () =>
    Site.run(PEER, async site => {
      const open = async (checks: Record<string, Check<unknown> | null>, version = 0) => {
        const notes: Collection<{ id: number }> = collection(await site.load(), 'notes', {
          checks,
          ...atVersion(version),
        });
        await notes.ready();
        return notes;
      };
      await open({ first: () => {} });
      expect(await codeOf((await open({})).insert({ id: 1 }))).to.equal('outdated');
      const sameVersion = await open({ first: null });
      expect((await errorOf(sameVersion.insert({ id: 1 }))).message).to.include('version above 0');
      await (await open({ first: null }, 1)).insert({ id: 2 });
      await (await open({}, 1)).insert({ id: 3 });

      // An open page that still has the check stores it again, once.
      await collection(site.office, 'notes', { checks: { first: () => {} } }).ready();
      const notes = await open({ first: null }, 1);
      await site.sim.sleep(10_000);
      const read = () => site.office.partition('collection/notes').get('schema');
      const schema = await read();
      await notes.insert({ id: 4 });
      await site.sim.sleep(10_000);
      expect(await read()).to.deep.equal(schema);
    }));
});
