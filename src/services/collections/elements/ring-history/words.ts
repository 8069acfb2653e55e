import { html, type TemplateResult } from 'lit';
import type { historyTexts } from '../../../../elements/texts/history.ts';
import type { Translator } from '../../../../elements/texts/translator.ts';
import type { Value } from '../../../../index.ts';
import { codeOf, messageOf, retryReasonOf } from '../../../../kit/errors.ts';
import type { HistoryChange, HistoryEntry, RevertError } from '../../history/index.ts';

type Words = Translator<keyof typeof historyTexts>;

const NAME_FIELDS = ['title', 'name', 'label', 'text'];
const CHARS_MAX = 80;
const FIELD_COUNT_MAX = 4;

/** The messages of these codes name ids, which mean nothing to the user. */
const EXPLAINED_CODES = [
  'changed',
  'duplicate',
  'irreversible',
  'not-found',
  'outcome-unknown',
  'outdated',
  'overlap',
  'referenced',
  'store-full',
  'unreachable',
] as const;

/** What an entry has done to the row of `change`, and for an update how its fields have changed. */
export function describeEntry(
  entry: HistoryEntry,
  change: HistoryChange,
  words: Words,
): TemplateResult {
  const sentence = sentenceOf(entry, change, words);
  const fields = change.type === 'update' ? Object.keys({ ...change.after, ...change.before }) : [];
  const lines = fields.slice(0, FIELD_COUNT_MAX).map(field => describeField(change, field, words));
  if (fields.length > FIELD_COUNT_MAX) lines.push(html`…`);
  return html`${sentence} ${lines.map(line => html`<small>${line}</small> `)}`;
}

function sentenceOf(
  { reverts, rowCount }: HistoryEntry,
  change: HistoryChange,
  words: Words,
): TemplateResult {
  const verb = reverts !== null && change.type === 'insert' ? 'restore' : change.type;
  const own = html`${words.parts(`history.${verb}`, { row: nameOf(change, words) })}`;
  const count = rowCount - 1;
  return count > 0 ? html`${words.parts('history.others', { change: own, count })}` : own;
}

export function authorOf({ author }: HistoryEntry, words: Words): TemplateResult | string {
  return author ? isolated(author) : words.text('history.anonymous');
}

function nameOf(
  { collection, before, after, unchanged }: HistoryChange,
  words: Words,
): TemplateResult {
  const row = { ...unchanged, ...before, ...after };
  const name = NAME_FIELDS.map(field => row[field]).find(
    one => typeof one === 'string' && one.trim(),
  );
  if (typeof name !== 'string') return html`${words.text('history.unnamed', { collection })}`;
  return html`${words.parts('history.named', { name: isolated(name) })}`;
}

function describeField(change: HistoryChange, field: string, words: Words): TemplateResult {
  const [before, after] = [change.before, change.after].map(row =>
    textOf(Object.hasOwn(row, field) ? row[field] : undefined, words),
  );
  const name = isolated(field);
  // Two long texts may differ only in what is cut off.
  if (before === undefined || after === undefined || shortened(before) === shortened(after)) {
    return html`${words.parts('history.fieldChanged', { field: name })}`;
  }
  const values = { field: name, before: isolated(before), after: isolated(after) };
  return html`${words.parts('history.field', values)}`;
}

/** Undefined for a value that has no short form, such as a file. */
function textOf(value: Value | undefined, words: Words): string | undefined {
  const items: readonly unknown[] = Array.isArray(value) ? value : [value ?? ''];
  if (items.some(item => typeof item === 'object')) return undefined;
  return items.join(', ') || words.text('history.none');
}

/** A user's text, shortened. Its direction does not affect the sentence around it. */
function isolated(text: string): TemplateResult {
  return html`<bdi>${shortened(text)}</bdi>`;
}

function shortened(text: string): string {
  const start = Array.from(text.slice(0, 2 * CHARS_MAX + 1));
  return start.length > CHARS_MAX ? `${start.slice(0, CHARS_MAX).join('')}…` : text;
}

/** Why a revert has failed, with the row and the later entry if the error names them. */
export function describeRefusal(error: unknown, words: Words): TemplateResult | string {
  // A page that has translated only the shorter texts keeps them.
  const hasTexts = words.prefer('history.later', 'history.changed') === 'history.later';
  if (!namesRow(error) || !hasTexts) return describeFailure(error, words);

  const { code, change, laterEntry } = error;
  const row = nameOf(change, words);
  const reason =
    code === 'changed'
      ? words.parts('history.rowChanged', { row })
      : html`${describeFailure(error, words)} ${words.parts('history.rowAffected', { row })}`;

  const ofSameRow = laterEntry?.changes.find(
    ({ collection, id }) => collection === change.collection && id === change.id,
  );
  const laterChange = ofSameRow ?? laterEntry?.changes[0];
  if (!laterEntry || !laterChange) return html`${reason}`;

  const advice = words.parts('history.later', {
    change: sentenceOf(laterEntry, laterChange, words),
    author: authorOf(laterEntry, words),
    time: words.time(laterEntry.atMs),
  });
  return html`${reason} ${advice}`;
}

/** Not `instanceof`, so that the element does not load the history's code. */
function namesRow(error: unknown): error is RevertError {
  return error instanceof Error && 'laterEntry' in error;
}

export function describeFailure(error: unknown, words: Words): string {
  const code = codeOf(error);
  if (code === 'check-failed') return messageOf(error); // The application has written it for the user.
  const known = EXPLAINED_CODES.find(each => each === code);
  if (known) return words.text(`history.${known}`);
  if (retryReasonOf(code) === 'contended') return words.text('history.unreachable');
  const values = { message: messageOf(error), code: typeof code === 'string' ? code : '' };
  return words.text('history.failed', values);
}
