import type { Client } from 'tabring/client';
import { invitationLink } from 'tabring/client/elements';
import { pageOptions } from '../frame/address.ts';
import { adviceFor } from '../frame/invitation-advice.ts';
import { newId } from './data.ts';
import { useChanges } from './parts.tsx';

const { signaling } = pageOptions('rooms');

/** The same link, for a new identity in this browser. */
export function asAnotherPerson(link: string): string {
  const url = new URL(link);
  url.searchParams.set('device', newId().slice(0, 8));
  return url.href;
}

export function HostBar({ client, club, link }: { client: Client; club: string; link: string }) {
  const { run, problem } = useChanges();
  return (
    <div className="host">
      <button className="button" onClick={() => run(openGuest(client, club, link))}>
        Open a guest’s window
      </button>
      <p className="hint">
        Then remove the guest under Members
        {signaling && ', or close this tab and let the guest work offline'}.
      </p>
      {problem}
    </div>
  );
}

async function openGuest(client: Client, club: string, link: string): Promise<void> {
  // Before the invitation exists, because browsers open windows only right after a click.
  const guest = open('', '_blank', 'popup,width=560,height=800');
  if (!guest) {
    throw new Error(
      'The browser has blocked the window. Press Invite, and open the link in a new tab.',
    );
  }
  try {
    const { secret } = await client.groups.invite(club, { level: 'writer' });
    guest.location.replace(invitationLink(asAnotherPerson(link), secret));
  } catch (error) {
    guest.close();
    throw error;
  }
}

/** Says where invitation links do not work. */
export function LinkHint() {
  if (!signaling) {
    return (
      <p className="hint">This page has no signaling server, so links work only in this browser.</p>
    );
  }
  if (adviceFor(new URL(location.href), location.origin, signaling).length === 0) return null;
  return (
    <p className="hint">
      Links work only on this computer. Other devices need the demo on an https address.
    </p>
  );
}
