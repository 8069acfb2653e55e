import { Tabring } from 'tabring';
import type { Client } from 'tabring/client';
import type { PageOptions } from '../frame/address.ts';
import { openDb, today } from './data.ts';
import { serveRooms } from './rules.ts';

/** A trusted tab: a peer of the ring, a gateway, and an admin's client of that gateway. */
export interface Host {
  readonly client: Client;
  readonly address: string;
}

/** A random value that all host's tabs of this browser share. Call it under a lock. */
function kept(name: string): string {
  const value = localStorage.getItem(name) ?? crypto.randomUUID();
  localStorage.setItem(name, value);
  return value;
}

/** Each browser hosts its own club, unless the page's URL names the network. */
export function ownNetwork(): Promise<string> {
  return navigator.locks.request('rooms', () => `rooms-${kept('rooms network').slice(0, 8)}`);
}

export async function startHost(options: PageOptions): Promise<Host> {
  // Without a secret, a guest could join the ring as a peer, whom no rule binds.
  const secret = await navigator.locks.request('rooms', () => kept('rooms secret'));
  const ring = await Tabring.join({ ...options, secret });
  const gateway = await serveRooms(ring);
  // Two tabs that open together must not both make this browser's device an admin.
  return navigator.locks.request('rooms', async () => {
    const { address } = await gateway.create();
    const client = await gateway.connect();
    if (client.user.level === 'visitor') {
      await client.accept((await gateway.invite({ level: 'admin' })).secret);
      addSamples(client);
    }
    return { client, address };
  });
}

function addSamples(client: Client): void {
  const { club } = openDb(client);
  const day = today();
  club.book({ id: 'choir', room: 'Hall', day, from: 18, to: 20, title: 'Choir practice' });
  club.book({ id: 'repair', room: 'Workshop', day, from: 14, to: 17, title: 'Repair café' });
}
