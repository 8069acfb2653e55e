import { html, nothing, type TemplateResult } from 'lit';
import type { Value } from '../index.ts';
import type { IndexRecord } from '../services/collections/ring/layout.ts';
import type { StoredRow } from '../services/collections/model/values/stored-row.ts';

const CELL_LENGTH_MAX = 200;
const COLUMNS_MAX = 50;
const ROWS_MAX = 200;

const describeBytes = (value: unknown): unknown =>
  value instanceof Uint8Array ? `${value.length} bytes` : value;

function format(value: Value | undefined): string {
  const plain = describeBytes(value);
  if (plain === undefined) return '';
  const text =
    typeof plain === 'string' ? plain : JSON.stringify(plain, (_, part) => describeBytes(part));
  return text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX)}…` : text;
}

export function describeIndexes(indexes: readonly IndexRecord[]): string {
  const texts = indexes.map(
    ({ fields, isUnique, isReady }) =>
      `${isUnique ? 'unique ' : ''}(${fields.join(', ')})${isReady ? '' : ' being built'}`,
  );
  return texts.join(', ') || 'none';
}

export function renderRows(
  label: string,
  all: readonly StoredRow[],
  action?: (row: StoredRow) => TemplateResult,
): TemplateResult {
  if (all.length === 0) return html`<p class="muted">No rows.</p>`;
  const rows = all.slice(0, ROWS_MAX);
  const names = [...new Set(rows.flatMap(row => Object.keys(row)))];
  const fields = names.slice(0, COLUMNS_MAX);
  const isCut = rows.length < all.length || fields.length < names.length;
  const cells = (row: StoredRow): TemplateResult[] =>
    fields.map(
      field => html`<td>${format(Object.hasOwn(row, field) ? row[field] : undefined)}</td>`,
    );
  return html`<div class="rows" role="region" aria-label=${label} tabindex="0">
      <table part="rows">
        <thead>
          <tr>
            ${fields.map(field => html`<th>${field}</th>`)}${action ? html`<th>Actions</th>` : nothing}
          </tr>
        </thead>
        <tbody>
          ${rows.map(
            row =>
              html`<tr>
                ${cells(row)}${action ? html`<td>${action(row)}</td>` : nothing}
              </tr>`,
          )}
        </tbody>
      </table>
    </div>
    ${isCut ? html`<p class="muted">Showing ${rows.length} of ${all.length} rows and ${fields.length} of ${names.length} fields.</p>` : nothing}`;
}
