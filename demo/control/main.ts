import type { Tabring } from 'tabring';
import { peerName } from 'tabring/elements';
import { RingInspector, RingLoops } from 'tabring/management/elements';
import { find } from '../frame/find.ts';
import { joinPage } from '../frame/frame.ts';
import { showEndIfKilled } from '../frame/sudden-end.ts';
import { HotelView } from './hotel-view.ts';
import { startTab } from './managed-tab.ts';
import { Room, type Action } from './room.ts';
import { SimulatedTabs } from './simulated-tabs.ts';

const SIMULATED_COUNT_MAX = 200;

/** The loop that answers each problem. */
const LOOPS: Readonly<Record<Action, string>> = {
  overload: 'overload',
  pause: 'reliability',
  flood: 'protection',
  close: 'balance',
  break: 'repair',
};

const query = new URLSearchParams(location.search);
const wantedCount = Math.floor(Number(query.get('tabs'))) || SIMULATED_COUNT_MAX;
const simulatedCount = Math.min(Math.max(wantedCount, 1), SIMULATED_COUNT_MAX);
const buttons = [...document.querySelectorAll<HTMLButtonElement>('button[data-action]')];

let live: Room | undefined;
let simulated: SimulatedTabs | undefined;

function shownRoom(): Room | undefined {
  return simulated?.isShown ? simulated.room : live;
}

function describeTabs(): string {
  const room = shownRoom();
  if (simulated?.isShown && simulated.failure) {
    return `The simulation has stopped. ${simulated.failure}`;
  }
  if (!room) return simulated?.isShown ? `${simulated.joinedCount} tabs have joined…` : 'Joining…';
  if (!room.isCounted) return 'Counting the tabs…';
  if (room.others.length === 0) return 'This tab is alone. Open more tabs to cause more trouble.';
  const slowness = simulated?.isShown ? Math.round(simulated.slowness) : 1;
  const pace =
    slowness > 1 ? ` Simulated time passes ${slowness} times more slowly than yours.` : '';
  return `${room.others.length + 1} tabs, seen from ${peerName(room.manager.ring.id)}.${pace}`;
}

function describeShop({ placedCount, failedCount, shopError }: Room): string {
  return `Orders of this tab in the shop: ${placedCount} placed, ${failedCount} failed. ${shopError}`;
}

function setText(selector: string, text: string): void {
  const element = find(selector, HTMLElement);
  // Setting the same text again would make a screen reader repeat it.
  if (element.textContent !== text) element.textContent = text;
}

function show(): void {
  const room = shownRoom();
  for (const element of [find('ring-loops', RingLoops), find('ring-inspector', RingInspector)]) {
    element.ring = room?.manager.ring;
    element.hidden = room === undefined;
  }
  for (const button of buttons) button.disabled = !room?.can(button.dataset['action'] as Action);
  setText('#tabs', describeTabs());
  setText('#shop', room ? describeShop(room) : '');
  setText('#said', room?.said ?? '');
}

function block(durationMs: number): void {
  const endMs = performance.now() + durationMs;
  while (performance.now() < endMs);
}

/** Hands the replicas over, and loads the notice that this tab was closed. */
async function close(ring: Tabring): Promise<void> {
  const address = new URL(location.href);
  address.searchParams.set('ended', '');
  address.hash = 'ended';
  await ring.leave().finally(() => location.replace(address));
}

function start(): void {
  customElements.define('hotel-view', HotelView);
  // Balancing needs more tabs than replicas, and a visitor opens only a few.
  const peer = joinPage('control', {
    placement: 'spread',
    replicationDegree: 4,
  });
  peer.ringRole = 'member';
  peer.addEventListener('ringready', ({ ring }) => {
    document.title = `${peerName(ring.id)} · control room · tabring`;
    const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    live = new Room(startTab(ring, zone, { block, close: () => void close(ring) }), show);
    show();
  });
  setText('#simulated-count', String(simulatedCount));
  find('#source', HTMLFieldSetElement).addEventListener('change', () => {
    const isShown = find('#simulated', HTMLInputElement).checked;
    if (isShown) simulated ??= new SimulatedTabs(simulatedCount, show);
    if (simulated) simulated.isShown = isShown;
    show();
  });
  for (const button of buttons) {
    const action = button.dataset['action'] as Action;
    button.addEventListener('click', () => {
      find('ring-loops', RingLoops).featured = LOOPS[action];
      void shownRoom()?.act(action);
    });
  }
  show();
}

if (showEndIfKilled()) document.title = 'Closed · tabring';
else start();
