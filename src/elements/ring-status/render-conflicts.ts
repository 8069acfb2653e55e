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
  const { id, key, collection, partition, fields } = conflict;
  const place = collection ?? partition;
  const renderSide = (use: Choice, title: string, action: string): TemplateResult =>
    html`<div class="version">
      <small>${title}</small>
      <div id="${use}-${id}" part="conflict-value">
        ${renderValue(conflict[use], conflict.kind, fields)}
      </div>
      <button
        type="button"
        part=${use === 'kept' ? 'keep' : 'use-other'}
        aria-describedby="name-${id} ${use}-${id}"
        aria-disabled=${view.resolving.has(id)}
        @click=${() => view.onResolve(id, use)}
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

function renderValue(
  value: Value | undefined,
  kind: Conflict['kind'],
  fields: readonly string[],
): TemplateResult {
  if (value === undefined) return html`<p><em>Deleted</em></p>`;
  if (kind !== 'row') return html`<p><bdi>${formatValue(value)}</bdi></p>`;
  const row = new Map(Object.entries(Object(value) as Record<string, Value>));
  const differing = fields.map(field => {
    const found = row.get(field);
    const text =
      found === undefined ? html`<em>Not set</em>` : html`<bdi>${formatValue(found)}</bdi>`;
    return html`<p>
      <strong><bdi>${formatValue(field)}</bdi>: ${text}</strong>
    </p>`;
  });
  // A row may have many fields. Those that need no decision share one line, which is shortened as a whole.
  const rest = [...row]
    .filter(([field]) => !fields.includes(field))
    .map(([field, found]) => `${field}: ${formatValue(found)}`);
  return html`${differing}
    <p><bdi>${formatValue(rest.join(', '))}</bdi></p>`;
}
