import { Tabring } from 'tabring';
import { connect } from 'tabring/client';
import { collection, outbox, sql } from 'tabring/collections';
import { allow, serve } from 'tabring/gateway';
import * as v from 'valibot';

// `?version=1` stands for the deployment that renames `room` to `place`. With `?address=` the page is a client.
const query = new URLSearchParams(location.search);
const [version, address] = [Number(query.get('version')), query.get('address')];
const field = version === 0 ? 'room' : 'place';

const store = address
  ? await connect({ network: 'club', address, version, signaling: 'https://signaling.invalid/' })
  : await Tabring.join({ network: 'club', secret: 'known to the peers only' });

const bookings = collection(store, 'bookings', {
  row: v.object({ id: v.string(), [field]: v.string(), from: v.number(), to: v.number() }),
  noOverlap: { slot: { equal: [field], from: 'from', to: 'to' } },
  offline: query.has('offline'),
  ...(version > 0 && { version, upgrade: ({ room, ...rest }) => ({ ...rest, place: room }) }),
});

const box = outbox(store, { onError: () => {} });

const outcome = call =>
  call.then(
    () => 'done',
    error => error.code,
  );

window.app = {
  async serve() {
    await bookings.ready();
    const rules = [allow(bookings, { read: 'reader', insert: 'writer', update: 'writer' })];
    const gateway = await serve(store, { version, rules, onError: () => {} });
    const { secret } = await gateway.create().then(() => gateway.invite({ level: 'writer' }));
    return { address: gateway.address, secret };
  },
  accept: secret => outcome(store.accept(secret, { timeoutMs: 30_000 })),
  load: async () => (await bookings.localRows()).length,
  book: (id, room, from) => outcome(bookings.insert({ id, [field]: room, from, to: from + 1 })),
  move: (id, room) => outcome(bookings.update(id, { [field]: room })),
  list: room => outcome(bookings.where({ [field]: room }).all()),
  async all() {
    const rows = await sql`SELECT * FROM ${bookings}`;
    return rows.map(row => [row.id, row[field], row.from].map(String).join(' '));
  },
  violations: async () => (await bookings.violations()).length,
  outbox() {
    const { pending, rejected, error } = box.state;
    const refused = rejected.map(each => `${each.args.id} ${each.error.code}`);
    return { pendingCount: pending.length, rejected: refused, error: error?.code ?? null };
  },
};
