import { html, LitElement, nothing, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import type { Drive } from 'tabring/drive';
import { describeError } from 'tabring/drive/elements';

/** A section below the drive that runs one job at a time. It has no shadow root, so the page's styles apply. */
export abstract class Panel extends LitElement {
  @property({ attribute: false }) drive: Drive | undefined;
  @state() said = '';
  @state() problem = '';
  @state() job: AbortController | undefined;

  protected override createRenderRoot(): this {
    return this;
  }

  /** Runs a job, and shows the text that it returns. */
  protected async run(work: (drive: Drive, signal: AbortSignal) => Promise<string>): Promise<void> {
    const { drive } = this;
    if (!drive) return;
    if (this.job) return void (this.problem = 'Wait until the current step ends, or cancel it.');
    this.job = new AbortController();
    const { signal } = this.job;
    const focused = document.activeElement;
    this.said = '';
    this.problem = '';
    try {
      this.said = await work(drive, signal);
      this.problem = '';
    } catch (error) {
      this.said = signal.aborted ? 'Cancelled.' : '';
      this.problem = signal.aborted ? '' : describeError(error);
    }
    this.job = undefined;
    await this.updateComplete;
    const isFocusLost = focused !== document.body && document.activeElement === document.body;
    if (isFocusLost) this.querySelector<HTMLElement>('.said')?.focus();
  }

  protected renderJob(): TemplateResult {
    const cancel = html`<button class="button quiet" @click=${() => this.job?.abort()}>
      Cancel
    </button>`;
    return html`<div class="job">
        <p class="said" role="status" tabindex="-1">${this.said}</p>
        ${this.job && this.said ? cancel : nothing}
      </div>
      <div role="alert">
        ${this.problem ? html`<p class="advice blocking">${this.problem}</p>` : nothing}
      </div>`;
  }

  /** The last name of a path, or the drive's name for its root. */
  protected nameOf(path: string): string {
    return path.split('/').at(-1) || (this.drive?.name ?? '');
  }
}

export function formatTime(ms: number): string {
  return new Date(ms).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' });
}

export function countFiles(count: number): string {
  return count === 1 ? '1 file' : `${count.toLocaleString()} files`;
}
