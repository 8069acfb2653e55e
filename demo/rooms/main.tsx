import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { useClient } from 'tabring/react';
import { pageOptions } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { Club } from './club.tsx';
import { VERSION } from './data.ts';
import { messageOf } from './parts.tsx';

const query = new URLSearchParams(location.search);
const root = createRoot(find('#rooms', HTMLElement));

function Problem({ error }: { error: unknown }) {
  return <p role="alert">Rooms cannot start: {messageOf(error)}</p>;
}

/** The page that invitations lead to. It names the network and the address, but not the secret. */
function guestPage(network: string, address: string): string {
  const url = new URL(location.href);
  url.hash = '';
  url.searchParams.delete('device');
  url.searchParams.set('network', network);
  url.searchParams.set('address', address);
  return url.href;
}

function Guest({ address }: { address: string }) {
  const { network, signaling } = pageOptions('rooms');
  // `device` lets several windows of one browser be different people.
  const device = query.get('device') ?? 'guest';
  const { client, error } = useClient({ network, address, signaling, device, version: VERSION });
  if (client) return <Club client={client} link={guestPage(network, address)} />;
  return error ? <Problem error={error} /> : <p className="hint">Connecting…</p>;
}

async function start(): Promise<void> {
  if (!isSecureContext) throw new Error('it needs https or localhost, to sign with its device key.');
  const address = query.get('address');
  const name = find('#network', HTMLElement);
  if (address !== null) {
    name.textContent = pageOptions('rooms').network;
    return root.render(
      <StrictMode>
        <Guest address={address} />
      </StrictMode>,
    );
  }
  root.render(<p className="hint">Starting the gateway…</p>);
  // Guests do not load the ring or the rules.
  const { ownNetwork, startHost } = await import('./host.ts');
  const options = pageOptions(await ownNetwork());
  name.textContent = options.network;
  const host = await startHost(options);
  const link = guestPage(options.network, host.address);
  root.render(
    <StrictMode>
      <Club client={host.client} link={link} host={{ hasSignaling: !!options.signaling }} />
    </StrictMode>,
  );
}

start().catch((error: unknown) => root.render(<Problem error={error} />));
