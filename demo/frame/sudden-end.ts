/*
 * Kills this tab on demand. A page that uses this module links `sudden-end.css`, and says in a
 * `<section id="ended">` before its `<main>` what has happened.
 */
import { TabRing } from 'tabring/elements';
import { find } from './find.ts';

/** A tab that is alone sends no messages, and is killed after this time. */
const WAIT_MS = 500;

let isEnding = false;
let isOver = false;

// A killed tab neither asks whether it may leave, nor says goodbye. These listeners are added before the library's,
// because Chromium calls those of a window in that order, capturing or not.
for (const type of ['beforeunload', 'pagehide']) {
  const silence = (event: Event): void => {
    if (isOver) event.stopImmediatePropagation();
  };
  addEventListener(type, silence, { capture: true });
}

/**
 * Simulates a crash: lets `messageCount` more WebRTC messages through, then drops everything, including the goodbye
 * of a closing page, and loads the page's notice. Only the first call counts.
 */
export function endSuddenly(messageCount = 0): void {
  if (isEnding) return;
  isEnding = true;
  const { send } = RTCDataChannel.prototype;
  let leftCount = messageCount;
  const end = (): void => {
    if (isOver) return;
    isOver = true;
    leftCount = 0;
    BroadcastChannel.prototype.postMessage = () => undefined;

    // The page must not look alive while the next one loads, or if the visitor stops that.
    removeLiveControls();
    location.replace('#ended');

    const address = new URL(location.href);
    address.searchParams.set('ended', '');
    address.hash = 'ended';
    location.replace(address);
  };
  RTCDataChannel.prototype.send = function (this: RTCDataChannel, data: unknown): void {
    if (leftCount-- > 0) send.call(this, data as ArrayBufferView<ArrayBuffer>);
    else end();
  };
  if (messageCount === 0) end();
  else setTimeout(end, WAIT_MS);
}

/** In a tab that was killed, completes the notice and returns true. The page must then not join its ring. */
export function showEndIfKilled(): boolean {
  const address = new URL(location.href);
  if (!address.searchParams.has('ended')) return false;
  address.searchParams.delete('ended');
  address.hash = '';
  document.title = 'Killed · tabring';

  const again = document.createElement('a');
  again.className = 'button';
  again.textContent = 'Open this tab again';
  find('#ended', HTMLElement).append(again);
  for (const link of [again, ...document.querySelectorAll<HTMLAnchorElement>('.open-tab')]) {
    link.href = address.href;
  }

  // The notice leaves the `<tab-ring>`, which would show that it has no network.
  removeLiveControls();
  const peer = find('tab-ring', TabRing);
  const page = document.createElement('div');
  page.className = 'page';
  page.append(...peer.childNodes);
  peer.replaceWith(page);
  return true;
}

function removeLiveControls(): void {
  for (const live of document.querySelectorAll('ring-status, #invite')) live.remove();
}
