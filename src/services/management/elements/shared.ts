import { css, html, type ReactiveController, type TemplateResult } from 'lit';

/** Calls `tick` periodically while its host is in a visible page. */
export class Ticker implements ReactiveController {
  readonly #host: Element;
  readonly #everyMs: number;
  readonly #tick: () => void;
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(host: Element, everyMs: number, tick: () => void) {
    this.#host = host;
    this.#everyMs = everyMs;
    this.#tick = tick;
  }

  hostConnected(): void {
    this.#timer = setInterval(() => {
      if (!this.#host.ownerDocument.hidden) this.#tick();
    }, this.#everyMs);
  }

  hostDisconnected(): void {
    clearInterval(this.#timer);
  }
}

/** A duration in its largest unit, such as "3 min". */
export function formatDuration(durationMs: number): string {
  const seconds = Math.max(0, Math.round(durationMs / 1_000));
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7_200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3_600)} h`;
}

/** A table that scrolls by itself, also by keyboard, where it does not fit. */
export function renderTable(
  label: string,
  columns: readonly string[],
  rows: readonly (readonly unknown[])[],
): TemplateResult {
  return html`<div class="table" role="group" tabindex="0" aria-label=${label}>
    <table>
      <thead>
        <tr>
          ${columns.map(column => html`<th scope="col">${column}</th>`)}
        </tr>
      </thead>
      <tbody>
        ${rows.map(
          row =>
            html`<tr>
              ${row.map(cell => html`<td>${cell}</td>`)}
            </tr>`,
        )}
      </tbody>
    </table>
  </div>`;
}

export const sharedStyles = css`
  :host {
    display: block;
    line-height: 1.4;
    container-type: inline-size;
  }

  p {
    margin: 0;
  }

  .muted {
    color: var(--_muted);
    font-size: 0.85rem;
  }

  .error {
    color: var(--_suspect);
    font-size: 0.875rem;
    overflow-wrap: anywhere;
  }

  textarea {
    display: block;
    font: 0.85rem/1.45 var(--_mono);
    resize: vertical;
  }

  .table {
    max-block-size: 20rem;
    overflow: auto;
  }

  table {
    inline-size: 100%;
    border-collapse: collapse;
    font-size: 0.875rem;
    font-variant-numeric: tabular-nums;
  }

  th,
  td {
    padding: 0.25rem 0.75rem 0.25rem 0;
    border-block-end: 1px solid var(--_line);
    text-align: start;
    white-space: nowrap;
  }

  th {
    color: var(--_muted);
    font-weight: 500;
  }
`;
