import { html, nothing, type TemplateResult } from 'lit';
import type { MissingTabs } from '../../api/lifecycle/continuer.ts';
import { PRESENT_MS_MAX } from '../../core/replication/lineage/unknown-slots.ts';
import { peerName, shortName } from '../shared/names.ts';
import type { Words } from './words.ts';

/** Further peers are only counted. */
const NAMED_COUNT_MAX = 5;

export type ContinueView = {
  readonly words: Words;
  /** The group of texts. Those of `'continue'` speak of missing browsers. */
  readonly texts: 'continue' | 'vault';
  /** Whether only continuing for good ends the wait. */
  readonly isFinal: boolean;
  /** The kind of continuation that is in progress. */
  readonly continuing: 'for-now' | 'for-good' | null;
  readonly onContinue: (forGood: boolean) => void;
};

export type MissingView = ContinueView & {
  readonly missing: MissingTabs;
  readonly isOfflineEnabled: boolean;
  /** Whether the network is a continuation already; `renderContinuation` then offers its end. */
  readonly isContinuation: boolean;
};

/** Says which peers are missing, and offers to continue without them. */
export function renderMissing(view: MissingView): TemplateResult {
  const { missing, isOfflineEnabled, words } = view;
  const count = missing.peers.length;
  const cause = words.text(count === 0 ? 'missing.damagedTitle' : 'missing.title', { count });
  const effect = `missing.${isOfflineEnabled ? 'offline' : missing.reason}` as const;
  const details = renderDetails(view);
  // A page that works offline needs no decision, so it does not urge the user to take the risk.
  return html`<div class="waiting" part="waiting">
    <p role="status">
      <strong>${cause}</strong> ${words.text(count === 0 ? 'missing.damaged' : effect)}
      ${missing.willContinue && count > 0 ? words.text('missing.willContinue') : nothing}
    </p>
    ${
      isOfflineEnabled
        ? html`<details>
            <summary>${words.text('missing.who')}</summary>
            ${details}
          </details>`
        : details
    }
  </div>`;
}

/** Says what is paused in a continuation, and offers to end it. */
export function renderContinuation(view: ContinueView, canContinue: boolean): TemplateResult {
  return html`<div class="waiting" part="continuation">
    <p role="status">
      <strong>${view.words.text('continue.pausedTitle')}</strong>
      ${view.words.text(`${view.texts}.paused`)}
    </p>
    ${canContinue ? renderForGood(view) : nothing}
  </div>`;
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

function renderDetails(view: MissingView): TemplateResult {
  const { missing, words } = view;
  const { peers, canContinue } = missing;
  // A label says more than an id, so those peers are named first.
  const sorted = peers.toSorted((a, b) => Number(a.label === null) - Number(b.label === null));
  const moreCount = peers.length - NAMED_COUNT_MAX;
  return html`<ul>
      ${sorted.slice(0, NAMED_COUNT_MAX).map(peer => renderPeer(peer, words))}
      ${moreCount > 0 ? html`<li>${words.text('status.more', { count: moreCount })}</li>` : nothing}
    </ul>
    ${canContinue ? renderChoices(view) : nothing}`;
}

/** The ways to continue, each with its risk. */
export function renderChoices(view: MissingView): TemplateResult {
  const { missing, continuing, isContinuation, isFinal, onContinue, texts, words } = view;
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
  return html`<p class="caveat" id="age" part="risk">${describeCopy(missing.copy, words)}</p>
    ${isFinal ? nothing : forNow} ${isContinuation ? nothing : renderForGood(view)}`;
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

function renderPeer(peer: MissingTabs['peers'][number], words: Words): TemplateResult {
  const { id, label, sinceMs, presentMs } = peer;
  const name = label ?? words.text('missing.unnamed', { name: peerName(id), id: shortName(id) });
  const time = timeText(sinceMs, 'short', words);
  const isBrief = presentMs !== undefined && presentMs < PRESENT_MS_MAX;
  return html`<li>
    <bdi>${name}</bdi>
    <span class="since">${words.text('missing.since', { time })}</span>
    ${isBrief ? html`<p>${words.text('missing.brief')}</p>` : nothing}
  </li>`;
}
