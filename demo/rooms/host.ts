import { Tabring, type TabringError } from 'tabring';
import type { Client } from 'tabring/client';
import { explainError, RingStatusElement } from 'tabring/elements';
import type { Gateway } from 'tabring/gateway';
import type { PageOptions } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { followWaiting } from '../frame/waiting.ts';
import { firstClub } from './first-club.ts';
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

/** Replaces the hint "Connecting…". */
function showObstacle(obstacle: TabringError): void {
  const { title, advice } = explainError(obstacle);
  find('#rooms .hint', HTMLElement).textContent = `${title}. ${advice}`;
}

/** Without `device`, the client is the host, who is an admin. */
export async function startHost(options: PageOptions, device?: string): Promise<Host> {
  // Without a secret, a guest could join the ring as a peer, whom no rule binds.
  const ring = await Tabring.join({
    ...options,
    onObstacle(obstacle): void {
      showObstacle(obstacle);
      if (!device) options.onObstacle?.(obstacle);
    },
    secret: await kept(`rooms secret ${options.network}`),
  });
  find('ring-status', RingStatusElement).ring = ring;
  // A guest's link names one network.
  if (!device) followWaiting(ring);
  // oxlint-disable-next-line no-console -- The gateway goes on after these errors, such as a lost signaling server.
  const onError = console.warn;
  // Two tabs that open together must not both found a club, or make this browser's device an admin.
  return navigator.locks.request(`rooms start ${options.network}`, async () => {
    const club = await firstClub(ring, onError);
    const gateway = await serveRooms(ring, club, onError);
    const { address } = await gateway.create();
    const client = await (device ? gateway.connect({ device }) : connectAdmin(gateway, club));
    return { client, address };
  });
}

/** A peer can always invite an admin, also after another admin has removed the host. */
async function connectAdmin(gateway: Gateway, club: string): Promise<Client> {
  let client = await gateway.connect();
  if (client.user.isRemoved) {
    await client.forget({ force: true });
    client = await gateway.connect();
  }
  if (client.user.id === null) await client.accept(await gateway.invite({ level: 'admin' }));
  const { id, groups } = client.user;
  if (id !== null && Object.keys(groups).length === 0) {
    await gateway.groups.setLevel(club, id, 'admin');
    await client.groups.list(); // Its answer follows the new user.
  }
  return client;
}
