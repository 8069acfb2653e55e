import { Tabring } from '../../../../src/index.ts';
import { connect } from '../../../../src/services/access/client/index.ts';
import { allow, serve } from '../../../../src/services/access/gateway/index.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';

/*
 * An application that knows nothing of tests: it names the servers of its production, which do not exist. With
 * `?address=` it is a client, otherwise a peer. With `?unshared` it names no server.
 */
const PRODUCTION = {
  network: 'notes',
  ...(location.search !== '?unshared' && { signaling: 'https://signaling.invalid/' }),
};

const query = new URLSearchParams(location.search);
const address = query.get('address');
const mayContinue = query.has('mayContinue');

async function open() {
  const store = address
    ? await connect({ ...PRODUCTION, address, url: 'wss://gateway.invalid/' })
    : await Tabring.join({ ...PRODUCTION, secret: 'known to the peers only', mayContinue });
  const notes = collection<{ id: string }>(store, 'notes', { offline: true });
  let shown = '';
  notes.where({}).observe(rows => (shown = rows.map(({ id }) => id).join()), { optimistic: true });
  return {
    store,
    shown: () => shown,
    add: async (id: string) => void (await notes.insert({ id })),
    pendingCount: () => outbox(store).state.pending.length,
    async serve() {
      const rules = [allow(notes, { read: 'visitor', insert: 'writer' })];
      const gateway = await serve(store as Tabring, { rules, onError: () => {} });
      const { address } = await gateway.create();
      return { address, secret: (await gateway.invite({ level: 'writer' })).secret };
    },
  };
}

declare global {
  interface Window {
    notesApp: ReturnType<typeof open>;
  }
}

window.notesApp = open();
