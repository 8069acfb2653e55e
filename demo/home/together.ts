import type { PeerId, Tabring } from 'tabring';
import { peerColour, peerName } from 'tabring/elements';
import { find } from '../frame/find.ts';

const SUMMARY = { handler: 'demo-summary/1', timeoutMs: 3_000 };
const WAVE = { handler: 'demo-wave/1', timeoutMs: 5_000 };

/** Interval between summaries; each costs one message per tab. */
const LOOK_MS = 2_500;
const WAVE_MS = 4_000;
const WAVE_MARK = 'Here! ';
/** Maximum number of tabs with a button. */
const TABS_MAX = 24;

/** The totals of one or several tabs. */
interface Summary {
  readonly tabs: readonly PeerId[];
  readonly copies: number;
  readonly bytes: number;
  /** Age of the oldest tab. */
  readonly ageMs: number;
}

function mergeSummaries(a: Summary, b: Summary): Summary {
  return {
    tabs: [...a.tabs, ...b.tabs].sort((one, other) => (one < other ? -1 : 1)).slice(0, TABS_MAX),
    copies: a.copies + b.copies,
    bytes: a.bytes + b.bytes,
    ageMs: Math.max(a.ageMs, b.ageMs),
  };
}

/** Shows the totals of all tabs, a button to ping each of them, and the setting of the failure detector. */
export function showTogether(ring: Tabring): void {
  answerSummaries(ring, { isTab: true });
  answerWaves(ring);
  const others = find('#others', HTMLElement);
  const said = find('#wave', HTMLElement);
  const summary = find('#summary', HTMLElement);

  // Measures the round trip of every request that this tab sends.
  let tookMs = 0;
  ring.intercept({
    async request({ direction }, next) {
      const sinceMs = performance.now();
      const reply = await next();
      if (direction === 'out') tookMs = performance.now() - sinceMs;
      return reply;
    },
  });
  others.addEventListener('click', ({ target }) => {
    const peer = target instanceof HTMLButtonElement ? (target.value as PeerId) : undefined;
    if (peer === undefined) return;
    const name = peerName(peer);
    ring.request(peer, null, WAVE).then(
      () =>
        (said.textContent = `${name} answered after ${inWords(tookMs)}: its title now starts with “Here!”`),
      () => (said.textContent = `${name} did not answer.`),
    );
  });
  void poll(ring, summary, async () => {
    const { answer, unanswered } = await ring.ask<Summary>(null, SUMMARY);
    if (!answer) return;
    summary.textContent = describe(answer, unanswered);
    showOthers(
      others,
      answer.tabs.filter(peer => peer !== ring.id),
    );
  });
  followNoticing(ring);
}

/** A peer that was added to a tab reports its replicas, but does not count as a tab. */
export function answerSummaries(ring: Tabring, { isTab }: { readonly isTab: boolean }): void {
  const summarize = (): Summary => {
    const { items, bytes } = ring.snapshot().replicas;
    return { tabs: isTab ? [ring.id] : [], copies: items, bytes, ageMs: performance.now() };
  };
  ring.handle(SUMMARY.handler, summarize, { merge: mergeSummaries });
}

/** Marks this tab's title for a moment, so that the user can find it. */
function answerWaves(ring: Tabring): void {
  const said = find('#wave', HTMLElement);
  const unmarked = (): string => document.title.replace(WAVE_MARK, '');
  let timer: ReturnType<typeof setTimeout> | undefined;
  ring.handle(WAVE.handler, (_payload, from) => {
    said.textContent = `${peerName(from)} pinged this tab.`;
    document.title = WAVE_MARK + unmarked();
    clearTimeout(timer);
    timer = setTimeout(() => (document.title = unmarked()), WAVE_MS);
    return null;
  });
}

/** Calls `look` repeatedly while `section` is on the screen or near it. Each call costs every tab a message. */
async function poll(ring: Tabring, section: Element, look: () => Promise<void>): Promise<void> {
  let isNear = false;
  let wake = (): void => {};
  const watcher = new IntersectionObserver(
    entries => {
      isNear = entries.at(-1)?.isIntersecting ?? false;
      wake();
    },
    { rootMargin: '100px' },
  );
  watcher.observe(section);
  for (let isFirst = true; ring.status !== 'left'; isFirst = false) {
    // After a failure the last totals stay; the header reports the ring's problems.
    if ((isNear || isFirst) && !document.hidden) await look().catch(() => undefined);
    await new Promise<void>(resolve => {
      wake = resolve;
      setTimeout(resolve, LOOK_MS);
    });
  }
  watcher.disconnect();
}

function showOthers(list: HTMLElement, others: readonly PeerId[]): void {
  const shown = [...list.querySelectorAll('button')].map(button => button.value);
  if (shown.join() === others.join()) return; // Keeps the focus.
  const buttons = others.map(peer => {
    const button = document.createElement('button');
    Object.assign(button, { type: 'button', value: peer, textContent: peerName(peer) });
    button.style.setProperty('--colour', peerColour(peer));
    return button;
  });
  list.replaceChildren(...buttons);
}

function describe({ tabs, copies, bytes, ageMs }: Summary, unanswered: number): string {
  const count = tabs.length < TABS_MAX ? `${tabs.length}` : `${TABS_MAX} or more`;
  const who = tabs.length === 1 ? 'This tab holds' : `${count} tabs hold`;
  const what = copies === 1 ? '1 replica' : `${copies} replicas`;
  const missing = unanswered > 0 ? ` ${unanswered} did not answer.` : '';
  return `${who} ${what}, ${(bytes / 1_000).toFixed(1)} kB. The oldest has been open for ${inWords(ageMs)}.${missing}`;
}

/** Formats a duration in the largest unit that fits. */
function inWords(ms: number): string {
  if (ms < 1_000) return `${Math.max(1, Math.round(ms))} ms`;
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 1) return `${Math.round(ms / 1_000)} s`;
  return minutes < 120 ? `${minutes} min` : `${Math.floor(minutes / 60)} hours`;
}

/** Applies the selected speed of the failure detector. */
function followNoticing(ring: Tabring): void {
  const choice = find('#noticing', HTMLSelectElement);
  const usual = ring.configuration;
  const choices: Readonly<Record<string, Parameters<Tabring['configure']>[0]>> = {
    quick: { heartbeatMs: 200, patienceMs: 500 },
    usual,
    patient: { heartbeatMs: 1_000, patienceMs: 5_000 },
  };
  const follow = (): void => ring.configure(choices[choice.value] ?? usual);
  choice.addEventListener('change', follow);
  follow();
}
