/* Knows whether this page waits for its data, says so below the navigation, and offers a room instead. */
import { html, render, type TemplateResult } from 'lit';
import type { Tabring, TabringError } from 'tabring';
import { find } from './find.ts';
import { addressWithoutRoom, newRoomAddress, room } from './room.ts';

const AWAY = 'This page waits for its data, which is in another browser.';
const DAMAGED = 'Some of this page’s data is damaged.';

const notice = Object.assign(document.createElement('div'), { id: 'room' });
const listeners = new Set<() => void>();

let followed: Tabring | undefined;
let reason: string | null = null;

/** Why nothing can be changed now, as a sentence. Null while the page does not wait. */
export function whyWaiting(): string | null {
  return reason;
}

export function onWaitingChange(listener: () => void): void {
  listeners.add(listener);
}

/** For the option `onObstacle`: a browser without data has no ring while it waits. */
export function noteObstacle({ code }: TabringError): void {
  // The peers that the tour adds have the same options, and do not speak for the page.
  if (followed && followed.status !== 'left') return;

  setReason(code === 'data-away' ? AWAY : null);
}

export function followWaiting(ring: Tabring): void {
  followed = ring;

  const update = (): void => {
    if (ring === followed) setReason(reasonOf(ring));
  };
  for (const type of ['ringchange', 'statuschange', 'problem'] as const) ring.on(type, update);
  update();
}

function reasonOf(ring: Tabring): string | null {
  const { status, missing } = ring;
  // Most changes of a working ring end here, without the cost of a snapshot.
  const isWorking = missing === null && (status === 'joined' || status === 'alone');
  if (isWorking || status === 'left') return null;

  const { vault, dataAway } = ring.snapshot();
  // The data of a vault is on the server, and `<ring-status>` explains its waits.
  if (vault) return null;
  if (dataAway) return AWAY;

  if (missing === null) return null;
  return missing.peers.length > 0 ? AWAY : DAMAGED;
}

function setReason(next: string | null): void {
  if (next === reason) return;

  reason = next;
  showRoom();
  for (const listener of listeners) listener();
}

/** Offers a new room while the page waits. Otherwise it names the current one, unless `?network=` overrides that. */
export function showRoom(): void {
  if (!notice.isConnected) find('ring-status', HTMLElement).after(notice);

  const isInRoom = room !== null && !new URLSearchParams(location.search).get('network');
  notice.hidden = reason === null && !isInRoom;
  notice.classList.toggle('advice', reason !== null);
  if (!notice.hidden) render(reason === null ? renderRoom() : renderOffer(reason), notice);
}

function renderOffer(why: string): TemplateResult {
  return html`<p>
      <b>${why}</b> You can try all pages of the demo in a room of your own, with new data. The old
      data stays at this address.
    </p>
    <a class="button" href=${newRoomAddress()}>Start your own room</a>`;
}

function renderRoom(): TemplateResult {
  return html`<p class="hint">
    This room has its own data. To come back, keep its address.
    <a href=${addressWithoutRoom().href}>Leave the room</a>
  </p>`;
}
