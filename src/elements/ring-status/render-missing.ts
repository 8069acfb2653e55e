import { html, nothing, type TemplateResult } from 'lit';
import type { MissingTabs } from '../../api/lifecycle/continuer.ts';
import { PRESENT_MS_MAX } from '../../core/replication/lineage/unknown-slots.ts';
import { peerName, shortName } from '../shared/names.ts';
import { renderNotice } from './render-notice.ts';
import type { Words } from './words.ts';

/** Further peers are only counted. */
const NAMED_COUNT_MAX = 5;
const ASKED_COUNT_MAX = 3;

/** The label that `tabring-member` gives its peer, which nobody can ask to open a page. */
const ALWAYS_ON_LABEL = 'always-on peer';

export type ContinueView = {
  readonly words: Words;
  /** The group of texts. Those of `'continue'` speak of missing browsers. */
  readonly texts: 'continue' | 'vault';
  /** Whether only continuing for good ends the wait. */
  readonly isFinal: boolean;
  /** False while the wait is expected to end by itself. */
  readonly isOffered: boolean;
  /** The kind of continuation that is in progress. */
  readonly continuing: 'for-now' | 'for-good' | null;
  readonly onContinue: (forGood: boolean) => void;
};

export type MissingView = ContinueView & {
  readonly missing: MissingTabs;
  readonly isOfflineEnabled: boolean;
  /** Whether the placement is spread. A missing peer is then one tab, and otherwise stands for its browser. */
  readonly isSpread: boolean;
  /** Whether the network is a continuation already; `renderContinuation` then offers its end. */
  readonly isContinuation: boolean;
};

/** Says who must return. Continuing without them is a risk, so it is among the details. */
export function renderMissing(view: MissingView): TemplateResult {
  const { missing, isOfflineEnabled, words } = view;
  const isDamaged = missing.peers.length === 0;
  const effect = `missing.${isOfflineEnabled ? 'offline' : missing.reason}` as const;
  return renderNotice({
    part: 'waiting',
    sentence: isDamaged ? words.text('missing.damagedTitle') : sayWhoIsMissing(view),
    summary: words.text(isDamaged ? 'status.details' : 'missing.who'),
    details: html`<p>${words.text(isDamaged ? 'missing.damaged' : effect)}</p>
      ${renderPeers(view)} ${missing.canContinue ? renderChoices(view) : nothing}`,
  });
}

function sayWhoIsMissing({ missing, isSpread, words }: MissingView): unknown {
  const { peers, willContinue } = missing;
  if (willContinue) return words.text('missing.willContinue');
  const labels = [...new Set(peers.map(({ label }) => label))];
  const names = labels.filter(label => label !== null);
  if (labels.includes(ALWAYS_ON_LABEL)) return words.text('status.waiting');
  const canAsk = names.length === labels.length && names.length <= ASKED_COUNT_MAX;
  const isCounted = !isSpread || peers.length === 1;
  const title = isCounted ? 'missing.title' : words.prefer('missing.uncounted', 'missing.title');
  return words.parts(canAsk ? words.prefer('missing.ask', title) : title, {
    count: peers.length,
    names: html`<bdi>${words.list(names, 'long')}</bdi>`,
  });
}

/** Says what is paused in a continuation, and offers to end it. */
export function renderContinuation(view: ContinueView, canContinue: boolean): TemplateResult {
  const { isFinal, isOffered, texts, words } = view;
  const hasChoice = canContinue && isOffered;
  return renderNotice({
    part: 'continuation',
    sentence: words.text('continue.pausedTitle'),
    summary: words.text(
      hasChoice && isFinal ? words.prefer('vault.mend', 'vault.choices') : 'status.details',
    ),
    details: html`<p>${words.text(`${texts}.paused`)}</p>
      ${hasChoice ? renderForGood(view) : nothing}`,
  });
}

