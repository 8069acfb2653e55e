import { html, nothing, type TemplateResult } from 'lit';
import { repeat } from 'lit/directives/repeat.js';
import type { Conflict } from '../../api/conflicts/conflict.ts';
import type { Value } from '../../core/kernel/value.ts';
import {
  fieldsOf,
  isGenerated,
  renderText,
  renderTitle,
  textOf,
  type DescribeConflict,
} from './conflict-title.ts';
import { renderNotice } from './render-notice.ts';
import type { Words } from './words.ts';

/** Further conflicts are only counted. */
const SHOWN_COUNT_MAX = 20;

export type Choice = 'kept' | 'other';

export type ConflictsView = {
  readonly words: Words;
  readonly conflicts: readonly Conflict[];
  /** The ids of the conflicts whose choice is being stored. */
  readonly resolving: ReadonlySet<string>;
  readonly describe: DescribeConflict | undefined;
  readonly onResolve: (ids: readonly string[], use: Choice) => void;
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
  const ids = view.conflicts.map(({ id }) => id);
  const keepAll = html`<button
    type="button"
    part="keep-all"
    aria-disabled=${ids.every(id => view.resolving.has(id))}
    @click=${() => view.onResolve(ids, 'kept')}
  >
    ${words.text('conflicts.keepAll')}
  </button>`;
  return renderNotice({
    part: 'conflicts',
    sentence: words.text('conflicts.title', { count }),
    summary: words.text('conflicts.compare'),
    details: html`<p>${words.text('conflicts.advice')}</p>
      <ul>
        ${entries}
        ${moreCount > 0 ? html`<li>${words.text('status.more', { count: moreCount })}</li>` : nothing}
      </ul>
      ${count > 1 ? keepAll : nothing}`,
  });
}

function renderConflict(conflict: Conflict, view: ConflictsView): TemplateResult {
  const { id } = conflict;
  const { words } = view;
  const renderSide = (use: Choice, title: string, action: string): TemplateResult =>
    html`<div class="version">
      <small>${title}</small>
      <div id="${use}-${id}" part="conflict-value">${renderValue(conflict, use, words)}</div>
      <button
        type="button"
        part=${use === 'kept' ? 'keep' : 'use-other'}
        aria-describedby="name-${id} ${use}-${id}"
        aria-disabled=${view.resolving.has(id)}
        @click=${() => view.onResolve([id], use)}
      >
        ${action}
      </button>
    </div>`;
  return html`<li part="conflict">
    <p class="name" id="name-${id}">${renderTitle(conflict, words, view.describe)}</p>
    ${renderNote(conflict, words)} ${renderBase(conflict, words)}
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
    const key = renderText(
      isGenerated(otherKey) ? words.text('conflicts.another') : otherKey,
      words,
    );
    return html`<p>${words.parts(`conflicts.${code}`, { key })}</p>`;
  }
  if (!code) return nothing;
  return html`<p>
    ${words.text(code === 'not-found' ? 'conflicts.orphan' : 'conflicts.invalid')}
  </p>`;
}

/** What the value was before the two changes. */
function renderBase(conflict: Conflict, words: Words): TemplateResult | typeof nothing {
  const { base, code, kind, other } = conflict;
  if (base === undefined || code) return nothing;
  const names = differingFields(conflict);
  // Against a deletion no field differs, so the fields that the other side has changed are shown.
  const changed = names.length > 0 ? names : differences(base, other ?? conflict.kept);
  if (kind === 'row' && changed.length === 0) return nothing;
  return html`<div class="base" part="conflict-base">
    <small>${words.text('conflicts.base')}</small>
    ${kind === 'row' ? renderFields(changed, [base, other], words) : html`<p>${renderDifference(base, words, other)}</p>`}
  </div>`;
}

function renderValue(conflict: Conflict, use: Choice, words: Words): TemplateResult {
  const value = conflict[use];
  const rival = conflict[use === 'kept' ? 'other' : 'kept'];
  if (value === undefined) return html`<p><em>${words.text('conflicts.deleted')}</em></p>`;
  if (conflict.kind !== 'row') return html`<p>${renderDifference(value, words, rival)}</p>`;
  const names = differingFields(conflict);
  // A row may have many fields. Those that need no decision share one line, which is shortened as a whole.
  const rest = [...fieldsOf(value)]
    .filter(([field, found]) => !names.includes(field) && !isGenerated(found))
    .map(([field, found]) => words.text('conflicts.field', { field, value: textOf(found, words) }));
  return html`${renderFields(names, [value, rival], words)}
    <p>${renderText(words.list(rest), words)}</p>`;
}

/** A row that conflicts as a whole names no fields. */
function differingFields({ fields, kept, other }: Conflict): readonly string[] {
  return fields.length > 0 || !kept || !other ? fields : differences(kept, other);
}

function differences(row: Value | undefined, rival: Value | undefined): string[] {
  const one = fieldsOf(row);
  const other = fieldsOf(rival);
  return [...new Set([...one.keys(), ...other.keys()])].filter(
    field => JSON.stringify(one.get(field)) !== JSON.stringify(other.get(field)),
  );
}

function renderFields(
  names: readonly string[],
  [row, rival]: readonly [Value, Value | undefined],
  words: Words,
): TemplateResult[] {
  const own = fieldsOf(row);
  const other = fieldsOf(rival);
  return names.map(name => {
    const found = own.get(name);
    const value =
      found === undefined
        ? html`<em>${words.text('conflicts.notSet')}</em>`
        : renderDifference(found, words, other.get(name));
    const field = renderText(name, words);
    return html`<p><strong>${words.parts('conflicts.field', { field, value })}</strong></p>`;
  });
}

function renderDifference(value: Value, words: Words, rival: Value | undefined): TemplateResult {
  return value === ''
    ? html`<em>${words.text('conflicts.empty')}</em>`
    : renderText(value, words, rival);
}
