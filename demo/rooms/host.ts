import { Tabring } from 'tabring';
import type { Client } from 'tabring/client';
import { RingStatusElement } from 'tabring/elements';
import type { Gateway } from 'tabring/gateway';
import type { PageOptions } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { CLUB, openDb, today } from './data.ts';
import { serveRooms } from './rules.ts';

/** A trusted tab: a peer of the ring, a gateway, and a client of that gateway. */
export interface Host {
  readonly client: Client;
  readonly address: string;
}

/** A random value that all host's tabs of this browser share. */
function kept(name: string): Promise<string> {
  return navigator.locks.request(name, () => {
    const value = localStorage.getItem(name) ?? crypto.randomUUID();
    localStorage.setItem(name, value);
    return value;
  });
}

/** Each browser hosts its own club, unless the page's URL names the network. */
export async function ownNetwork(): Promise<string> {
  return `rooms-${(await kept('rooms network')).slice(0, 8)}`;
}

export function isHosted(network: string): boolean {
  return localStorage.getItem(`rooms secret ${network}`) !== null;
}

/** Without `device`, the client is the host, who is an admin. */
export async function startHost(options: PageOptions, device?: string): Promise<Host> {
  // Without a secret, a guest could join the ring as a peer, whom no rule binds.
  const ring = await Tabring.join({
    ...options,
    secret: await kept(`rooms secret ${options.network}`),
  });
  find('ring-status', RingStatusElement).ring = ring;
  // oxlint-disable-next-line no-console -- The gateway goes on after these errors, such as a lost signaling server.
  const gateway = await serveRooms(ring, console.warn);
  // Two tabs that open together must not both make this browser's device an admin.
  return navigator.locks.request(`rooms start ${options.network}`, async () => {
    if (gateway.status === 'no-address') await addSamples(ring);
    const { address } = await gateway.create();
    const client = await (device ? gateway.connect({ device }) : connectAdmin(gateway));
    return { client, address };
  });
}

/** A peer can always invite an admin, also after another admin has removed the host. */
async function connectAdmin(gateway: Gateway): Promise<Client> {
  let client = await gateway.connect();
  if (client.user.isRemoved) {
    await client.forget();
    client = await gateway.connect();
  }
  if (client.user.id === null) await client.accept(await gateway.invite({ level: 'admin' }));
  return client;
}

function addSamples(ring: Tabring): Promise<void> {
  const { bookings, comments } = openDb(ring);
  const common = { who: CLUB, day: today() };
  const text = 'Welcome. The key to the Workshop hangs beside the kitchen door.';
  return ring.transaction(async tx => {
    await bookings
      .in(tx)
      .put({ ...common, id: 'choir', room: 'Hall', from: 18, to: 20, title: 'Choir practice' });
    await bookings
      .in(tx)
      .put({ ...common, id: 'repair', room: 'Workshop', from: 14, to: 17, title: 'Repair café' });
    await comments
      .in(tx)
      .put({ id: 'welcome', who: CLUB, at: new Date().toISOString(), text, hasPhoto: false });
  });
}
