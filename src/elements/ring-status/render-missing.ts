import { html, nothing, type TemplateResult } from 'lit';
import type { MissingTabs } from '../../api/lifecycle/continuer.ts';
import { PRESENT_MS_MAX } from '../../core/replication/lineage/unknown-slots.ts';
import { peerName } from '../shared/names.ts';

/** Further peers are only counted. */
const NAMED_COUNT_MAX = 5;

const EFFECTS: Readonly<Record<MissingTabs['reason'], string>> = {
  majority: 'Until they return, some data cannot be read or changed.',
  merge: 'Their data was being combined with yours. Until they return, some data cannot be used.',
  'no-copy': 'Only they have some of the data. It cannot be read until they return.',
};

const DAMAGE_EFFECT = 'It cannot be read or changed, because too few intact copies are left.';

const OFFLINE_EFFECT =
  'Meanwhile, this page has only the data that is already stored in this browser.';

const BRIEF_VISIT =
  'Seen for less than a minute. That is often a private window, which never returns.';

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
  const who = count === 1 ? 'another browser' : `${count} other browsers`;
  const cause = count === 0 ? 'Some stored data is damaged.' : `Waiting for ${who}.`;
  const effect = isOfflineEnabled ? OFFLINE_EFFECT : EFFECTS[missing.reason];
  const details = renderDetails(view);
  // A page that works offline needs no decision, so it does not urge the user to take the risk.
  return html`<div class="waiting" part="waiting">
    <p role="status"><strong>${cause}</strong> ${count === 0 ? DAMAGE_EFFECT : effect}</p>
    ${
      isOfflineEnabled
        ? html`<details>
            <summary>Who is missing</summary>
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
      <strong>Some features are paused.</strong> Until the missing browsers return, shared objects
      are read-only and queued jobs wait. The changes of both sides are then combined.
    </p>
    ${canContinue ? renderForGood(view) : nothing}
  </div>`;
}

/** Behind a disclosure, because the step cannot be undone. */
function renderForGood({ continuing, onContinue }: ContinueView): TemplateResult {
  return html`<details class="for-good">
    <summary>If they will never return</summary>
    <p class="caveat" id="final-risk" part="risk">
      If you continue for good, everything works again at once, but without the data that only they
      have. If they return after all, their changes are still combined with yours. Where both sides
      changed the same thing, your side’s value stays, and theirs is listed. This cannot be undone.
    </p>
    <button
      type="button"
      part="continue-for-good"
      aria-describedby="age final-risk"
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
        ? html`<p class="caveat" id="age" part="risk">${describeCopy(missing.copy)}</p>
            <p class="caveat" id="risk" part="risk">
              If you continue without them, the changes of both sides are combined when you meet
              again. Where both changed the same thing, both values are kept and listed for a person
              to choose. Until then, shared objects are read-only and queued jobs wait.
            </p>
            <button
              type="button"
              part="continue"
              aria-describedby="age risk"
              aria-disabled=${continuing !== null}
              @click=${() => onContinue(false)}
            >
              ${continuing === 'for-now' ? 'Continuing…' : 'Continue without them'}
            </button>
            ${isContinuation ? nothing : renderForGood(view)}`
        : nothing
    }`;
}

/** Gives a time and not an age, which would have to be rendered again as it grows. */
function describeCopy(copy: MissingTabs['copy']): string {
  if (!copy) return 'The data here may be outdated.';
  const { ageMs, lackingShare } = copy;
  if (lackingShare === 1) return 'None of the data is here.';
  const percent = Math.min(99, Math.ceil(100 * lackingShare));
  const share = percent > 0 ? `About ${percent}% of the data is not here. ` : '';
  if (ageMs === null) return `${share}It is not known how old the data here is.`;
  return `${share}The data here is from ${timeText(Date.now() - ageMs, 'medium')}. Later changes may be missing.`;
}

function timeText(atMs: number, timeStyle: 'short' | 'medium'): string {
  const at = new Date(atMs);
  if (Number.isNaN(at.getTime())) return 'an unknown time';
  const isToday = at.toDateString() === new Date().toDateString();
  return at.toLocaleString([], { timeStyle, ...(!isToday && { dateStyle: 'medium' }) });
}

function renderPeer({
  id,
  label,
  sinceMs,
  presentMs,
}: MissingTabs['peers'][number]): TemplateResult {
  const text = timeText(sinceMs, 'short');
  const isBrief = presentMs !== undefined && presentMs < PRESENT_MS_MAX;
  return html`<li>
    <bdi>${label ?? `Unnamed browser (${peerName(id)})`}</bdi>
    <span class="since">missing since ${text}</span>
    ${isBrief ? html`<p>${BRIEF_VISIT}</p>` : nothing}
  </li>`;
}
