import { expect } from 'chai';
import * as v from 'valibot';
import {
  actions,
  collection,
  outbox,
  RowsSource,
  sql,
  UndoManager,
} from '../../../../src/services/collections/index.ts';
import type { Tabring } from '../../../../src/index.ts';
import { codeOf, messageOf, task, TASK_OPTIONS } from '../tasks.ts';
import { isLong } from '../../../support/scale.ts';
import { drawings, Household } from './household.ts';
import { SimulatedBrowser } from './simulated-browser.ts';
import { openApp } from './storm/app.ts';

const tasksOf = (ring: Tabring) => collection(ring, 'tasks', { ...TASK_OPTIONS, offline: true });
const idsOf = (rows: readonly { id: unknown }[]): string => rows.map(({ id }) => id).join();

async function goOffline(household: Household, ...rings: Tabring[]): Promise<void> {
  await Promise.all(rings.map(ring => outbox(ring).flush()));
  await household.until(() => rings.every(ring => outbox(ring).state.status === 'online'));
  await household.sim.sleep(2_000);
  household.cut(...rings);
  await household.until(() => rings.every(ring => outbox(ring).state.status === 'offline'));
}

describe('the outbox', () => {
  it('shows and commits nothing of an action that does not await a write', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const rows = collection(ring, 'rows', { row: v.object({ id: v.string() }), offline: true });
      const seen = drawings(rows.where({}));
      const { half } = actions(ring, 'careless', {
        async half(tx) {
          await rows.in(tx).insert({ id: 'half' });
          void rows.in(tx).update('missing', {});
        },
      });
      await goOffline(household, ring);
      const call = half();
      household.sim.heal();
      expect(await codeOf(call.committed)).to.equal('not-found');
      expect([seen.flat(), await rows.get('half')]).to.deep.equal([[], undefined]);
    }));

  it('gives the last seat to one of two people, and tells the other until that is dismissed', () =>
    Household.withHost(async household => {
      const [[, annRing], [bobBrowser, bobRing]] = [
        await household.open('ann'),
        await household.open('bob'),
      ];
      const [ann, bob] = [openApp(annRing), openApp(bobRing)];
      const seen = drawings(bob.seats.where({}));
      await goOffline(household, annRing, bobRing);
      const first = ann.calls.book({ who: 'ann', token: 'a', seat: 7 });
      const second = bob.calls.book({ who: 'bob', token: 'b', seat: 7 });
      const behind = bob.calls.append({ who: 'bob', token: 'c' });
      await Promise.all([first.saved, second.saved, behind.saved]);
      household.cut(bobRing);
      await first.committed;
      household.sim.heal();
      expect(await messageOf(second.committed)).to.equal('taken');
      await behind.committed;
      expect(await ann.ledgers.get('bob')).to.deep.equal({ id: 'bob', entries: ['c'] });
      expect(
        seen
          .map(rows => rows[0]?.token)
          .filter((each, at, all) => at === 0 || each !== all[at - 1]),
      ).to.deep.equal([undefined, 'b', 'a']);

      const later = outbox(await bobBrowser.open(bobRing));
      await household.until(() => later.state.rejected.length > 0);
      const [{ id, name, args, error }] = later.state.rejected as [
        (typeof later.state.rejected)[0],
      ];
      expect([name, args, error.message]).to.deep.equal([
        'app.book',
        { who: 'bob', token: 'b', seat: 7 },
        'taken',
      ]);
      await later.dismiss(id);
      expect(later.state.rejected).to.deep.equal([]);
    }));

  it('answers all reads from the copy, takes edits, and merges patches of one row', () =>
    Household.withHost(async (household, host) => {
      const [browser, first] = await household.open('ann');
      const others = collection(host, 'tasks', TASK_OPTIONS);
      await others.insertAll(
        ['a', 'b', 'c'].map((id, at) => task(id, { due: `day ${3 - at}`, slug: id })),
      );
      const agenda = (of: typeof others) => of.where({ owner: 'ann', done: false }).orderBy('due');
      const live = await agenda(tasksOf(first)).page({ size: 2 });
      await goOffline(household, first);
      const ring = await browser.open(first);
      const tasks = tasksOf(ring);
      expect(await agenda(tasks).page({ size: 2 })).to.deep.equal({ ...live, isLocal: true });
      expect(idsOf((await agenda(tasks).page({ after: live.end })).rows)).to.equal('a');

      const source = new RowsSource(agenda(tasks));
      source.listen(() => {});
      await household.until(() => !source.state.isLoading);
      const updating = tasks.update('a', { title: 'Mine' });
      expect(source.state.rows[2]?.title, 'in the same task').to.equal('Mine');
      expect(await updating).to.include({ title: 'Mine', due: 'day 3' });
      await tasks.insert(task('d', { due: 'day 0', title: 'Xylophone' }));
      expect(await tasks.delete('b')).to.equal(true);
      expect(await codeOf(tasks.insert(task('e', { slug: 'c' })))).to.equal('duplicate');
      expect(await codeOf(tasks.update('b', { done: true }))).to.equal('not-found');
      expect(await codeOf(tasks.update('a', { done: 'yes' as never }))).to.equal('invalid-row');
      expect(await codeOf(tasks.update('a', row => row, { timeoutMs: 50 }))).to.equal('timeout');
      await household.sim.sleep(1);
      expect([
        idsOf(source.state.rows),
        [...source.state.pending],
        source.state.isLocal,
      ]).to.deep.equal(['d,c,a', ['d', 'a'], true]);
      const committed = { optimistic: false };
      expect([await agenda(tasks).count(committed), await tasks.get('d', committed)]).to.deep.equal(
        [3, undefined],
      );
      expect(await tasks.get('d')).to.include({ title: 'Xylophone' });
      expect(idsOf((await tasks.search('xylophon')).hits.map(({ row }) => row))).to.equal('d');
      expect(await sql`SELECT max(id) AS id FROM ${tasks}`).to.deep.equal([{ id: 'd' }]);

      await others.update('a', { slug: 'theirs' });
      household.sim.heal();
      await outbox(ring).flush();
      expect(await others.get('a')).to.include({ title: 'Mine', slug: 'theirs' });
      expect(source.state).to.deep.include({
        rows: await agenda(others).all(),
        pending: new Set(),
        isLocal: false,
      });
    }));

  it('keeps an unknown action for a tab that knows it, and one that needs other data for the ring', () =>
    Household.withHost(async (household, host) => {
      const [browser, first] = await household.open('ann');
      const define = (ring: Tabring, version: number) =>
        actions(
          ring,
          'counter',
          {
            add: async (tx, amount: number) =>
              tx.put('count', ((await tx.get<number>('count')) ?? 0) + amount),
          },
          { version },
        );
      await goOffline(household, first);
      await Promise.all([define(first, 1).add(5).saved, define(first, 2).add(100).saved]);
      browser.close(first);
      household.sim.heal();
      const old = await browser.open(first);
      const { committed } = define(old, 0).add(1);
      const box = outbox(old);
      await household.until(() => box.state.status === 'online');
      expect([
        box.state.isBlocked,
        box.state.pending.length,
        await host.get('count'),
      ]).to.deep.equal([true, 3, undefined]);
      define(await browser.open(), 1);
      await household.until(() => box.state.pending.length === 2);
      await box.cancel(box.state.pending[0]!.id);
      await committed;
      expect([await host.get('count'), box.state.rejected[0]?.error.code]).to.deep.equal([
        6,
        'cancelled',
      ]);
    }));

  it('keeps a committed action until a page with its collections has read the rows', () =>
    Household.withHost(async household => {
      const [browser, first] = await household.open('ann');
      const ann = openApp(first);
      await ann.calls.append({ who: 'ann', token: 'first' }).committed;
      const sending = household.untilSending(browser);
      ann.calls.append({ who: 'ann', token: 'second' });
      await sending;
      await household.sim.sleep(1_000);
      browser.crash(first);
      browser.isFull = false;
      const other = await browser.open(first);
      await household.until(() => outbox(other).state.status === 'online');
      household.cut(other);
      const { ledgers } = openApp(await browser.open(other));
      expect((await ledgers.get('ann', { optimistic: true }))?.entries).to.deep.equal([
        'first',
        'second',
      ]);
    }));

  it('refuses new actions on a full disk, keeps the saved ones, and still shows new rows', () =>
    Household.withHost(async (household, host) => {
      const [browser, ring] = await household.open('ann');
      const [ann, other] = [openApp(ring), openApp(host)];
      const seen = drawings(ann.ledgers.where({}));
      const shown = (): string =>
        seen
          .at(-1)
          ?.flatMap(({ entries }) => entries)
          .join() ?? '';
      const sending = household.untilSending(browser);
      const kept = ann.calls.append({ who: 'ann', token: 'kept' });
      await sending;
      expect(await codeOf(ann.calls.append({ who: 'ann', token: 'refused' }).saved)).to.equal(
        'store-full',
      );
      await other.calls.append({ who: 'bob', token: 'theirs' }).committed;
      await household.until(() => shown() === 'kept,theirs');
      expect(ann.outbox.state.error).to.include({ code: 'store-full' });
      browser.isFull = false;
      await kept.committed;
      await ann.calls.append({ who: 'ann', token: 'next' }).committed;
      await household.until(() => ann.outbox.state.error === null);
      household.cut(ring);
      const again = openApp(await browser.open(ring));
      expect((await again.ledgers.where({}).all()).flatMap(({ entries }) => entries)).to.deep.equal(
        ['kept', 'next', 'theirs'],
      );
    }));

  it('commits the actions of a copied profile once, and those that each copy adds', () =>
    Household.withHost(async household => {
      const [browser, ring] = await household.open('ann');
      const ann = openApp(ring);
      await goOffline(household, ring);
      await ann.calls.append({ who: 'all', token: 'shared' }).saved;
      const copied = new SimulatedBrowser(household.sim, 'copy', browser.snapshot());
      household.sim.heal();
      await ann.calls.append({ who: 'all', token: 'original' }).committed;
      const copy = openApp(await copied.open());
      await copy.calls.append({ who: 'all', token: 'copy' }).committed;
      expect((await copy.ledgers.get('all'))?.entries).to.deep.equal([
        'shared',
        'original',
        'copy',
      ]);
    }));

  it('undoes and redoes an action without the network', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const [ann, undo] = [openApp(ring), new UndoManager(ring)];
      const seatCount = (): Promise<number> => ann.seats.where({}).count({ optimistic: true });
      await goOffline(household, ring);
      await undo.action(ann.calls.book({ who: 'ann', token: 'a', seat: 1 }));
      expect([await undo.undo(), await seatCount()]).to.deep.equal([true, 0]);
      expect([await undo.redo(), await seatCount()]).to.deep.equal([true, 1]);
      await ann.seats.update(1, { token: 'b' });
      expect(await codeOf(undo.undo())).to.equal('changed');
      household.sim.heal();
      await ann.outbox.flush();
      expect([await ann.seats.get(1), ann.outbox.state.rejected]).to.deep.equal([
        { id: 1, token: 'b' },
        [],
      ]);
    }));

  it('redoes an action whose commit has overwritten a value that its author had not seen', () =>
    Household.withHost(async household => {
      const [[, ring], [, other]] = [await household.open('ann'), await household.open('bob')];
      const [ann, bob, undo] = [openApp(ring), openApp(other), new UndoManager(ring)];
      const { rename } = actions(ring, 'seats', {
        rename: (tx, token: string) => ann.seats.in(tx).update(1, { token }),
      });
      await ann.calls.book({ who: 'ann', token: 'seen', seat: 1 }).committed;
      await household.sim.sleep(2_000);
      await goOffline(household, ring);
      await bob.seats.update(1, { token: 'unseen' });
      await undo.action(rename('new'));
      await undo.undo();
      await undo.redo();
      household.sim.heal();
      await ann.outbox.flush();
      expect([await ann.seats.get(1), ann.outbox.state.rejected]).to.deep.equal([
        { id: 1, token: 'new' },
        [],
      ]);
    }));

  it('lists the same rejections in every tab while they are added and dismissed', () =>
    Household.withHost(async household => {
      const [browser, ring] = await household.open('ann');
      const boxes = [outbox(ring), outbox(await browser.open())];
      const { fail } = actions(ring, 'any', {
        fail(_tx, text: string) {
          throw new Error(text);
        },
      });
      const listed = (): string[] =>
        boxes.map(({ state }) => state.rejected.map(({ error }) => error.message).join());
      for (const text of ['a', 'b']) await messageOf(fail(text).committed);
      const [first, second] = outbox(ring).state.rejected;
      await Promise.all([boxes[1]!.dismiss(first!.id), messageOf(fail('c').committed)]);
      await household.sim.sleep(1_000);
      expect(listed()).to.deep.equal(['b,c', 'b,c']);
      const [kept] = outbox(ring).state.rejected;
      await messageOf(fail('d').committed);
      expect(kept?.id).to.equal(second?.id);
      expect(outbox(ring).state.rejected[0], 'not read again').to.equal(kept);
    }));

  it('ends a search without a copy when the tab has left', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      await goOffline(household, ring);
      const tasks = tasksOf(ring);
      await household.sim.sleep(1_000);
      await ring.leave();
      let code: unknown;
      void codeOf(tasks.search('any')).then(result => (code = result));
      await household.until(() => code !== undefined);
      expect(code).to.be.oneOf(['aborted', 'incomplete']);
    }));

  it('refuses bad arguments, and actions beyond its limits', () =>
    Household.withHost(async household => {
      const [, ring] = await household.open('ann');
      const { keep } = actions(ring, 'any', { keep: (_tx, _value: unknown) => {} });
      await goOffline(household, ring);
      expect(await codeOf(() => actions(ring, 'bad', { one: 1 as never }))).to.equal(
        'invalid-argument',
      );
      expect(await codeOf(() => keep(() => {}))).to.equal('invalid-argument');
      const tasks = tasksOf(ring);
      const { stray } = actions(ring, 'wrong', {
        async stray(tx) {
          await tasks.in(tx).put(task('inside'));
          await tasks.put(task('outside'));
        },
      });
      await stray().saved;
      await household.sim.sleep(2_000);
      expect(outbox(ring).state.pending.map(({ name }) => name)).to.deep.equal(['wrong.stray']);
      const cycle: unknown[] = [];
      cycle.push(cycle);
      for (const value of [new Map(), cycle, new Uint8Array(2_000_000)]) {
        expect(await codeOf(keep(value).saved)).to.equal('invalid-argument');
      }
      const [count, value] = isLong ? [10_000, 0] : [21, new Uint8Array(1_500_000)];
      const codes = await Promise.all(
        Array.from({ length: count + 1 }, () => codeOf(keep(value).saved)),
      );
      expect(codes.indexOf('busy')).to.equal(isLong ? count - 1 : count);
    }));
});
