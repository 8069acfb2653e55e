import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { runInThisContext } from 'node:vm';
import { gunzipSync } from 'node:zlib';
import { collection, type PartitionStore } from '../../../../src/services/collections/index.ts';
import { isEnforced } from '../../../../src/services/collections/ring/constraints/row-checks.ts';
import { Layout } from '../../../../src/services/collections/ring/layout.ts';
import { checkedAtEnd } from '../../../../src/services/collections/support/last-checks.ts';
import { Random } from '../../../../src/simulation/world/random.ts';
import { inVirtualTime } from '../labs.ts';
import { MemoryStore } from '../memory-store.ts';
import { codeOf } from '../tasks.ts';
import { type BOOKING, breachesOf, BY_ROOM, keysOf, LARGE, OK, slot, SLOT } from './bookings.ts';
import { seedsTo } from '../../../support/scale.ts';

const script = gunzipSync(
  readFileSync(new URL('../../../system/releases/10975ca3.js.gz', import.meta.url)),
);
const released = runInThisContext(
  `(() => {${script.toString()}; return released.collections.collection})()`,
) as typeof collection;

const validate = (value: unknown) => ({ value: value as Record<string, never> });
const ANY = { '~standard': { version: 1, vendor: 'test', validate } } as unknown as typeof BOOKING;

function olderClub(tab: PartitionStore) {
  const rooms = released(tab, 'rooms', { row: ANY }) as unknown as ReturnType<
    typeof newerClub
  >['rooms'];
  const options = { row: ANY, noOverlap: SLOT, references: { room: rooms } };
  return { rooms, slots: released(tab, 'slots', options) as unknown as typeof rooms };
}

function newerClub(tab: PartitionStore) {
  const rooms = collection(tab, 'rooms');
  const slots = collection(tab, 'slots', {
    noOverlap: { slot: { ...SLOT.slot, openEnd: true } },
    references: { room: { to: rooms, onDelete: 'cascade' } },
  });
  return { rooms, slots };
}

const at = (time: string): string => `2027-03-01T${time}`;

