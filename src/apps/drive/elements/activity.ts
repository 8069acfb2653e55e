import { html, nothing, type ReactiveElement, type TemplateResult } from 'lit';
import { describeError } from './words.ts';

const PROBLEMS_SHOWN = 10;

/** A running upload or download. */
export interface Job {
  readonly signal: AbortSignal;
  /** `ratio` is from 0 to 1, if the total is known. */
  report(text: string, ratio?: number): void;
}

/** The result of the user's last command. */
export interface Notice {
  readonly text?: string;
  readonly problems?: readonly string[];
  readonly undo?: () => Promise<Notice>;
}

interface Running {
  readonly abort: AbortController;
  text?: string;
  ratio?: number | undefined;
}

/** Runs the user's commands, and shows their progress and results. */
export class Activity {
  readonly #host: ReactiveElement;
  readonly #running = new Set<Running>();
  #notice: Notice = {};

  constructor(host: ReactiveElement) {
    this.#host = host;
  }

  /** A command is listed, and can be cancelled, from its first `report` on. */
  async run(work: (job: Job) => Promise<Notice | void> | void): Promise<void> {
    const running: Running = { abort: new AbortController() };
    const { signal } = running.abort;
    const report: Job['report'] = (text, ratio) => {
      Object.assign(running, { text, ratio });
      this.#host.requestUpdate();
    };
    this.#running.add(running);
    this.#notice = {};
    this.#host.requestUpdate();
    let notice: Notice | void;
    try {
      notice = await work({ signal, report });
    } catch (error) {
      notice = signal.aborted ? { text: 'Cancelled.' } : { problems: [describeError(error)] };
    }
    // A command that ends later must not hide the problems of an earlier one.
    const problems = [...(this.#notice.problems ?? []), ...(notice?.problems ?? [])];
    this.#notice = { ...notice, problems };
    this.#running.delete(running);
    this.#host.requestUpdate();
  }

  render(): TemplateResult {
    const { text, problems = [], undo } = this.#notice;
    const hiddenCount = problems.length - PROBLEMS_SHOWN;
    return html`<div class="activity" part="activity">
      ${[...this.#running].map(renderJob)}
      <div class="notice">
        <p role="status">${text}</p>
        ${undo ? html`<button @click=${() => this.run(undo)}>Undo</button>` : nothing}
      </div>
      <div role="alert">
        ${problems.slice(0, PROBLEMS_SHOWN).map(problem => html`<p class="error">${problem}</p>`)}
        ${hiddenCount > 0 ? html`<p class="error">And ${hiddenCount} more.</p>` : nothing}
      </div>
    </div>`;
  }
}

function renderJob({ text, ratio, abort }: Running): TemplateResult | typeof nothing {
  if (text === undefined) return nothing;
  return html`<div class="job">
    <progress aria-label="Progress" value=${ratio ?? nothing}></progress>
    <span>${text}</span>
    <button @click=${() => abort.abort()}>Cancel</button>
  </div>`;
}
