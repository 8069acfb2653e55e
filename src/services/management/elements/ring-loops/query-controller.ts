import { html, nothing, type ReactiveControllerHost, type TemplateResult } from 'lit';
import type { Value } from '../../../../index.ts';
import type { QueryResult } from '../../aggregation/query-result.ts';
import { messageOf } from '../../errors.ts';
import { formatNumber } from '../../loop/record.ts';
import type { Manager } from '../../manager-types.ts';
import { formatDuration, renderTable } from '../shared.ts';

const EXAMPLE = `SELECT zone(1) AS zone, count(*) AS tabs, avg(lagMs) AS lagMs, sum(items) AS items
FROM tabs GROUP BY zone`;

/** The query form of `<ring-loops>`, and its one standing query. */
export class QueryController {
  readonly #host: ReactiveControllerHost;
  #stop: (() => void) | undefined;
  #last: { readonly result: QueryResult; readonly askedMs: number } | undefined;
  #error = '';

  constructor(host: ReactiveControllerHost) {
    this.#host = host;
  }

  stop(error = ''): void {
    this.#stop?.();
    this.#stop = undefined;
    this.#last = undefined;
    this.#error = error;
    this.#host.requestUpdate();
  }

  render(manager: Manager): TemplateResult {
    const onSubmit = (event: SubmitEvent): void => {
      event.preventDefault();
      this.#run(manager, (event.target as HTMLFormElement).querySelector('textarea')?.value ?? '');
    };
    return html`<form part="query" @submit=${onSubmit}>
      <label
        >Query over all tabs <textarea rows="3" spellcheck="false" .value=${EXAMPLE}></textarea>
      </label>
      <p class="buttons">
        <button class="primary">Run</button>
        <button type="button" ?disabled=${!this.#stop} @click=${() => this.stop()}>Stop</button>
      </p>
      ${this.#error ? html`<p class="error" role="alert">${this.#error}</p>` : nothing}
      ${this.#stop ? this.#renderResult(manager.ring.environment.now()) : nothing}
    </form>`;
  }

  #run(manager: Manager, sql: string): void {
    this.stop();
    const onResult = (result: QueryResult): void => {
      this.#last = { result, askedMs: manager.ring.environment.now() - result.ageMs };
      this.#host.requestUpdate();
    };
    try {
      this.#stop = manager.query(sql, onResult, { onError: error => this.stop(error.message) });
    } catch (error) {
      this.stop(messageOf(error));
    }
  }

  #renderResult(nowMs: number): TemplateResult {
    if (!this.#last) return html`<p class="muted">Asking the tabs…</p>`;
    const { rows, answered, unanswered, isTruncated } = this.#last.result;
    const cells = rows.map(row => Object.values(row).map(formatCell));
    return html`${rows[0] ? renderTable('Result', Object.keys(rows[0]), cells) : html`<p>No rows.</p>`}
      <p class="muted" part="coverage">
        ${`${answered} of ${answered + unanswered} tabs answered,`}
        ${formatDuration(nowMs - this.#last.askedMs)} ago.
        ${isTruncated ? 'Some rows are left out, because the result is too large.' : nothing}
      </p>`;
  }
}

function formatCell(value: Value): string {
  if (typeof value === 'number') return formatNumber(value);
  return typeof value === 'string' ? value : JSON.stringify(value);
}
