import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Collection } from '../../../../src/services/collections/index.ts';
import { isLong, long } from '../../../support/scale.ts';
import { OLD, releasedPage } from '../../releases/page.ts';
import { Lab, WEBRTC_ONLY, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { untilPerfect } from '../rings.ts';

const PAGE = '/test/system/tabs/pages/collections.html';

const PREVIOUS = '/previous.html';

const PAIR_COUNT = isLong ? 100 : 4;
/** Pairs at the same time, each in a room of its own. */
const ROUND_SIZE = 4;

type Booking = { id: string; room: string; from: number; to: number };
type Way = 'action' | 'noOverlap';

declare global {
  interface Window {
    hotel: Record<'rooms' | 'stays', Collection<Record<string, string>>>;
    club: {
      bookings: Collection<Booking>;
      slots: Collection<Booking>;
      book: Record<Way, (booking: Booking) => Promise<unknown>>;
    };
  }
}

/** Delays each message of a data channel by 50 ms, in their order. */
const SLOW_LINE = `{
  const { send } = RTCDataChannel.prototype;
  RTCDataChannel.prototype.send = function (data) {
    const copy = structuredClone(data);
    setTimeout(() => this.readyState === 'open' && send.call(this, copy), 50);
  };
}`;

/** In a page of either release. One of 849a641 ignores `noOverlap`, and never calls the action. */
async function openClub(options: { network: string; signaling?: string }): Promise<void> {
  const { actions, collection } = window.collections;
  const ring = (window.ring = await window.Tabring.join({ ...options, role: 'member' }));
  const validate = (value: unknown) => ({ value: value as Booking });
  const types = undefined as { input: Booking; output: Booking } | undefined;
  const row = { '~standard': { version: 1, vendor: 'test', validate, types } } as const;
  const indexes = { byRoom: ['room', 'from'] } as const;
  const bookings = collection(ring, 'bookings', { row, indexes, offline: true });
  const noOverlap = { slot: { equal: ['room'], from: 'from', to: 'to' } } as const;
  const slots = collection(ring, 'slots', { row, noOverlap });
  const club = actions(ring, 'club', {
    async book(tx, booking: Booking) {
      const earlier = bookings.in(tx).where({ room: booking.room, from: { to: booking.to } });
      const last = await earlier.orderBy('from', { reverse: true }).first();
      if (last && last.to > booking.from) throw new Error('it overlaps');
      await bookings.in(tx).insert(booking);
    },
  });
  const book = {
    action: (booking: Booking) => club.book(booking).committed,
    noOverlap: (booking: Booking) => slots.insert(booking),
  };
  window.club = { bookings, slots, book };
  await Promise.all([bookings.ready(), slots.ready()]);
}

/** In a page of either release. One of 10975ca3 knows no cascades. */
async function openHotel(cascades: boolean): Promise<void> {
  const { collection } = window.collections;
  const ring = (window.ring = await window.Tabring.join({ network: 'hotel', role: 'member' }));
  type Row = Record<string, string>;
  const validate = (value: unknown) => ({ value: value as Row });
  const types = undefined as { input: Row; output: Row } | undefined;
  const row = { '~standard': { version: 1, vendor: 'test', validate, types } } as const;
  const rooms = collection(ring, 'rooms', { row });
  const stays = collection(ring, 'stays', {
    row,
    noOverlap: { slot: { equal: ['room'], from: 'from', to: 'to' } },
    references: { room: cascades ? { to: rooms, onDelete: 'cascade' } : rooms },
  });
  window.hotel = { rooms, stays };
  await stays.ready();
}

/** Resolves to `stored` or the error's code. */
function stay(tab: Tab, id: string, from: string, to: string): Promise<unknown> {
  const row = { id, room: 'hall', from: `2027-03-01T${from}`, to: `2027-03-01T${to}` };
  return tab.evaluate(
    one =>
      window.hotel.stays.insert(one).then(
        () => 'stored',
        (error: { code: string }) => error.code,
      ),
    row,
  );
}

/** Books at this time of the wall clock. Resolves to `confirmed` or the error's message for each booking. */
function book(tab: Tab, way: Way, rows: readonly Booking[], atMs = 0): Promise<string[]> {
  return tab.evaluate(
    async ([name, all, startMs]) => {
      await new Promise(resolve => setTimeout(resolve, Math.max(0, startMs - Date.now())));
      const calls = all.map(one => window.club.book[name](one));
      return Promise.all(calls.map(call => call.then(() => 'confirmed', String)));
    },
    [way, rows, atMs] as const,
  );
}

describe('bookings in real tabs', () => {
  let lab: Lab;
  let browser: TabBrowser;

  async function open(owner: TabBrowser, path: string, options: Parameters<typeof openClub>[0]) {
    const tab = await owner.openTab(path);
    await tab.waitFor(() => 'collections' in window);
    await tab.evaluate(openClub, options);
    return tab;
  }

  before(async () => {
    lab = await Lab.start({
      ...WEBRTC_ONLY,
      pages: { [OLD]: releasedPage('849a641'), [PREVIOUS]: releasedPage('10975ca3') },
    });
    browser = await lab.launch();
  });
  after(() => lab.close());

  it('confirm exactly one of two overlapping ones, in two browsers 100 ms apart', async () => {
    const tabs: Tab[] = [];
    for (const owner of [browser, await lab.launch()]) {
      await owner.context.addInitScript(SLOW_LINE);
      tabs.push(await open(owner, PAGE, { network: 'club', signaling: lab.signaling.url }));
    }
    await untilPerfect(tabs);
    const [ann, bob] = tabs as [Tab, Tab];
    const roundTripMs = await ann.evaluate(async () => {
      const startMs = performance.now();
      await window.ring!.broadcast(null);
      return performance.now() - startMs;
    });
    assert.ok(roundTripMs >= 99, `the line is not slow: ${roundTripMs} ms`);

    for (const way of ['action', 'noOverlap'] as const) {
      const winners: string[] = [];
      for (let first = 0; first < PAIR_COUNT; first += ROUND_SIZE) {
        const rooms = Array.from({ length: ROUND_SIZE }, (_, i) => `room ${first + i}`);
        const rowsOf = (name: string, from: number): Booking[] =>
          rooms.map(room => ({ id: `${room} ${name}`, room, from, to: from + 2 }));
        const atMs = Date.now() + 100;
        const [hers, his] = await Promise.all([
          book(ann, way, rowsOf('ann', 10), atMs),
          book(bob, way, rowsOf('bob', 11), atMs),
        ]);
        for (const [i, room] of rooms.entries()) {
          assert.match([hers[i]!, his[i]!].sort().join(' | '), /Error: .*overlaps.* \| confirmed$/);
          winners.push(`${room} ${hers[i] === 'confirmed' ? 'ann' : 'bob'}`);
        }
      }
      const stored = await bob.evaluate(name => {
        const rows = window.club[name === 'action' ? 'bookings' : 'slots'];
        return window.ring!.transaction(tx => rows.in(tx).where({}).all());
      }, way);
      assert.deepEqual(
        stored.map(({ id }) => id),
        winners.sort(),
      );
      const annCount = winners.filter(id => id.endsWith('ann')).length;
      console.log(
        `${way}: ${annCount} for the first browser, ${PAIR_COUNT - annCount} for the second`,
      );
    }
    await Promise.all(tabs.map(tab => tab.close()));
  });

  long(it)('keep their rules beside a tab of 849a641 that holds replicas and writes', async () => {
    const old = await open(browser, `${OLD}?wait`, { network: 'mixed' });
    const today = await open(browser, PAGE, { network: 'mixed' });
    await untilPerfect([old, today]);
    await old.waitFor(() => window.ring!.snapshot().replicas.activeCells > 0);

    // The old tab writes between the query and the commit of five attempts, so it also ignores two holds.
    await today.page.exposeFunction('interfere', (from: number) =>
      old.evaluate(async at => {
        const row = { id: `old ${at}`, room: 'hall', from: at, to: at + 1 };
        await window.ring!.transaction(tx => window.club.bookings.in(tx).insert(row));
      }, from),
    );
    const counts = await today.evaluate(async () => {
      const { interfere } = window as unknown as { interfere(from: number): Promise<void> };
      const seen: number[] = [];
      await window.ring!.transaction(
        async tx => {
          const count = await window.club.bookings.in(tx).where({ room: 'hall' }).count();
          seen.push(count);
          if (count < 5) await interfere(count);
          tx.put('count', count);
        },
        { timeoutMs: 60_000 },
      );
      return [...new Set(seen), await window.ring!.get('count')];
    });
    assert.deepEqual(counts, [0, 1, 2, 3, 4, 5, 5]);

    const slot = (id: string, from: number): Booking => ({ id, room: 'hall', from, to: from + 2 });
    assert.deepEqual(await book(old, 'noOverlap', [slot('a', 10), slot('b', 11)]), [
      'confirmed',
      'confirmed',
    ]);
    assert.match((await book(today, 'noOverlap', [slot('c', 12)])).join(), /overlaps the row "b"/);
    const violations = await today.evaluate(() => window.club.slots.violations());
    assert.deepEqual(violations, [
      { constraint: 'slot', code: 'overlap', row: slot('b', 11), other: slot('a', 10) },
    ]);
  });

  long(it)(
    'compare instants, swap and cascade beside a tab of 10975ca3 that keeps writing',
    async () => {
      const old = await browser.openTab(`${PREVIOUS}?wait`);
      await old.evaluate(openHotel, false);
      await old.evaluate(() => window.hotel.rooms.insert({ id: 'hall' }));
      assert.equal(await stay(old, 'a', '09:00Z', '10:00Z'), 'stored');
      const today = await browser.openTab(PAGE);
      await today.waitFor(() => 'collections' in window);
      await today.evaluate(openHotel, true);
      await untilPerfect([old, today]);

      assert.equal(await stay(today, 'b', '11:00+02:00', '12:00+02:00'), 'overlap');
      assert.equal(await stay(today, 'b', '12:00+02:00', '13:00+02:00'), 'stored');
      await today.evaluate(() =>
        window.ring!.transaction(async tx => {
          const stays = window.hotel.stays.in(tx, { deferred: true });
          const [a, b] = await Promise.all([stays.get('a'), stays.get('b')]);
          await Promise.all([stays.put({ ...a, id: 'b' }), stays.put({ ...b, id: 'a' })]);
        }),
      );
      assert.equal(await stay(old, 'c', '04:30-05:00', '04:45-05:00'), 'stored');
      const conflicts = await today.evaluate(() => window.hotel.stays.conflicts());
      assert.deepEqual(
        conflicts.map(({ id, code, other }) => [id, code, other]),
        [['c', 'overlap', 'b']],
      );

      const remove = (tab: Tab) =>
        tab.evaluate(() =>
          window.hotel.rooms.delete('hall').catch((error: { code: string }) => error.code),
        );
      assert.deepEqual([await remove(old), await remove(today)], ['referenced', true]);
      assert.equal(await old.evaluate(() => window.hotel.stays.where({}).count()), 0);
    },
  );
});
