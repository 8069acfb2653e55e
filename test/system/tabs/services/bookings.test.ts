import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import type { Collection } from '../../../../src/services/collections/index.ts';
import { isLong, long } from '../../../support/scale.ts';
import { Lab, WEBRTC_ONLY, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { untilPerfect } from '../rings.ts';

const PAGE = '/test/system/tabs/pages/collections.html';

const PAIR_COUNT = isLong ? 100 : 4;
/** Pairs at the same time, each in a room of its own. */
const ROUND_SIZE = 4;

type Booking = { id: string; room: string; from: number; to: number };
type Way = 'action' | 'noOverlap';

declare global {
  interface Window {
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

// `demo/rooms.test.ts` gives a room to one of two guests.
long(describe)('bookings in real tabs', () => {
  let lab: Lab;
  let browser: TabBrowser;

  async function open(
    owner: TabBrowser,
    context: BrowserContext,
    options: Parameters<typeof openClub>[0],
  ) {
    const tab = await owner.openTab(PAGE, context);
    await tab.waitFor(() => 'collections' in window);
    await tab.evaluate(openClub, options);
    return tab;
  }

  before(async () => {
    lab = await Lab.start(WEBRTC_ONLY);
    browser = await lab.launch();
  });
  after(() => lab.close());

  it('confirm exactly one of two overlapping ones, in two browsers 100 ms apart', async () => {
    const tabs: Tab[] = [];
    // Contexts share nothing, so they meet over WebRTC as two browsers do.
    for (const owner of [browser, isLong ? await lab.launch() : browser]) {
      const context = await owner.newContext();
      await context.addInitScript(SLOW_LINE);
      tabs.push(await open(owner, context, { network: 'club', signaling: lab.signaling.url }));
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
});
