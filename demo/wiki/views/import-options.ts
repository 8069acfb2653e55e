import { html, type TemplateResult } from 'lit';
import type { FileError, ImportFileOptions } from 'tabring/collections';
import { explain, sentenceOf } from '../words.ts';

/** By option: its label, and the labels of its values. The empty value lets the import decide. */
const CHOICES = {
  encoding: [
    'Encoding',
    {
      '': 'Unicode',
      'windows-1252': 'Western (Windows)',
      macintosh: 'Western (Mac)',
      'windows-1250': 'Central European',
      'windows-1251': 'Cyrillic',
      'windows-1253': 'Greek',
      'windows-1254': 'Turkish',
      'windows-1255': 'Hebrew',
      'windows-1256': 'Arabic',
      'windows-1257': 'Baltic',
      shift_jis: 'Japanese',
      gb18030: 'Simplified Chinese',
      big5: 'Traditional Chinese',
      'euc-kr': 'Korean',
    },
  ],
  format: ['Format', { '': 'Automatic', csv: 'Table (CSV)', jsonl: 'JSON or JSON Lines' }],
  separator: [
    'Separator',
    { '': 'Automatic', ',': 'Comma', ';': 'Semicolon', '\t': 'Tab', '|': 'Bar', ':': 'Colon' },
  ],
} as const;

const TICKS = {
  ignoreUnknown: 'Ignore other columns',
  allowShortLines: 'Accept rows with missing cells',
} as const;

/** Advice for the user, by the import option that would fix the error. */
const ADVICE: Partial<Record<keyof ImportFileOptions, string>> = {
  encoding: 'Choose its encoding above, and import it again.',
  ignoreUnknown: `Rename or remove the column, or tick “${TICKS.ignoreUnknown}”.`,
  allowShortLines: `If only empty cells are missing, tick “${TICKS.allowShortLines}”.`,
  columns: 'The file needs one column “title” and one column “text”.',
};

/** The controls that describe the file's format. Pages have no numbers or dates, so there are none for those. */
export function renderImportOptions(): TemplateResult {
  const choices = Object.entries(CHOICES).map(
    ([name, [label, values]]) =>
      html`<label class="choice"
        >${label}
        <select name=${name}>
          ${Object.entries(values).map(([value, text]) => html`<option value=${value}>${text}</option>`)}
        </select></label
      >`,
  );
  const ticks = Object.entries(TICKS).map(
    ([name, label]) =>
      html`<label class="tick"><input type="checkbox" name=${name} />${label}</label>`,
  );
  return html`${choices}${ticks}`;
}

export function optionsOf(form: FormData): ImportFileOptions {
  const choices = Object.keys(CHOICES).map(name => [name, form.get(name)] as const);
  const ticks = Object.keys(TICKS).map(name => [name, form.has(name)] as const);
  return Object.fromEntries([...choices, ...ticks].filter(([, value]) => value));
}

/** Explains an import error in terms of these controls. */
export function explainImport(error: unknown): string {
  if (!(error instanceof Error && 'problem' in error)) return explain(error);
  const { problem, option } = error as FileError;
  return `${sentenceOf(problem)} ${(option && ADVICE[option]) ?? ''}`.trim();
}
