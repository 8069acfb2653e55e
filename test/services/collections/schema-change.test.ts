import { expect } from 'chai';
import * as v from 'valibot';
import { collection, type PartitionStore } from '../../../src/services/collections/index.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import { describeInLabs } from './labs.ts';
import { codeOf, messageOf, task, TASK, until } from './tasks.ts';
import { withRings } from '../../support/world.ts';
import { expectWarning } from '../../support/warnings.ts';

/** The page as it was yesterday, and as it is today. */
const yesterdays = (ring: PartitionStore) => collection(ring, 'tasks', { row: TASK });
const todays = (ring: PartitionStore) =>
  collection(ring, 'tasks', {
    row: TASK,
    indexes: { byOwner: ['owner', 'due'] },
    unique: { slug: ['slug'] },
  });

describeInLabs('a new index', (it, lab) => {
  it('gets all rows, also those that tabs with the former page write meanwhile', async () => {
    const random = new Random(11);
    const former = yesterdays(await lab.openTab());
    const count = Math.round(400 * lab.scale);
    const write = async (): Promise<void> => {
      const id = `t${random.below(count)}`;
      const row = task(id, { owner: random.pick(['ann', 'bob']), slug: id });
      if (random.next() < 0.8) await former.put(row);
      else await former.delete(id);
    };
    await former.insertAll(
      Array.from({ length: count }, (_, at) => task(`t${at}`, { slug: `t${at}` })),
    );
    const writing = new AbortController();
    const writers = [1, 2, 3].map(async () => {
      while (!writing.signal.aborted) await write();
    });
    const latter = [todays(await lab.openTab()), todays(await lab.openTab())];
    await Promise.all(latter.map(tasks => tasks.ready()));
    for (let more = 0; more < 20; more++) await write();
    writing.abort();
    await Promise.all(writers);
    const [tasks] = latter;
    const rows = await tasks!.where({}).all();
    for (const owner of ['ann', 'bob']) {
      const found = await tasks!.where({ owner }).all();
      expect(found).to.have.deep.members(rows.filter(row => row.owner === owner));
    }
    expect(await tasks!.where({ slug: { prefix: 't' } }).all()).to.have.deep.members(rows);
    // It keeps what it does not know of, too.
    const taken = task('new', { slug: rows[0]!.slug! });
    expect(await codeOf(former.insert(taken))).to.equal('duplicate');
  });

  it('is not read before it is complete', async () => {
    const former = yesterdays(await lab.openTab());
    const count = Math.round(400 * lab.scale);
    await former.insertAll(Array.from({ length: count }, (_, at) => task(`t${at}`)));
    const tasks = todays(await lab.openTab());
    const query = tasks.where({ owner: 'ann' });
    expect(await codeOf(query.count())).to.equal('index-building');
    const shown: number[] = [];
    const onError = (): void => {}; // It is tried again.
    const stop = query.observe(rows => shown.push(rows.length), { size: 1_000, onError });
    await tasks.ready();
    expect(await query.count()).to.equal(count);
    await until(() => shown.length > 0);
    expect(shown).to.deep.equal([count]);
    stop();
  });

  it('says which rows share a value that is to be unique', async () => {
    const former = yesterdays(await lab.openTab());
    for (const id of ['a', 'b']) await former.put(task(id, { slug: 'same' }));
    const tasks = todays(await lab.openTab());
    expect(await messageOf(tasks.ready())).to.equal(
      'slug "same" must be unique, but the row "a" already has it',
    );
    await former.update('b', { slug: 'other' });
    await tasks.ready();
    expect((await tasks.where({ slug: 'other' }).all()).map(({ id }) => id)).to.deep.equal(['b']);
    expect(await tasks.where({ slug: 'same' }).count()).to.equal(1);
  });

  it('reports that to a page that does not call ready', async () => {
    const former = yesterdays(await lab.openTab());
    for (const id of ['a', 'b']) await former.put(task(id, { slug: 'same' }));

    const codes: unknown[] = [];
    const tasks = collection(await lab.openTab(), 'tasks', {
      unique: { slug: ['slug'] },
      onError: error => codes.push((error as { code: string }).code),
    });
    await tasks.get('a');
    await until(() => codes.length > 0);
    expect(codes).to.deep.equal(['duplicate']);
  });
});

describe("a row whose upgrade would take another row's unique value", () => {
  it('is found by its new value, in each kind of query', () =>
    expectWarning(/rows of pages cannot be indexed: slug "x"/, () =>
      withRings({ count: 1 }, async ([ring], sim) => {
        const row = v.object({ id: v.string(), slug: v.string() });
        const options = { row, unique: { slug: ['slug'] } } as const;
        const slugs = { a: 'x', b: 'X', c: 'Y', d: 'w' };
        await collection(ring, 'pages', options).insertAll(
          Object.entries(slugs).map(([id, slug]) => ({ id, slug })),
        );
        const pages = collection(ring, 'pages', {
          ...{ ...options, version: 1 },
          upgrade: old => ({ ...old, slug: String(old['slug']).toLowerCase() }),
        });
        const idsOf = (rows: readonly { id: string }[]): string =>
          rows.map(({ id }) => id).join('');
        const [sorted, twins] = [pages.where({}).orderBy('slug'), pages.where({ slug: 'x' })];
        const first = await sorted.page({ size: 2 });
        const second = await sorted.page({ after: first.end });
        let shown = '';
        const stop = twins.observe(rows => (shown = idsOf(rows)));
        const inside = await ring.transaction(async tx => {
          const query = pages.in(tx).where({ slug: 'x' });
          return [idsOf(await query.all()), await query.count()];
        });
        await sim.sleep(2_000);
        stop();
        expect([idsOf(first.rows), idsOf(second.rows), idsOf(await sorted.all())]).to.deep.equal([
          'da',
          'bc',
          'dabc',
        ]);
        expect([await twins.count(), shown, ...inside]).to.deep.equal([2, 'ab', 'ab', 2]);
        expect(await twins.delete()).to.equal(2);
      }),
    ));
});
