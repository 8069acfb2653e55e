import * as v from 'valibot';
import { actions, collection, outbox } from '../../../../../src/services/collections/index.ts';
import type { Tabring, Transaction } from '../../../../../src/index.ts';

const LEDGER = v.object({ id: v.string(), entries: v.array(v.string()) });
const SEAT = v.object({ id: v.number(), token: v.string() });
const NOTE = v.object({
  id: v.string(),
  slug: v.optional(v.string()),
  ann: v.optional(v.string()),
  bob: v.optional(v.string()),
  cy: v.optional(v.string()),
  copy: v.optional(v.string()),
});

/** `token` is unique among all actions, and `who` is the browser that has called it. */
export type Entry = { readonly who: string; readonly token: string };

export type App = ReturnType<typeof openApp>;

/** `around` wraps each run of a named action. */
export function openApp(
  ring: Tabring,
  around: (tx: Transaction, run: () => Promise<void>) => Promise<void> = (_tx, run) => run(),
) {
  const ledgers = collection(ring, 'ledgers', { row: LEDGER, offline: true });
  const seats = collection(ring, 'seats', { row: SEAT, offline: true });
  const notes = collection(ring, 'notes', { row: NOTE, unique: { slug: ['slug'] }, offline: true });
  /** Not idempotent: a second commit shows as a second entry. */
  const append = async (tx: Transaction, { who, token }: Entry): Promise<void> => {
    const { entries = [] } = (await ledgers.in(tx).get(who)) ?? {};
    await ledgers.in(tx).put({ id: who, entries: [...entries, token] });
  };
  const calls = actions(ring, 'app', {
    append: (tx, entry: Entry) => around(tx, () => append(tx, entry)),
    /** Writes before it throws, so that a rejection has something to take back. */
    book: (tx, entry: Entry & { readonly seat: number }) =>
      around(tx, async () => {
        await append(tx, entry);
        if (await seats.in(tx).get(entry.seat)) throw new Error('taken');
        await seats.in(tx).insert({ id: entry.seat, token: entry.token });
      }),
  });
  return { ring, ledgers, seats, notes, calls, outbox: outbox(ring) };
}
