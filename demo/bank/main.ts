import { peerName, RingTransaction } from 'tabring/elements';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { ownCommits } from '../frame/own-commits.ts';
import { showEndIfKilled } from '../frame/sudden-end.ts';
import { ACCOUNTS } from './bank.ts';
import { BankPage } from './page.ts';

function option(account: string): HTMLOptionElement {
  return new Option(account, account);
}

/** Tabs that are opened from this one start with automatic transfers on. */
function linkToOthers(): void {
  const other = new URL(location.href);
  other.searchParams.set('automatic', '');
  for (const link of document.querySelectorAll<HTMLAnchorElement>('.open-tab')) {
    link.href = other.href;
  }
}

/** The buttons need a ring. */
function setUsable(isUsable: boolean): void {
  for (const selector of ['#transfer button', '#kill']) {
    find(selector, HTMLButtonElement).disabled = !isUsable;
  }
}

function start(): void {
  const query = new URLSearchParams(location.search);
  const peer = joinPage('bank', { placement: 'spread', mayContinue: false });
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
    find('ring-transaction', RingTransaction).source = ownCommits(ring);
    void new BankPage(find, ring, work.signal).run();
  });
  peer.addEventListener('ringerror', () => {
    work.abort();
    setUsable(false);
  });
}

if (!showEndIfKilled()) start();