/** Behind a disclosure, because the step cannot be undone. It is open if there is no other way. */
function renderForGood(view: ContinueView): TemplateResult {
  const { continuing, isFinal, onContinue, texts, words } = view;
  return html`<details class="for-good" ?open=${isFinal}>
    <summary>${words.text(`${texts}.forGoodTitle`)}</summary>
    <p class="caveat" id="final-risk" part="risk">${words.text(`${texts}.forGoodRisk`)}</p>
    <button
      type="button"
      part="continue-for-good"
      aria-describedby="age final-risk"
      aria-disabled=${continuing !== null}
      @click=${() => onContinue(true)}
    >
      ${words.text(continuing === 'for-good' ? 'continue.busy' : 'continue.forGoodButton')}
    </button>
  </details>`;
}

function renderPeers(view: MissingView): TemplateResult {
  const { missing, words } = view;
  const { peers } = missing;
  // A label says more than an id, so those peers are named first.
  const sorted = peers.toSorted((a, b) => Number(a.label === null) - Number(b.label === null));
  const moreCount = peers.length - NAMED_COUNT_MAX;
  return html`<ul>
    ${sorted.slice(0, NAMED_COUNT_MAX).map(peer => renderPeer(peer, view))}
    ${moreCount > 0 ? html`<li>${words.text('status.more', { count: moreCount })}</li>` : nothing}
  </ul>`;
}

/** The ways to continue, each with its risk. */
export function renderChoices(view: MissingView, hasRival = false): TemplateResult {
  const { missing, continuing, isContinuation, isFinal, onContinue, words } = view;
  const texts = hasRival ? 'rival' : view.texts;
  const forNow = html`<p class="caveat" id="risk" part="risk">${words.text(`${texts}.risk`)}</p>
    <button
      type="button"
      part="continue"
      aria-describedby="age risk"
      aria-disabled=${continuing !== null}
      @click=${() => onContinue(false)}
    >
      ${words.text(continuing === 'for-now' ? 'continue.busy' : `${texts}.button`)}
    </button>`;
  const age = html`<p class="caveat" id="age" part="risk">${describeCopy(missing.copy, words)}</p>`;
  // Nothing can be repaired, but a page's own export may need a network that answers.
  if (hasRival) return html`${age} ${forNow}`;
  return html`${age} ${isFinal ? nothing : forNow} ${isContinuation ? nothing : renderForGood(view)}`;
}

/** Gives a time and not an age, which would have to be rendered again as it grows. */
function describeCopy(copy: MissingTabs['copy'], words: Words): string {
  if (!copy) return words.text('copy.outdated');
  const { ageMs, lackingShare } = copy;
  if (lackingShare === 1) return words.text('copy.none');
  const percent = Math.min(99, Math.ceil(100 * lackingShare));
  const share = percent > 0 ? `${words.text('copy.lacking', { percent })} ` : '';
  if (ageMs === null) return share + words.text('copy.unknownAge');
  return share + words.text('copy.age', { time: timeText(Date.now() - ageMs, 'medium', words) });
}

function timeText(atMs: number, timeStyle: 'short' | 'medium', words: Words): string {
  const at = new Date(atMs);
  if (Number.isNaN(at.getTime())) return words.text('missing.unknownTime');
  const isToday = at.toDateString() === new Date().toDateString();
  return words.time(atMs, { timeStyle, dateStyle: isToday ? undefined : 'medium' });
}

function renderPeer(
  peer: MissingTabs['peers'][number],
  { isSpread, words }: MissingView,
): TemplateResult {
  const { id, label, sinceMs, presentMs } = peer;
  const unnamed = isSpread
    ? words.prefer('missing.unnamedTab', 'missing.unnamed')
    : 'missing.unnamed';
  const name = label ?? words.text(unnamed, { name: peerName(id), id: shortName(id) });
  const time = timeText(sinceMs, 'short', words);
  const isBrief = presentMs !== undefined && presentMs < PRESENT_MS_MAX;
  return html`<li>
    <bdi>${name}</bdi>
    <span class="since">${words.text('missing.since', { time })}</span>
    ${isBrief ? html`<p>${words.text('missing.brief')}</p>` : nothing}
  </li>`;
}
