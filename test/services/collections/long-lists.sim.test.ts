import { expect } from 'chai';
import { codeOf } from '../../../src/kit/errors.ts';
import { LIMITS } from '../../../src/services/access/gateway/limits.ts';
import { collection, RowsSource, type Query } from '../../../src/services/collections/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { isLong } from '../../support/scale.ts';
import { withRings } from '../../support/world.ts';
import { Club, text } from '../access/club.ts';

type Row = { id: string; at?: number; text: string };

/** The periodic comparison of replicas would count as the cost of the write that it overlaps. */
const NO_REPAIR = { replicas: { repairMs: 3_600_000 } };

const BY_TIME = { indexes: { byTime: ['at'] } } as const;

const idOf = (at: number): string => `m${String(at).padStart(5, '0')}`;
const messages = (length: number, from = 0): Required<Row>[] =>
  Array.from({ length }, (_, at) => ({ id: idOf(from + at), at: from + at, text: '' }));

/** An observer that counts the row objects which it has not had before. */
function watch<One extends Row>(query: Query<One>, options: { size?: number } = {}) {
  const seen = new WeakSet<object>();
  const list = {
    rows: [] as readonly One[],
    hasMore: false,
    newCount: 0,
    errors: [] as unknown[],
    stop: (): void => {},
  };
  list.stop = query.observe(
    (rows, { hasMore }) => {
      list.newCount += rows.filter(row => !seen.has(row)).length;
      for (const row of rows) seen.add(row);
      Object.assign(list, { rows, hasMore });
    },
    { ...options, onError: error => list.errors.push(codeOf(error)) },
  );
  return list;
}

/** Counts the rows that owners send in answers to range reads, from now on. */
function countReadRows(sim: Simulation): { count: number } {
  const sent = { count: 0 };
  sim.onSend.push((_, message) => {
    if (message.type !== 'route.answer' || message.payload.type !== 'replica.readRangeOk') return;
    sent.count += (message.payload as { elements: readonly unknown[] }).elements.length;
  });
  return sent;
}

