import { html, nothing, type TemplateResult } from 'lit';
import type { RingSnapshot, RingStatus } from '../../api/monitoring/snapshot.ts';
import type { JoinState } from '../shared/context.ts';
import type { RingModel } from './model.ts';
import type { Stage } from './stage.ts';

interface Words {
  readonly head: string;
  readonly text: string;
}

/** The text in the centre while there is no ring whose peers can be counted. */
const WORDS: Readonly<Record<Exclude<RingStatus, 'joined' | 'alone'>, Words>> = {
  joining: { head: 'Joining…', text: 'Looking for the other tabs' },
  isolated: { head: 'Disconnected', text: 'None of the other tabs answers' },
  paused: { head: 'Paused', text: 'The browser has frozen this page' },
  left: { head: 'Left', text: 'This tab has left the ring' },
};

/** The text while there is no peer yet, by the state of the enclosing `<tab-ring>`. */
const WORDS_BEFORE: Readonly<Record<JoinState | 'none', Words>> = {
  none: { head: 'No ring', text: 'Put this element inside a <tab-ring>' },
  idle: { head: 'No ring', text: 'This tab has not begun to join' },
  joining: WORDS.joining,
  joined: WORDS.joining,
  failed: { head: 'Not joined', text: 'This tab could not join the ring' },
  left: WORDS.left,
};

export interface CentreOptions {
  readonly model: RingModel | undefined;
  readonly stage: Stage;
  readonly joinState: JoinState | undefined;
}

/** Renders the text in the centre of the circle. */
export function renderCentre(
  snapshot: RingSnapshot | undefined,
  { model, stage: { radiusPx }, joinState }: CentreOptions,
): TemplateResult {
  // Set as a property, because a strict content security policy blocks the attribute.
  return html`<div class="centre" part="centre" .style=${`--_radius: ${radiusPx}px`}>
    ${renderWords(snapshot, model, joinState)}
  </div>`;
}

function renderWords(
  snapshot: RingSnapshot | undefined,
  model: RingModel | undefined,
  joinState: JoinState | undefined,
): TemplateResult {
  const status = snapshot?.status;
  const isOnRing = status === 'joined' || status === 'alone';
  if (isOnRing && model && model.count > 1) {
    const { merging } = model.snapshot;
    return html`<p class="count">
      <strong>${model.count}</strong> <span>peers</span>
      ${merging ? html`<span class="merge">merging with another ring</span>` : nothing}
    </p>`;
  }
  if (status === 'alone' || (isOnRing && model?.peers.some(peer => peer.isAdopted))) {
    return html`<div class="words">
      <slot name="invite"
        ><strong>Only this tab so far</strong><span>Open this page in a second tab</span></slot
      >
    </div>`;
  }
  const words =
    status === undefined || isOnRing ? WORDS_BEFORE[joinState ?? 'none'] : WORDS[status];
  return html`<p class="words"><strong>${words.head}</strong><span>${words.text}</span></p>`;
}
