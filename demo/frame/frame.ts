import type { JoinOptions, Tabring } from 'tabring';
import { peerColour, peerName, RingStatusElement, TabRing } from 'tabring/elements';
import { pageOptions, type PageOptions } from './address.ts';
import { find } from './find.ts';
import { openInvitation } from './invitation.ts';
import { followVersions } from './new-version.ts';
import { followWaiting, showRoom } from './waiting.ts';

/** Connects the buttons of the header, names the room there, and the network in the footer. */
export function startFrame({ network, signaling }: PageOptions): void {
  find('#network', HTMLElement).textContent = network;
  for (const link of document.querySelectorAll<HTMLAnchorElement>('.open-tab')) {
    link.href = location.href;
  }
  find('#invite', HTMLButtonElement).addEventListener('click', () => openInvitation(signaling));
  showRoom();
}

/** Shows the name and the status of this tab's peer in the header. */
export function showPeer(ring: Tabring): void {
  showName(ring);
  // A page that returns from the back/forward cache is a new peer if another tab has taken its replicas over.
  ring.on('statuschange', () => showName(ring));

  const status = find('ring-status', RingStatusElement);
  // Inside a `<tab-ring>` the element finds the ring by itself.
  if (status.closest('tab-ring') === null) status.ring = ring;
  followWaiting(ring);
  followVersions(ring);
}

function showName(ring: Tabring): void {
  const label = find('#own-name', HTMLElement);
  const former = label.textContent;
  const name = peerName(ring.id);

  label.textContent = name;
  label.style.color = peerColour(ring.id);
  if (former) document.title = document.title.replace(former, name);
}

/**
 * Starts the frame, and joins with the page's `<tab-ring>`. Its events fire after this function has returned. Pages that
 * show how the ring works ask for spread placement: by default one tab would hold all replicas of its browser.
 */
export function joinPage(
  defaultNetwork: string,
  more: Pick<JoinOptions, 'placement' | 'replicationDegree'> = {},
): TabRing {
  const options = pageOptions(defaultNetwork);
  const element = find('tab-ring', TabRing);
  startFrame(options);
  element.addEventListener('ringready', ({ ring }) => showPeer(ring));
  return Object.assign(element, options, more);
}