describe('constraints beside a page of 10975ca3', () => {
  for (const deferred of [false, true]) {
    it(`check ${deferred ? 'deferred ' : ''}writes without waiting for the span index`, () =>
      inVirtualTime(async () => {
        const store = new MemoryStore();
        const older = olderClub(store.newTab());
        await older.rooms.insertAll([{ id: 'hall' }, { id: 'attic' }]);
        const many = Array.from({ length: 600 }, (_, i) => slot(`${i}`, i, i + 1, 'attic'));
        const large = { ...slot('z', at('15:00Z'), at('16:00Z')), ...LARGE };
        await older.slots.insertAll([...many, slot('y', at('09:00Z'), at('10:00Z')), large]);

        const tab = store.newTab();
        const { slots } = newerClub(tab);
        const add = (id: string, from: string, to: string) => {
          const row = slot(id, at(from), at(to));
          return codeOf(
            tab.transaction(tx => checkedAtEnd(tx, () => slots.in(tx, { deferred }).insert(row))),
          );
        };
        const codes = [
          await add('a', '11:00+02:00', '12:00+02:00'),
          await add('a', '17:00+02:00', '18:00+02:00'),
          await add('a', '12:00+02:00', '13:00+02:00'),
          await add('b', '10:30Z', '11:30Z'),
        ];
        assert.deepEqual(codes, ['overlap', 'overlap', OK, 'overlap']);
        assert.equal(isEnforced(await new Layout(tab, 'slots').readSchema()), false);
        assert.deepEqual(await breachesOf(slots), []);
        assert.equal(await add('b', '10:30Z', '11:30Z'), 'overlap');
      }));
  }

  it('open what it has stored, and take in what it goes on writing', () =>
    inVirtualTime(async () => {
      const store = new MemoryStore();
      const older = olderClub(store.newTab());
      await older.rooms.insertAll([{ id: 'hall' }, { id: 'attic' }]);
      const many = Array.from({ length: 200 }, (_, i) => slot(`${i}`, i, i + 1, 'attic'));
      await older.slots.insertAll([...many, slot('a', at('09:00Z'), at('10:00Z'))]);
      await older.slots.ready();
      const stored = await older.slots.where({}).all();

      const unaware = collection(store.newTab(), 'slots');
      const sameHour = slot('b', at('11:00+02:00'), at('12:00+02:00'));
      assert.equal(await codeOf(unaware.insert(sameHour)), 'overlap');
      const newer = newerClub(store.newTab());
      await newer.slots.ready();
      assert.deepEqual(await newer.slots.where({}).all(), stored);
      assert.deepEqual(await breachesOf(newer.slots), []);
      assert.deepEqual(await older.slots.where({}).all(), stored);

      await older.slots.insert({ ...sameHour, ...LARGE });
      assert.deepEqual(await breachesOf(newer.slots), ['b from overlap a']);
      assert.deepEqual(await older.slots.conflicts(), []);
      await older.slots.delete('a');
      await older.slots.update('b', { from: at('15:00+02:00'), to: at('16:00+02:00') });
      assert.equal(await codeOf(newer.slots.insert(slot('c', at('13:30Z'), null))), 'overlap');
      await newer.slots.insert(slot('c', at('08:00Z'), at('13:00Z')));
      assert.equal(await codeOf(older.slots.insert(slot('d', 5, 7, 'attic'))), 'overlap');

      await older.slots.rebuild();
      assert.equal(await codeOf(newer.slots.insert(slot('d', 199, null, 'attic'))), 'overlap');
      assert.equal(await codeOf(older.rooms.delete('hall')), 'referenced');
      await newer.rooms.delete('hall');
      assert.equal(await keysOf({ where: () => older.slots.where({ room: 'hall' }) }), '');
      await older.slots.dropIndex(BY_ROOM);
      await unaware.insert(slot('d', 5, 7, 'attic'));
    }));

  for (const seed of seedsTo(3)) {
    it(`refuse exactly the overlaps, whichever page has written the rows (seed ${seed})`, () =>
      inVirtualTime(async () => {
        const [store, random] = [new MemoryStore(), new Random(seed)];
        const pages = [olderClub(store.newTab()), newerClub(store.newTab())] as const;
        const [older, newer] = pages;
        await older.rooms.insertAll([{ id: 'hall' }, { id: 'attic' }]);
        const rows = new Map<string, ReturnType<typeof slot>>();
        const endOf = ({ to }: { to: unknown }): number => Number(to ?? Infinity);
        const rivalsOf = (row: ReturnType<typeof slot>) =>
          [...rows.values()].filter(
            one =>
              one.id !== row.id &&
              one.room === row.room &&
              Number(one.from) < endOf(row) &&
              Number(row.from) < endOf(one),
          );
        const outcomes = new Set<unknown>();
        for (let count = 0; count < 250; count++) {
          const [page, id] = [random.pick(pages), random.pick('a b c d e f g h'.split(' '))];
          const from = Math.floor(random.next() * 12);
          const to = random.pick([from + 1, from + 1, from + 2, from + 5, null]);
          const row = slot(id, from, to, random.pick(['hall', 'hall', 'attic']));
          if (random.next() < 0.3) {
            await page.slots.delete(id);
            rows.delete(id);
            continue;
          }
          const isKept = JSON.stringify(rows.get(id)) === JSON.stringify(row);
          const expected = isKept || rivalsOf(row).length === 0 ? OK : 'overlap';
          const code = await codeOf(page.slots.put(row));
          if (page === newer) assert.equal(code, expected, `write ${count}`);
          if (code === OK) rows.set(id, row);
          outcomes.add(`${page === newer} ${String(code)} ${expected}`);
          if (random.next() > 0.3) continue;
          const named = new Set((await newer.slots.conflicts()).map(one => one.id));
          for (const one of rows.values()) {
            assert.ok(named.has(one.id) || rivalsOf(one).every(other => named.has(other.id)));
          }
        }
        assert.ok(outcomes.has(`false ${OK} overlap`), 'the older page has broken the rule');
      }));
  }
});
