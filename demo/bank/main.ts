import type { Tabring } from 'tabring';
import { peerName } from 'tabring/elements';
import { pageOptions } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { ownCommits } from '../frame/own-commits.ts';
import { showEndIfKilled } from '../frame/sudden-end.ts';
import { Picture } from '../tour/picture.ts';
import { Tour, type Written } from '../tour/tour.ts';
import { traced } from '../tour/traced.ts';
import { ACCOUNTS, Bank, keyOf } from './bank.ts';
import { BankPage } from './page.ts';

/** The tour draws the replicas of an account on four peers. */
const OPTIONS = { placement: 'spread', replicationDegree: 4 } as const;
const TOUR_AMOUNT = 10;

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

/** Pays Ada from the first account that can afford it. If she has all the money, she pays Ben. */
async function moveMoney(ring: Tabring): Promise<Written> {
  const bank = new Bank(ring);
  await bank.open();
  for (const from of ACCOUNTS.toReversed()) {
    const to = from === 'Ada' ? 'Ben' : 'Ada';
    const transfer = (): Promise<boolean> => bank.transfer({ from, to, amount: TOUR_AMOUNT });
    const { result: isDone, commit } = await traced(ring, key => key === keyOf(to), transfer);
    if (isDone) return { subject: `A transfer of ${TOUR_AMOUNT} from ${from} to ${to}`, commit };
  }
  throw new Error('No account has enough money.');
}

function start(): void {
  const query = new URLSearchParams(location.search);
  const peer = joinPage('bank', OPTIONS);
  const picture = new Picture('commit');
  const join = { ...pageOptions('bank'), ...OPTIONS };
  new Tour(peer, { join, picture, key: keyOf('Ada'), write: moveMoney }).start();
  find('#transfer', HTMLFormElement).addEventListener('submit', () => picture.show('commit'));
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
    picture.commits.source = ownCommits(ring);
    void new BankPage(find, ring, work.signal).run();
  });
  peer.addEventListener('ringerror', () => {
    work.abort();
    setUsable(false);
  });
}

if (!showEndIfKilled()) start();
