import { peerName, TabRing } from 'tabring/elements';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { ACCOUNTS } from './bank.ts';
import { BankPage } from './page.ts';

function option(account: string): HTMLOptionElement {
  return new Option(account, account);
}

/** Tabs that are opened from this one start with automatic transfers on. */
function linkToOthers(): void {
  const other = new URL(location.href);
  other.searchParams.delete('ended');
  other.hash = '';
  find('#again', HTMLAnchorElement).href = other.href;
  other.searchParams.set('automatic', '');
  for (const link of document.querySelectorAll<HTMLAnchorElement>('.open-tab')) {
    link.href = other.href;
  }
}

/** Shows the page of a killed tab, which has no peer. */
function showEnd(peer: TabRing): void {
  document.title = 'Killed · tabring';
  const page = document.createElement('div');
  page.className = 'page';
  page.append(...peer.childNodes);
  for (const live of page.querySelectorAll('ring-status, #invite')) live.remove();
  peer.replaceWith(page);
}

/** The buttons need a ring. */
function setUsable(isUsable: boolean): void {
  for (const selector of ['#transfer button', '#kill']) {
    find(selector, HTMLButtonElement).disabled = !isUsable;
  }
}

function start(): void {
  const query = new URLSearchParams(location.search);
  if (query.has('ended')) {
    linkToOthers();
    return showEnd(find('tab-ring', TabRing));
  }
  const peer = joinPage('bank');
  linkToOthers();
  find('#automatic', HTMLInputElement).checked = query.has('automatic');
  find('#from', HTMLSelectElement).append(...ACCOUNTS.map(option));
  find('#to', HTMLSelectElement).append(...ACCOUNTS.map(option));
  find('#to', HTMLSelectElement).selectedIndex = 1;

  let work = new AbortController();
  peer.addEventListener('ringready', ({ ring }) => {
    document.title = `${peerName(ring.id)} · bank · tabring`;
    work.abort();
    work = new AbortController();
    setUsable(true);
    void new BankPage(find, ring, work.signal).run();
  });
  peer.addEventListener('ringerror', () => {
    work.abort();
    setUsable(false);
  });
}

start();
