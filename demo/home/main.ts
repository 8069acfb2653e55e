import type { Tabring } from 'tabring';
import { explainError, peerName, RingStore } from 'tabring/elements';
import { pageOptions } from '../frame/address.ts';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { ownCommits } from '../frame/own-commits.ts';
import { onWaitingChange, whyWaiting } from '../frame/waiting.ts';
import { Picture } from '../tour/picture.ts';
import { Tour } from '../tour/tour.ts';
import { beginningWith } from './commit-feed.ts';
import { offerSnapshots } from './snapshots.ts';
import { Theatre } from './theatre.ts';
import { answerSummaries, showTogether } from './together.ts';

/** A ring cannot list its keys, so the page stores the list as a value. */
const LIST_KEY = 'demo/keys';
const FIRST_KEY = 'greeting';
/** The tour draws the replicas of a key on four peers. */
const OPTIONS = { placement: 'spread', replicationDegree: 4 } as const;

const element = joinPage('demo', OPTIONS);
const picture = new Picture('ring');
const theatre = new Theatre(commit => {
  if (!element.ring) return;
  // A new source is shown at once, also while an earlier commit is still being played.
  picture.commits.source = beginningWith(commit, ownCommits(element.ring, LIST_KEY));
});
const store = find('ring-store', RingStore);
const fallback = find('.fallback', HTMLElement);

find('#signaling', HTMLElement).textContent = element.signaling
  ? `signaling server ${element.signaling}`
  : 'no signaling server, so only tabs of this browser can join';

offerSnapshots(() => element.ring);

onWaitingChange(() => {
  find('#summary', HTMLElement).hidden = whyWaiting() !== null && !element.ring;
});

new Tour(element, {
  join: { ...pageOptions('demo'), ...OPTIONS },
  picture,
  key: '',
  write: () => theatre.race(),
  async onAdded(peer): Promise<void> {
    answerSummaries(peer.ring, { isTab: false });
    await theatre.admit(peer);
  },
}).start();

store.keys = [FIRST_KEY];
// The first click on Store has something to store.
void store.updateComplete.then(() => {
  for (const field of store.renderRoot.querySelectorAll<HTMLInputElement>('[placeholder]')) {
    field.value ||= field.placeholder;
  }
});
store.addEventListener('keyselect', ({ key }) => {
  picture.view.key = key;
  picture.show('ring');
});
store.addEventListener('keyschange', ({ keys }) => {
  element.ring?.put(LIST_KEY, keys).catch((error: unknown) => {
    find('#keys-hint', HTMLElement).textContent =
      `The list of keys was not shared with the other tabs. ${explainError(error).advice}`;
  });
});

function followKeys(ring: Tabring): void {
  ring.observe(
    LIST_KEY,
    keys => {
      // The form can store any text under this key, too.
      if (Array.isArray(keys)) store.keys = keys.filter(key => typeof key === 'string');
    },
    { localFirst: true },
  );
}

element.addEventListener('ringready', ({ ring }) => {
  // The name tells which tab of the browser is which dot on the ring.
  document.title = `${peerName(ring.id)} · tabring`;
  fallback.hidden = true;
  picture.commits.source = ownCommits(ring, LIST_KEY);
  theatre.open(ring);
  followKeys(ring);
  showTogether(ring);
});
element.addEventListener('ringerror', ({ error }) => {
  document.title = 'tabring';
  fallback.hidden = !error.code.startsWith('store-');
});

const inMemory = new URL(location.href);
inMemory.searchParams.set('store', 'memory');
find('#in-memory', HTMLAnchorElement).href = inMemory.href;
