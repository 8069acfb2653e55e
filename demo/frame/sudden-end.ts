/*
 * Kills this tab on demand. A page that uses this module links `sudden-end.css`, and says in a
 * `<section id="ended">` before its `<main>` what has happened.
 */
import { TabRing } from 'tabring/elements';
import { find } from './find.ts';

/** A tab that is alone sends no messages, and is killed after this time. */
const WAIT_MS = 500;

let isEnding = false;

/**
 * Simulates a crash: lets `messageCount` more WebRTC messages through, then drops everything, including the goodbye
 * of a closing page, and loads the page's notice. Only the first call counts.
 */
export function endSuddenly(messageCount = 0): void {
  if (isEnding) return;
  isEnding = true;
  const { send } = RTCDataChannel.prototype;
  let leftCount = messageCount;
  let isOver = false;
  const end = (): void => {
    if (isOver) return;
    isOver = true;
    leftCount = 0;
    BroadcastChannel.prototype.postMessage = () => undefined;
    // Capturing listeners run first, so the library's listener is never called.
    addEventListener('pagehide', event => event.stopImmediatePropagation(), { capture: true });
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
  const peer = find('tab-ring', TabRing);
  const page = document.createElement('div');
  page.className = 'page';
  page.append(...peer.childNodes);
  for (const live of page.querySelectorAll('ring-status, #invite')) live.remove();
  peer.replaceWith(page);
  return true;
}
