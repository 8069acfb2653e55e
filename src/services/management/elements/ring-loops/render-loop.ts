import { html, nothing, type TemplateResult } from 'lit';
import { formatNumber } from '../../loop/record.ts';
import type { JournalEntry, LoopStatus } from '../../loop/status.ts';
import type { PolicyPatch } from '../../manager-types.ts';
import { formatDuration } from '../shared.ts';
import { describeGoal, renderChart } from './render-chart.ts';

const MODES = ['on', 'advise', 'off'] as const;
const FEATURED_DECISIONS_MAX = 5;

export interface LoopView {
  readonly nowMs: number;
  readonly isFeatured: boolean;
  /** Why the last change of this loop's policy was refused. */
  readonly error: string | undefined;
  describe(entry: JournalEntry): string;
  /** Resolves to false if the change was refused. */
  change(section: PolicyPatch[string]): Promise<boolean>;
}

export function renderLoop(loop: LoopStatus, view: LoopView): TemplateResult {
  const { name, scope, label, state, reason, goal } = loop;
  const value = loop.samples.at(-1)?.value;
  const decisions = loop.journal.slice(view.isFeatured ? -FEATURED_DECISIONS_MAX : -1).toReversed();
  const policy = html`<div class="policy" role="group" aria-label="Policy of ${name}">
    ${renderMode(loop, view)} ${renderBound(loop, 'min', view)} ${renderBound(loop, 'max', view)}
    ${label ? html`<p class="muted unit">Min and max: ${label}</p>` : nothing}
  </div>`;
  return html`<li
    part="loop"
    data-loop=${name}
    data-state=${state}
    ?data-featured=${view.isFeatured}
  >
    <div class="title">
      <p><b>${name}</b> <span class="muted">${scope === 'tab' ? 'this tab' : 'ring'}</span></p>
      <p class="muted">${label}</p>
    </div>
    <div class="chart" part="chart">
      ${renderChart(loop, view.nowMs)}
      <p class="muted">
        <b>${value === undefined ? 'no sample' : formatNumber(value)}</b>
        <span>goal: ${describeGoal(goal)}</span>
      </p>
    </div>
    <div class="words">
      <p><span class="state ${state}" part="state">${state}</span> ${reason}</p>
      ${decisions.length === 0 ? html`<p class="muted" part="decision">No decision yet.</p>` : nothing}
      ${decisions.map(entry => html`<p class="muted" part="decision">${formatDuration(view.nowMs - entry.atMs)} ago: ${view.describe(entry)}</p>`)}
    </div>
    ${
      view.isFeatured
        ? html`<details>
            <summary>Policy</summary>
            ${policy}
          </details>`
        : policy
    }
    ${view.error ? html`<p class="error" role="alert">${view.error}</p>` : nothing}
  </li>`;
}

function renderMode({ mode }: LoopStatus, view: LoopView): TemplateResult {
  const onChange = async ({ target }: Event): Promise<void> => {
    const select = target as HTMLSelectElement;
    const chosen = MODES[select.selectedIndex];
    if (!(await view.change({ mode: chosen }))) select.value = mode;
  };
  return html`<label
    >Mode
    <select name="mode" @change=${onChange}>
      ${MODES.map(each => html`<option .selected=${each === mode}>${each}</option>`)}
    </select></label
  >`;
}

/** An empty field returns the bound to the loop's own. */
function renderBound({ goal }: LoopStatus, bound: 'min' | 'max', view: LoopView): TemplateResult {
  const shown = String(goal[bound] ?? '');
  const onChange = async ({ target }: Event): Promise<void> => {
    const input = target as HTMLInputElement;
    if (!input.reportValidity()) return;
    const value = input.value === '' ? null : input.valueAsNumber;
    if (value === null) input.value = shown;
    if (!(await view.change({ goal: { [bound]: value } }))) input.value = shown;
  };
  return html`<label
    >${bound === 'min' ? 'Min' : 'Max'}
    <input name=${bound} type="number" step="any" .value=${shown} @change=${onChange}
  /></label>`;
}
