import { html, type TemplateResult } from 'lit';
import { compareTexts, type ComparedLine } from '../compare.ts';
import { plural } from '../words.ts';

/** Lines that are the same are shown next to changes only. */
const CONTEXT_LINES = 2;

const WORDS = { same: '', removed: 'Removed: ', added: 'Added: ' } as const;

/** What has changed from one text to another, as one column. */
export function renderChanges(before: string, after: string): TemplateResult {
  const lines = compareTexts(before, after);
  if (lines.every(({ type }) => type === 'same')) {
    return html`<p class="hint">Both texts are the same.</p>`;
  }
  const isNear = lines.map((_, at) =>
    lines
      .slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1)
      .some(({ type }) => type !== 'same'),
  );
  const shown: TemplateResult[] = [];
  let hiddenCount = 0;
  const endGap = (): void => {
    if (hiddenCount === 0) return;
    shown.push(html`<p class="gap">${plural(hiddenCount, 'line')} unchanged</p>`);
    hiddenCount = 0;
  };
  lines.forEach((line, at) => {
    if (!isNear[at]) return void (hiddenCount += 1);
    endGap();
    shown.push(renderLine(line));
  });
  endGap();
  return html`<div class="comparison">${shown}</div>`;
}

/** Two texts side by side, with what only one of them has marked. */
export function renderSides(
  left: { readonly title: string; readonly text: string },
  right: { readonly title: string; readonly text: string },
): TemplateResult {
  const lines = compareTexts(left.text, right.text);
  const side = (title: string, hidden: ComparedLine['type']): TemplateResult =>
    html`<section class="comparison" aria-label=${title}>
      <h4>${title}</h4>
      ${lines.filter(({ type }) => type !== hidden).map(renderLine)}
    </section>`;
  return html`<div class="sides">${side(left.title, 'added')}${side(right.title, 'removed')}</div>`;
}

function renderLine({ type, marks }: ComparedLine): TemplateResult {
  const texts = marks.map(({ text, isChanged }) => {
    if (!isChanged || type === 'same') return text;
    return type === 'added' ? html`<ins>${text}</ins>` : html`<del>${text}</del>`;
  });
  return html`<p class="line ${type}">
    <span class="visually-hidden">${WORDS[type]}</span><span class="words">${texts}</span>
  </p>`;
}
