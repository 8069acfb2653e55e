import { html, nothing, type TemplateResult } from 'lit';
import { repeat } from 'lit/directives/repeat.js';
import type { Conflict } from '../../api/conflicts/conflict.ts';
import type { Value } from '../../core/kernel/value.ts';
import { formatValue } from '../shared/format-value.ts';
import type { Words } from './words.ts';

/** Further conflicts are only counted. */
const SHOWN_COUNT_MAX = 20;

export type Choice = 'kept' | 'other';

export type ConflictsView = {
  readonly words: Words;
  readonly conflicts: readonly Conflict[];
  /** The ids of the conflicts whose choice is being stored. */
  readonly resolving: ReadonlySet<string>;
  readonly onResolve: (id: string, use: Choice) => void;
};

/** Counts the conflicts, and offers both values of each behind a disclosure. */
export function renderConflicts(view: ConflictsView): TemplateResult | typeof nothing {
  const { words } = view;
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
      <strong>${words.text('conflicts.title', { count })}</strong>
      ${words.text('conflicts.advice')}
    </p>
    <details>
      <summary>${words.text('conflicts.compare')}</summary>
      <ul>
        ${entries}
        ${moreCount > 0 ? html`<li>${words.text('status.more', { count: moreCount })}</li>` : nothing}
      </ul>
    </details>
  </div>`;
}

function renderConflict(conflict: Conflict, view: ConflictsView): TemplateResult {
  const { id, key, collection, partition } = conflict;
  const { words } = view;
  const place = collection ?? partition;
  const name = renderText(key, words);
  const renderSide = (use: Choice, title: string, action: string): TemplateResult =>
    html`<div class="version">
      <small>${title}</small>
      <div id="${use}-${id}" part="conflict-value">${renderValue(conflict, use, words)}</div>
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
      ${place === undefined ? name : words.parts('conflicts.name', { key: name, place: renderText(place, words) })}
    </p>
    ${renderNote(conflict, words)}
    <div class="versions">
      ${renderSide('kept', words.text('conflicts.current'), words.text('conflicts.keep'))}
      ${conflict.code ? nothing : renderSide('other', words.text('conflicts.other'), words.text('conflicts.useOther'))}
    </div>
  </li>`;
}

/** Says which constraint the row breaks, or what has gone with its deletion. */
function renderNote(conflict: Conflict, words: Words): TemplateResult | typeof nothing {
  const { code, otherKey = '', deletedWith } = conflict;
  if (deletedWith) {
    const places = renderText(words.list([...deletedWith]), words);
    return html`<p>${words.parts('conflicts.deletedWith', { places })}</p>`;
  }
  if (code === 'overlap' || code === 'duplicate') {
    return html`<p>${words.parts(`conflicts.${code}`, { key: renderText(otherKey, words) })}</p>`;
  }
  if (!code) return nothing;
  return html`<p>
    ${words.text(code === 'not-found' ? 'conflicts.orphan' : 'conflicts.invalid')}
  </p>`;
}

/** The next conflict moves under the pointer, so the second half of a double click would resolve it unread. */
function isFirstClick({ detail }: MouseEvent): boolean {
  return detail <= 1;
}

function renderValue(conflict: Conflict, use: Choice, words: Words): TemplateResult {
  const { kind, fields } = conflict;
  const [value, rival] = [conflict[use], conflict[use === 'kept' ? 'other' : 'kept']];
  if (value === undefined) return html`<p><em>${words.text('conflicts.deleted')}</em></p>`;
  if (kind !== 'row') return html`<p>${renderDifference(value, words, rival)}</p>`;
  const [row, rivalRow] = [fieldsOf(value), fieldsOf(rival)];
  const isDifferent = (field: string): boolean =>
    JSON.stringify(row.get(field)) !== JSON.stringify(rivalRow.get(field));
  // A row that conflicts as a whole names no fields.
  const names = fields.length > 0 || !rival ? fields : [...row.keys()].filter(isDifferent);
  const differing = names.map(field => {
    const found = row.get(field);
    const shown =
      found === undefined
        ? html`<em>${words.text('conflicts.notSet')}</em>`
        : renderDifference(found, words, rivalRow.get(field));
    return html`<p>
      <strong
        >${words.parts('conflicts.field', { field: renderText(field, words), value: shown })}</strong
      >
    </p>`;
  });
  // A row may have many fields. Those that need no decision share one line, which is shortened as a whole.
  const rest = [...row]
    .filter(([field]) => !names.includes(field))
    .map(([field, found]) => words.text('conflicts.field', { field, value: textOf(found, words) }));
  return html`${differing}
    <p>${renderText(words.list(rest), words)}</p>`;
}

function fieldsOf(row: Value | undefined): Map<string, Value> {
  return new Map(Object.entries(Object(row) as Record<string, Value>));
}

function renderDifference(value: Value, words: Words, rival: Value | undefined): TemplateResult {
  return value === ''
    ? html`<em>${words.text('conflicts.empty')}</em>`
    : renderText(value, words, rival);
}

function renderText(value: Value, words: Words, rival?: Value): TemplateResult {
  return html`<bdi>${textOf(value, words, rival)}</bdi>`;
}

function textOf(value: Value, words: Words, rival?: Value): string {
  return formatValue(value, rival, {
    shortened: (text, count) => words.text('conflicts.shortened', { text, count }),
    bytes: (bytes, count) => words.text('conflicts.bytes', { bytes, count }),
  });
}
