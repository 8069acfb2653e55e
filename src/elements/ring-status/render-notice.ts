import { html, nothing, type TemplateResult } from 'lit';

type Content = TemplateResult | typeof nothing;

/** One state, as every message of `<ring-status>` shows it. */
export type Notice = {
  readonly part: string;
  /** The only text that is visible at first. */
  readonly sentence: unknown;
  /** Visible below the sentence. */
  readonly progress?: Content;
  /** The label of the disclosure. */
  readonly summary: string;
  readonly details: TemplateResult;
};

export function renderNotice(notice: Notice): TemplateResult {
  const { part, sentence, progress = nothing, summary, details } = notice;
  return html`<div class="waiting ${part === 'conflicts' ? part : ''}" part=${part}>
    <p role="status"><strong>${sentence}</strong></p>
    ${progress} ${renderDetails(summary, details)}
  </div>`;
}

export function renderDetails(summary: string, details: TemplateResult): TemplateResult {
  return html`<details>
    <summary>${summary}</summary>
    ${details}
  </details>`;
}
