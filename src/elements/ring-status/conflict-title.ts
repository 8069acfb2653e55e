import { html, type TemplateResult } from 'lit';
import type { Conflict } from '../../api/conflicts/conflict.ts';
import type { Value } from '../../core/kernel/value.ts';
import { formatValue } from '../shared/format-value.ts';
import type { Words } from './words.ts';

/** Names the subject of a conflict, as text or as a Lit template. Undefined gives the default title. */
export type DescribeConflict = (conflict: Conflict) => string | TemplateResult | undefined;

/** The fields by which people usually know a row. */
const NAME_FIELDS = ['title', 'name', 'label', 'text'];

/** Whether the value looks like a generated id, which tells a person nothing: a long word with several digits. */
export function isGenerated(value: Value | undefined): boolean {
  if (typeof value !== 'string' || !/^[\w*/-]{20,200}$/.test(value)) return false;
  return value.replaceAll(/\D/g, '').length >= 4;
}

export function renderTitle(
  conflict: Conflict,
  words: Words,
  describe: DescribeConflict | undefined,
): unknown {
  try {
    const title = describe?.(conflict);
    if (title !== undefined) return title;
  } catch (error) {
    reportError(error); // A hook that expects other rows must not hide the list.
  }
  const { key, collection, partition } = conflict;
  const place = collection ?? (isGenerated(partition) ? undefined : partition);
  const shown = isGenerated(key) ? (nameOf(conflict) ?? words.text('conflicts.unnamed')) : key;
  const name = renderText(shown, words);
  if (place === undefined) return name;
  return words.parts('conflicts.name', { key: name, place: renderText(place, words) });
}

function nameOf({ kept, other, base }: Conflict): string | undefined {
  return [kept, other, base]
    .flatMap(row => NAME_FIELDS.map(field => fieldsOf(row).get(field)))
    .find((value): value is string => typeof value === 'string' && value.trim() !== '');
}

export function fieldsOf(row: Value | undefined): Map<string, Value> {
  const isRecord = typeof row === 'object' && row !== null && !(row instanceof Uint8Array);
  return new Map(isRecord ? Object.entries(row as Record<string, Value>) : []);
}

export function renderText(value: Value, words: Words, rival?: Value): TemplateResult {
  return html`<bdi>${textOf(value, words, rival)}</bdi>`;
}

export function textOf(value: Value, words: Words, rival?: Value): string {
  return formatValue(value, rival, {
    shortened: (text, count) => words.text('conflicts.shortened', { text, count }),
    bytes: (bytes, count) => words.text('conflicts.bytes', { bytes, count }),
  });
}
