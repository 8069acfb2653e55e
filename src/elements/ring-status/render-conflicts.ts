import { html, nothing, type TemplateResult } from 'lit';
import { repeat } from 'lit/directives/repeat.js';
import type { Conflict } from '../../api/conflicts/conflict.ts';
import type { Value } from '../../core/kernel/value.ts';
import { formatValue } from '../shared/format-value.ts';

/** Further conflicts are only counted. */
const SHOWN_COUNT_MAX = 20;

export type Choice = 'kept' | 'other';

export type ConflictsView = {
  readonly conflicts: readonly Conflict[];
  /** The ids of the conflicts whose choice is being stored. */
  readonly resolving: ReadonlySet<string>;
  readonly onResolve: (id: string, use: Choice) => void;
};

/** Counts the conflicts, and offers both values of each behind a disclosure. */
export function renderConflicts(view: ConflictsView): TemplateResult | typeof nothing {
  const count = view.conflicts.length;
  if (count === 0) return nothing;
  const moreCount = count - SHOWN_COUNT_MAX;
  // Entries disappear when other people choose. They are keyed, so a focused button never passes to another conflict.
  const entries = repeat(
    view.conflicts.slice(0, SHOWN_COUNT_MAX),
    ({ id }) => id,
    conflict => renderConflict(conflict, view),
  );
  return html`<div class="waiting conflicts" part="conflicts">
    <p role="status">
      <strong>${count === 1 ? '1 item was' : `${count} items were`} changed in two places.</strong>
      Choose which version stays. Your choice applies to everyone.
    </p>
    <details>
      <summary>Compare the versions</summary>
      <ul>
        ${entries} ${moreCount > 0 ? html`<li>and ${moreCount} more</li>` : nothing}
      </ul>
    </details>
  </div>`;
}

function renderConflict(conflict: Conflict, view: ConflictsView): TemplateResult {
  const { id, key, collection, partition } = conflict;
  const place = collection ?? partition;
  const renderSide = (use: Choice, title: string, action: string): TemplateResult =>
    html`<div class="version">
      <small>${title}</small>
      <div id="${use}-${id}" part="conflict-value">${renderValue(conflict, use)}</div>
      <button
        type="button"
        part=${use === 'kept' ? 'keep' : 'use-other'}
        aria-describedby="name-${id} ${use}-${id}"
        aria-disabled=${view.resolving.has(id)}
        @click=${(event: MouseEvent) => isFirstClick(event) && view.onResolve(id, use)}
      >
        ${action}
      </button>
    </div>`;
  return html`<li part="conflict">
    <p id="name-${id}">
      <bdi>${formatValue(key)}</bdi>
      ${place === undefined ? nothing : html`in <bdi>${formatValue(place)}</bdi>`}
    </p>
    <div class="versions">
      ${renderSide('kept', 'Current version', 'Keep')}
      ${renderSide('other', 'Other version', 'Use the other')}
    </div>
  </li>`;
}

/** The next conflict moves under the pointer, so the second half of a double click would resolve it unread. */
function isFirstClick({ detail }: MouseEvent): boolean {
  return detail <= 1;
}

function renderValue(conflict: Conflict, use: Choice): TemplateResult {
  const { kind, fields } = conflict;
  const [value, rival] = [conflict[use], conflict[use === 'kept' ? 'other' : 'kept']];
  if (value === undefined) return html`<p><em>Deleted</em></p>`;
  if (kind !== 'row') return html`<p>${renderDifference(value, rival)}</p>`;
  const [row, rivalRow] = [fieldsOf(value), fieldsOf(rival)];
  const isDifferent = (field: string): boolean =>
    JSON.stringify(row.get(field)) !== JSON.stringify(rivalRow.get(field));
  // A row that conflicts as a whole names no fields.
  const names = fields.length > 0 || !rival ? fields : [...row.keys()].filter(isDifferent);
  const differing = names.map(field => {
    const found = row.get(field);
    const text =
      found === undefined ? html`<em>Not set</em>` : renderDifference(found, rivalRow.get(field));
    return html`<p>
      <strong><bdi>${formatValue(field)}</bdi>: ${text}</strong>
    </p>`;
  });
  // A row may have many fields. Those that need no decision share one line, which is shortened as a whole.
  const rest = [...row]
    .filter(([field]) => !names.includes(field))
    .map(([field, found]) => `${field}: ${formatValue(found)}`);
  return html`${differing}
    <p><bdi>${formatValue(rest.join(', '))}</bdi></p>`;
}

function fieldsOf(row: Value | undefined): Map<string, Value> {
  return new Map(Object.entries(Object(row) as Record<string, Value>));
}

function renderDifference(value: Value, rival: Value | undefined): TemplateResult {
  return value === '' ? html`<em>Empty</em>` : html`<bdi>${formatValue(value, rival)}</bdi>`;
}
