import { html, nothing, type TemplateResult } from 'lit';
import type { MissingTabs } from '../../api/lifecycle/continuer.ts';
import { peerName } from '../shared/names.ts';

/** Further peers are only counted. */
const NAMED_COUNT_MAX = 5;

const EFFECTS: Readonly<Record<MissingTabs['reason'], string>> = {
  majority: 'Until then, some data cannot be read or changed.',
  merge: 'The data was being moved to another network of this name, whose tabs are gone.',
  'no-copy': 'Some data has no replica here, and cannot be read until then.',
};

const DAMAGE_EFFECT = 'It cannot be read or changed, because too few intact copies are left.';

const OFFLINE_EFFECT =
  'Meanwhile, this page has only the data that is already stored in this browser.';

export type ContinueView = {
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
  const { missing, isOfflineEnabled } = view;
  const count = missing.peers.length;
  const who = count === 1 ? 'another tab' : `${count} other tabs`;
  const cause = count === 0 ? 'Some stored data is damaged.' : `Waiting for ${who}.`;
  const effect = isOfflineEnabled ? OFFLINE_EFFECT : EFFECTS[missing.reason];
  const details = renderDetails(view);
  // A page that works offline needs no decision, so it does not urge the user to take the risk.
  return html`<div class="waiting" part="waiting">
    <p role="status"><strong>${cause}</strong> ${count === 0 ? DAMAGE_EFFECT : effect}</p>
    ${
      isOfflineEnabled
        ? html`<details>
            <summary>Missing tabs</summary>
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
      <strong>Some features are paused.</strong> Until the missing tabs return, shared objects are
      read-only, queued jobs do not run, and no backup can be made.
    </p>
    ${canContinue ? renderForGood(view) : nothing}
  </div>`;
}

/** Behind a disclosure, because the step cannot be undone. */
function renderForGood(
  { continuing, onContinue }: ContinueView,
  copy?: MissingTabs['copy'],
): TemplateResult {
  return html`<details class="for-good">
    <summary>If they will never return</summary>
    <p class="caveat" id="final-risk" part="risk">
      ${describeCopy(copy)} All features then work again, for everyone. Data that only the missing
      tabs have is lost. If they return after all, their new items are added, but their changes to
      existing items are not. This cannot be undone.
    </p>
    <button
      type="button"
      part="continue-for-good"
      aria-describedby="final-risk"
      aria-disabled=${continuing !== null}
      @click=${() => onContinue(true)}
    >
      ${continuing === 'for-good' ? 'Continuing…' : 'Continue for good'}
    </button>
  </details>`;
}

function renderDetails(view: MissingView): TemplateResult {
  const { missing, continuing, isContinuation, onContinue } = view;
  const { peers, canContinue } = missing;
  // A label says more than an id, so those peers are named first.
  const sorted = peers.toSorted((a, b) => Number(a.label === null) - Number(b.label === null));
  const moreCount = peers.length - NAMED_COUNT_MAX;
  return html`<ul>
      ${sorted.slice(0, NAMED_COUNT_MAX).map(renderPeer)}
      ${moreCount > 0 ? html`<li>and ${moreCount} more</li>` : nothing}
    </ul>
    ${
      canContinue
        ? html`<p class="caveat" id="risk" part="risk">
              ${describeCopy(missing.copy)} If you continue without them, you may see outdated data
              and miss some. Your changes are merged when they return. Where both sides changed the
              same item, only one change is kept.
            </p>
            <button
              type="button"
              part="continue"
              aria-describedby="risk"
              aria-disabled=${continuing !== null}
              @click=${() => onContinue(false)}
            >
              ${continuing === 'for-now' ? 'Continuing…' : 'Continue without them'}
            </button>
            ${isContinuation ? nothing : renderForGood(view, missing.copy)}`
        : nothing
    }`;
}

/** Gives a time and not an age, which would have to be rendered again as it grows. */
function describeCopy(copy: MissingTabs['copy']): string {
  if (!copy) return '';
  const { ageMs, lackingShare } = copy;
  if (lackingShare === 1) return 'No copy of the data can be reached.';
  const percent = Math.min(99, Math.ceil(100 * lackingShare));
  const share =
    percent > 0
      ? `${percent}% of the data has no reachable copy.`
      : 'All data has a reachable copy.';
  if (ageMs === null) return `${share} The age of the best copy is not known.`;
  return `${share} The best copy has all changes up to ${timeText(Date.now() - ageMs, 'medium')}.`;
}

function timeText(atMs: number, timeStyle: 'short' | 'medium'): string {
  const at = new Date(atMs);
  if (Number.isNaN(at.getTime())) return 'an unknown time';
  const isToday = at.toDateString() === new Date().toDateString();
  return at.toLocaleString([], { timeStyle, ...(!isToday && { dateStyle: 'medium' }) });
}

function renderPeer({ id, label, sinceMs }: MissingTabs['peers'][number]): TemplateResult {
  const text = timeText(sinceMs, 'short');
  return html`<li>
    <bdi>${label ?? peerName(id)}</bdi> <span class="since">missing since ${text}</span>
  </li>`;
}
