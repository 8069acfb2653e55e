import { expect } from 'chai';
import * as v from 'valibot';
import { allow } from '../../../../src/services/access/gateway/index.ts';
import {
  actions,
  collection,
  outbox,
  sql,
  type Collection,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { expectWarning } from '../../../support/warnings.ts';
import { MemoryStore } from '../memory-store.ts';
import { codeOf } from '../tasks.ts';
import { MODES, Site } from './site.ts';

type Row = Record<string, string | number | undefined>;
type Rows = Collection<Row>;

const toCents = v.pipe(
  v.number(),
  v.transform(euros => euros * 100),
);

/** Version 1 renames `code`, which is unique, and `price`, which has a transform. It converts `hours`. */
function open(store: PartitionStore, version: 0 | 1, offline = false): Rows {
  const [code, price, time] = version ? ['ticket', 'cost', 'minutes'] : ['code', 'price', 'hours'];
  const upgrade = ({ code: ticket, price: cost, hours, ...rest }: Row) => ({
    ...rest,
    ...{ ticket, cost, minutes: Number(hours) * 60 },
  });
  const row = v.object({
    ...{ id: v.string(), note: v.optional(v.string()) },
    ...{ [code]: v.string(), [price]: toCents, [time]: v.number() },
  });
  const options = { row, unique: { code: [code] }, search: [code], offline, onError: () => {} };
  return collection(store, 'seats', { ...options, ...(version && { version, upgrade }) } as never);
}

const seat = (id: string, code = id) => ({ id, code, price: 1, hours: 1 });
const mayAll = (rows: Rows) => [
  allow(rows, { read: 'reader', insert: 'writer', update: 'writer' }),
];

async function deploy(site: Site, version: 0 | 1): Promise<Rows> {
  const seats = open(site.office, version);
  await seats.ready();
  await site.serve(mayAll(seats));
  return seats;
}

for (const mode of MODES) {
  describe(`a new version, beside ${mode.name}`, () => {
    it('refuses what the old page cannot do right, and nothing else', () =>
      Site.run(mode, async site => {
        await (await deploy(site, 0)).insert(seat('a'));
        const current = await deploy(site, 1);
        const page = await site.load();
        const old = open(page, 0, mode.offline);
        if (mode.offline) await old.localRows();

        const lost = old.where({ code: 'a' });
        const refused = [
          () => lost.all(),
          () => lost.count(),
          () => lost.page({ optimistic: true }),
          () => new Promise((resolve, onError) => lost.observe(resolve, { onError })),
          ...(mode.isClient ? [] : [() => old.where({ code: null as never }).delete()]),
          ...(mode.isClient && !mode.offline
            ? []
            : [() => old.search('a'), () => sql`SELECT id FROM ${old} WHERE code = 'a'`]),
        ];
        for (const call of refused) expect(await codeOf(call), String(call)).to.equal('outdated');

        await old.update('a', { note: 'by the window' });
        await outbox(page).flush();
        expect(await old.where({}).count()).to.equal(1);
        expect(await current.get('a')).to.include({ ticket: 'a', note: 'by the window' });

        const code = await codeOf(old.insert(seat('b', 'a')));
        await site.sim.sleep(3_000);
        expect(await current.where({}).count()).to.equal(1);
        // A gateway upgrades the row itself.
        if (!mode.offline) expect(code).to.equal(mode.isClient ? 'duplicate' : 'outdated');
      }));

    if (!mode.offline) return;

    it('keeps the edits of the old page, and the new page upgrades them', () =>
      Site.run(mode, async site => {
        await (await deploy(site, 0)).insertAll([seat('a'), seat('b')]);
        const old = open(await site.load(), 0, true);
        await old.localRows();
        await site.disconnect();
        await old.update('a', { hours: 2, price: 3 });
        await old.update('a', { note: 'new', code: 'x' });
        await old.insert(seat('c'));
        await old.update('c', { hours: 3 });
        await old.update('b', { code: 'b' });
        const current = await deploy(site, 1);
        await current.update('b', { ticket: 'y', minutes: 5 });

        const stillOld = await site.load();
        open(stillOld, 0, true);
        // At first the page does not know the collection yet, which blocks the outbox too.
        await site.until(() => outbox(stillOld).state.status === 'online');
        await site.until(() => outbox(stillOld).state.error);
        const { state } = outbox(stillOld);
        expect(state.error).to.include({ code: 'outdated' });
        expect([state.pending.length, state.rejected, state.isBlocked]).to.eql([5, [], true]);

        const page = await site.load();
        open(page, 1, true);
        await outbox(page).flush();
        // The last edit names the renamed field that has changed meanwhile.
        const { rejected } = outbox(page).state;
        expect(rejected.map(({ error }) => error.code)).to.deep.equal(['changed']);
        await outbox(page).retry(rejected[0]!.id);
        await outbox(page).flush();
        expect(outbox(page).state).to.deep.include({ rejected: [], error: null });
        expect(await current.where({}).all()).to.deep.equal([
          { id: 'a', ticket: 'x', cost: 300, minutes: 120, note: 'new' },
          { id: 'b', ticket: 'b', cost: 100, minutes: 5 },
          { id: 'c', ticket: 'c', cost: 100, minutes: 180 },
        ]);
      }));

    it('renames the patch of a row that is too large to keep, and reports one that it cannot convert', () =>
      Site.run(mode, async site => {
        await (await deploy(site, 0)).insert({ ...seat('a'), note: 'x'.repeat(20_000) });
        const old = open(await site.load(), 0, true);
        await old.localRows();
        await site.disconnect();
        await old.update('a', { hours: 2 });
        await old.update('a', { price: 3 });
        const current = await deploy(site, 1);
        const page = await site.load();
        open(page, 1, true);
        await outbox(page).flush();
        const { rejected } = outbox(page).state;
        expect(rejected.map(({ error }) => Reflect.get(error, 'code'))).to.eql(['outdated']);
        expect(await current.get('a')).to.include({ cost: 300, minutes: 60 });
      }));
  });
}

describe('an old page', () => {
  const OLD = { id: v.string(), name: v.string() };
  const rename = ({ name, ...rest }: Row) => ({ ...rest, title: name });

  async function insertBeside(options: object, row: object | null = OLD): Promise<unknown> {
    const store = new MemoryStore();
    const old = collection(store, 'notes', (row ? { row: v.object(row as never) } : {}) as never);
    await old.insert({ id: 'a', name: 'a' });
    await collection(store.newTab(), 'notes', { version: 1, ...options } as never).ready();
    return codeOf(old.insert({ id: 'b', name: 'a' }));
  }

  it('writes a renamed field that has no constraint', async () => {
    const row = v.object({ id: v.string(), title: v.string() });
    const options = { row, upgrade: rename, indexes: { title: ['title'] } };
    expect(await insertBeside(options)).to.equal('no error');
  });

  it('writes beside a new constraint on a new optional field', async () => {
    const row = v.object({ ...OLD, slug: v.optional(v.string()) });
    const options = { row, upgrade: (old: Row) => old, unique: { slug: ['slug'] } };
    expect(await insertBeside(options)).to.equal('no error');
  });

  it('does not write what becomes a constrained field, however that is declared', async () => {
    const unique = { title: ['folded(title)'] };
    const optional = v.object({ id: v.string(), title: v.optional(v.string()) });
    const derived = v.object({ ...OLD, title: v.string() });
    const derive = (old: Row) => ({ ...old, title: old['name'] });
    expect([
      await insertBeside({ row: optional, upgrade: rename, unique }),
      await insertBeside({ row: derived, upgrade: derive, unique }),
      await insertBeside({ upgrade: rename, unique }, null),
    ]).to.deep.equal(['outdated', 'outdated', 'outdated']);
  });
});

describe('a gateway of another version than its client', () => {
  const [, , CLIENT, OFFLINE_CLIENT] = MODES;
  const tasksOf = (store: PartitionStore, fields: v.ObjectEntries, offline = false): Rows => {
    const row = v.object({ id: v.string(), ...fields });
    return collection(store, 'tasks', { row, offline } as never);
  };
  const PLACE = { place: v.optional(v.object({ city: v.string() })) };
  const WIDER = {
    due: v.optional(v.string()),
    place: v.optional(v.object({ city: v.string(), zip: v.string() })),
  };

  it('refuses a field that only the client knows', () =>
    Site.run(CLIENT, async site => {
      await site.serve(mayAll(tasksOf(site.office, PLACE)));
      const tasks = tasksOf(await site.load(), WIDER);
      await tasks.insert({ id: 'a', unknownToBoth: 1 });
      await expectWarning(/names "unknownToBoth"/, () => tasks.update('a', { unknownToBoth: 1 }));
      const writes = [
        () => tasks.insert({ id: 'b', due: 'Monday' }),
        () => tasks.update('a', { due: 'Monday' }),
        () => tasks.put({ id: 'a', place: { city: 'Bern', zip: '3000' } } as never),
      ];
      for (const write of writes) expect(await codeOf(write), String(write)).to.equal('outdated');
      expect(await tasks.where({}).all()).to.deep.equal([{ id: 'a' }]);
    }));

  it('gets an offline edit of such a field when it knows it', () =>
    Site.run(OFFLINE_CLIENT, async site => {
      await site.serve(mayAll(tasksOf(site.office, PLACE)));
      const first = await site.load();
      await tasksOf(first, WIDER, true).insert({ id: 'a', due: 'Monday' });
      await site.until(() => outbox(first).state.isBlocked);
      const served = tasksOf(site.office, WIDER);
      await site.serve(mayAll(served));
      const page = await site.load();
      tasksOf(page, WIDER, true);
      await outbox(page).flush();
      expect(await served.get('a')).to.deep.equal({ id: 'a', due: 'Monday' });
    }));

  it('runs a pending action that the page no longer defines', () =>
    Site.run(CLIENT, async site => {
      const define = (store: PartitionStore, version: number) => {
        const tasks = tasksOf(store, {});
        const add = (tx: never, id: string) => tasks.in(tx).insert({ id: `${id} ${version}` });
        return actions(store, 'board', { add } as never, { version }) as {
          add(id: string): { saved: Promise<void>; committed: Promise<void> };
        };
      };
      const rules = [1, 2].map(version =>
        allow(define(site.office, version).add, { call: 'writer', accepts: v.string() }),
      );
      await site.serve(rules);
      const old = define(await site.load(), 1);
      await site.disconnect();
      await old.add('a').saved;
      await site.serve(rules);
      await define(await site.load(), 2).add('b').committed;
      expect(await tasksOf(site.office, {}).where({}).all()).to.eql([{ id: 'a 1' }, { id: 'b 2' }]);
    }));
});
