import { StrictMode, type ReactNode } from 'react';
import { createRoot } from 'react-dom/client';
import { connect } from 'tabring/client';
import { pageOptions } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { inWords } from '../frame/words.ts';
import { Club } from './club.tsx';
import { VERSION } from './data.ts';

const query = new URLSearchParams(location.search);
const root = createRoot(find('#rooms', HTMLElement));

/** The page that invitations lead to. It names the network and the address, but not the secret. */
function guestPage(network: string, address: string): string {
  const url = new URL(location.href);
  url.hash = '';
  url.searchParams.delete('device');
  url.searchParams.set('network', network);
  url.searchParams.set('address', address);
  return url.href;
}

async function asHost(): Promise<ReactNode> {
  const { ownNetwork, startHost } = await import('./host.ts');
  const options = pageOptions(await ownNetwork());
  find('#network', HTMLElement).textContent = options.network;
  const { client, address } = await startHost(options);
  return <Club client={client} link={guestPage(options.network, address)} isHost />;
}

async function asGuest(address: string): Promise<ReactNode> {
  const options = pageOptions('rooms');
  const { network, signaling } = options;
  document.title = `Guest · ${document.title}`;
  find('#network', HTMLElement).textContent = network;
  find('.lead b', HTMLElement).textContent = 'Join, and book a room.';
  // `device` lets several windows of one browser be different people.
  const device = query.get('device') || 'guest';
  const link = guestPage(network, address);
  if (signaling) {
    return (
      <Club
        client={await connect({ network, address, signaling, device, version: VERSION })}
        link={link}
      />
    );
  }
  // No gateway can be found, but a tab of the host's browser can run its own.
  const { isHosted, startHost } = await import('./host.ts');
  if (!isHosted(network)) {
    throw new Error(
      'This page has no signaling server, so the link works only in the browser that made it.',
    );
  }
  return <Club client={(await startHost(options, device)).client} link={link} />;
}

async function start(): Promise<ReactNode> {
  if (!isSecureContext) {
    throw new Error('It needs https or localhost, to sign with its device key.');
  }
  const address = query.get('address');
  if (address === null) return asHost();
  if (!/^[0-9a-f]{40}$/.test(address)) {
    throw new Error('This link is incomplete. Ask for it again.');
  }
  return asGuest(address);
}

root.render(<p className="hint">Connecting…</p>);
start().then(
  page => root.render(<StrictMode>{page}</StrictMode>),
  (error: unknown) => root.render(<p role="alert">Rooms cannot start. {inWords(error)}</p>),
);
