import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Frozen } from '../../releases/frozen.ts';
import { NO_GRACE, withBrowser } from '../harness.ts';
import type {} from '../pages/collections.ts';

/*
 * Goal: what an earlier release has stored opens whole: rows, constraints, offline copies and pending actions. Method: its
 * host was killed, and its guest has then made five edits offline. Today's pages open the stores of both.
 */

const TODAY = '/test/system/tabs/pages/collections.html';

type Booking = { id: string; room: string; from: string; to: string; code?: string; note?: string };

/** The release's page has declared a unique code, no overlap and a reference. This one must find them stored. */
async function open({ signaling, role }: { signaling: string; role: 'member' | 'guest' }) {
  const { actions, collection, outbox } = window.collections;
  const ring = await window.Tabring.join({ network: 'test', signaling, role });
  const validate = (value: unknown) => ({ value: value as Booking });
  const row = { '~standard': { version: 1, vendor: 'test', validate } } as never;
  const rooms = collection(ring, 'rooms', { row });
  const bookings = collection<Booking>(ring, 'bookings', {
    row,
    offline: role === 'guest',
  });
  actions(ring, 'desk', {
    annotate: (tx, id: string) =>
      bookings.in(tx).update(id, old => ({ ...old, note: `${old.note ?? ''}!` })),
  });
  const at = (hour: number): string => `2027-01-01T${String(hour).padStart(2, '0')}:00:00Z`;
  const outcome = (call: Promise<unknown>): Promise<string> =>
    call.then(
      () => 'done',
      (error: { code: string }) => error.code,
    );
  const club = {
    ...{ rooms, bookings, outcome, outbox: outbox(ring, { onError: () => {} }) },
    book: (id: string, hour: number, more: Partial<Booking> = {}) =>
      outcome(bookings.insert({ id, room: 'hall', from: at(hour), to: at(hour + 1), ...more })),
    list: (rows: readonly Booking[]) => rows.map(({ id, note = '' }) => id + note).sort(),
  };
  Object.assign(window, { club });
  return null as unknown as typeof club;
}

declare const club: Awaited<ReturnType<typeof open>>;

for (const release of ['10975ca3', '56a692f7'] as const) {
  describe(`collections that release ${release} has stored`, () => {
    it('open with their constraints, offline copies and pending actions', () =>
      withBrowser(NO_GRACE, async (browser, lab) => {
        const signaling = lab.signaling.url;
        const frozen = new Frozen(`${release}/bookings`);
        const start = async (owner: string, role: 'member' | 'guest') => {
          const tab = await browser.openTab(TODAY, await frozen.restoreBrowser(browser, owner));
          await tab.evaluate(open, { signaling, role });
          return tab;
        };

        const guest = await start('guest', 'guest');
        const local = await guest.evaluate(async () => ({
          rows: club.list(await club.bookings.localRows()),
          pending: club.outbox.state.pending.map(({ name }) => name.split('.')[1]),
        }));
        assert.deepEqual(local, {
          rows: ['a online', 'b offline!', 'd', 'e'],
          pending: ['insert', 'update', 'annotate', 'delete', 'insert'],
        });

        const host = await start('host', 'member');
        const rejected = await guest.evaluate(async () => {
          await club.outbox.flush();
          return club.outbox.state.rejected.map(
            ({ error }) => Reflect.get(error, 'code') as string,
          );
        });
        assert.deepEqual(rejected, ['not-found']);
        const found = await host.evaluate(async () => ({
          rows: club.list(await club.bookings.where({}).all()),
          refusals: [
            await club.book('x', 0),
            await club.book('x', 9, { code: 'a' }),
            await club.book('x', 9, { room: 'attic' }),
            await club.outcome(club.rooms.delete('hall')),
          ],
          freed: await club.book('x', 2, { code: 'c' }),
        }));
        assert.deepEqual(found, {
          rows: ['a online', 'b offline!', 'd'],
          refusals: ['overlap', 'duplicate', 'not-found', 'referenced'],
          freed: 'done',
        });
      }));
  });
}