describe('a list without a size', function () {
  this.timeout(120_000);

  it('has 10,000 rows, shows an edit for the cost of that edit, and reports once that it has more', () =>
    withRings({ count: 2, hasCodec: true, config: NO_REPAIR }, async ([a, b], sim) => {
      const writer = collection<Row>(a, 'chat', BY_TIME);
      await writer.insertAll(messages(9_700));
      const query = collection<Row>(b, 'chat', BY_TIME).where({}).orderBy('at');
      const list = watch(query);
      const hook = new RowsSource(query);
      hook.listen(() => {});
      await sim.sleep(5_000);
      expect(list.rows).to.have.length(9_700);

      // These rows split the last run.
      const read = countReadRows(sim);
      for (let at = 9_700; at < 10_000; at += 50) await writer.insertAll(messages(50, at));
      await sim.sleep(5_000);
      expect(list).to.deep.include({ hasMore: false, errors: [] });
      expect(list.rows).to.have.length(10_000);
      expect(read.count, 'rows read for the splits').to.be.below(5_000);

      list.newCount = 0;
      const former = hook.state.rows;
      const bytesBefore = sim.messageBytes;
      await writer.update(idOf(5_000), { text: 'new' });
      await sim.sleep(300);
      expect(list.rows[5_000]?.text).to.equal('new');
      expect(list.newCount).to.equal(1);
      expect(hook.state.rows.filter((row, at) => row !== former[at])).to.have.length(1);
      expect(sim.messageBytes - bytesBefore).to.be.below(30_000);

      for (const row of messages(2, 10_000)) await writer.insert(row).then(() => sim.sleep(500));
      await writer.update(idOf(0), { text: 'new' });
      await sim.sleep(500);
      expect(list.rows.at(-1)?.at).to.equal(9_999);
      expect(list).to.deep.include({ hasMore: true, errors: ['too-large'] });
      expect(codeOf(hook.state.error)).to.equal('too-large');

      for (const at of [1, 2]) await writer.delete(idOf(at));
      await sim.sleep(500);
      expect(list.rows.at(-1)?.at).to.equal(10_001);
      expect(hook.state).to.include({ hasMore: false, error: null });
    }));

  it('is not read again beside constant writers of several runs', () =>
    withRings({ count: 3, config: NO_REPAIR }, async ([a, b, c], sim) => {
      await collection<Row>(a, 'chat').insertAll(messages(isLong ? 6_000 : 2_500));
      const list = watch(collection<Row>(c, 'chat').where({}));
      await sim.sleep(3_000);

      list.newCount = 0;
      const end = new AbortController();
      const writing = [a, b].map(async (ring, own) => {
        const rows = collection<Row>(ring, 'chat');
        for (let count = 1; !end.signal.aborted && count < 1_000; count++) {
          await rows.update(idOf(own * 2_000), { text: String(count) });
        }
      });
      await sim.sleep(3_000);
      expect(list.rows[0]?.text, 'an edit shows while the writers go on').not.to.equal('');
      end.abort();
      await Promise.all(writing);
      // A reading would give all rows new objects.
      expect(list.newCount).to.be.below(100);
    }));

  it('reads no rows for an edit in a crowd', () =>
    withRings({ count: 15, config: NO_REPAIR }, async ([first, ...others], sim) => {
      const writer = collection<Row>(first, 'chat');
      await writer.insertAll(messages(1_500));
      const lists = others.map(ring => watch(collection<Row>(ring, 'chat').where({})));
      await sim.sleep(10_000);

      const read = countReadRows(sim);
      await writer.update(idOf(700), { text: 'new' });
      await sim.sleep(3_000);
      for (const list of lists) expect(list).to.deep.include({ newCount: 1_501, errors: [] });
      expect(read.count).to.be.below(100);
    }));

  it('of an offline collection shows pending edits, and keeps its other rows', () =>
    withRings({ count: 2 }, async ([a, b], sim) => {
      await collection<Row>(a, 'chat', BY_TIME).insertAll(messages(1_200));
      const chat = collection<Row>(b, 'chat', { ...BY_TIME, offline: true });
      const list = watch(chat.where({}).orderBy('at', 'desc'));
      await sim.sleep(5_000);

      sim.partition([[b.id]]);
      await chat.insert({ id: 'new', at: 5_000, text: '' });
      await chat.update(idOf(0), { at: 6_000 });
      await chat.delete(idOf(1_199));
      await sim.sleep(1_000);
      expect(list.rows.slice(0, 3).map(({ id }) => id)).to.deep.equal([
        idOf(0),
        'new',
        idOf(1_198),
      ]);
      expect(list.rows).to.have.length(1_200);
      expect(list.newCount).to.be.below(1_210);
    }));

  it('of a client has all rows, and gets only the row that has changed', () =>
    Club.run(async (club, post) => {
      await post.db.comments.insertAll(messages(2_500).map(({ id }) => text(id, 'ann')));
      const list = watch((await club.connect()).db.comments.where({}));
      await club.sim.sleep(3_000);
      await post.db.comments.update(idOf(7), { text: 'new' });
      await club.sim.sleep(1_000);
      expect(list.rows[7]?.text).to.equal('new');
      expect(list).to.deep.include({ hasMore: false, newCount: 2_501, errors: [] });
    }));

  it('gets only the rows that the other lists of its gateway leave, and the rest when they end', () => {
    const limits = { ...LIMITS, visitors: { ...LIMITS.visitors, listRows: 500 } };
    return Club.run(
      async (club, post) => {
        await post.db.comments.insertAll(messages(300).map(({ id }) => text(id, 'ann')));
        const { comments } = (await club.connect()).db;
        const open = async (from: number, rows = comments) => {
          const list = watch(rows.where({ id: { from: idOf(from) } }));
          await club.sim.sleep(1_000);
          return list;
        };
        const lists = [await open(0), await open(1), await open(2)];
        const ofMember = await open(2, (await club.admit('reader')).db.comments);
        expect(lists.map(({ rows }) => rows.length)).to.deep.equal([300, 200, 50]);
        expect(lists[1]).to.deep.include({ hasMore: true, errors: ['too-large'] });
        expect(ofMember.rows).to.have.length(298);

        lists[0]?.stop();
        lists[2]?.stop();
        await club.sim.sleep(6_000);
        expect(lists[1]?.rows).to.have.length(299);
        expect(lists[1]).to.deep.include({ hasMore: false, errors: ['too-large'] });
      },
      { parts: { limits } },
    );
  });
});
