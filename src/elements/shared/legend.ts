import { html, type SVGTemplateResult, type TemplateResult } from 'lit';

export type LegendEntry = readonly [isShown: boolean, text: string, sample: SVGTemplateResult];

export function legendOf(entries: readonly LegendEntry[]): TemplateResult {
  const shown = entries.filter(([isShown]) => isShown);
  return html`<ul class="legend" part="legend" aria-label="Legend">
    ${shown.map(
      ([, text, sample]) =>
        html`<li>
          <svg viewBox="0 0 26 12" width="26" height="12" aria-hidden="true">${sample}</svg>${text}
        </li>`,
    )}
  </ul>`;
}
