import { html, nothing, type TemplateResult } from 'lit';
import { state } from 'lit/decorators.js';
import { exportFile } from 'tabring/collections';
import { authorName } from '../author.ts';
import { readPages, saveImports } from '../files.ts';
import { explain, plural } from '../words.ts';
import { explainImport, optionsOf, renderImportOptions } from './import-options.ts';
import { WikiElement } from './wiki-element.ts';

type Format = 'csv' | 'jsonl';

/** Imports pages from a file, and exports them. */
export class WikiFiles extends WikiElement {
  /** Pages of an import that was interrupted. */
  @state() leftCount = 0;
  @state() isBusy = false;
  @state() said = '';
  /** Whether `said` is an error. */
  @state() hasFailed = false;
  /** Set while an import runs. */
  @state() stopper: AbortController | undefined;

  override connectedCallback(): void {
    super.connectedCallback();
    this.wiki.imports
      .where({})
      .count()
      .then(
        count => (this.leftCount = count),
        (error: unknown) => this.#fail(explain(error)),
      );
  }

  protected override render(): TemplateResult {
    const disabled = this.isBusy ? 'true' : 'false';
    return html`<h2>Import and export</h2>
      <h3>Import pages</h3>
      <p>
        Choose a CSV file with the columns <code>title</code> and <code>text</code>, or a JSON Lines
        file with lines like <code>{"title": "Garden", "text": "…"}</code>. Existing pages get a new
        revision.
      </p>
      <form class="import" @submit=${this.#onImport}>
        <label
          >File
          <input name="file" type="file" required accept=".csv,.tsv,.txt,.jsonl,.ndjson,.json"
        /></label>
        ${renderImportOptions()}
        <div class="buttons">
          <button class="action primary" aria-disabled=${disabled}>Import</button>
          ${this.stopper ? html`<button class="action" type="button" @click=${this.#onStop}>Stop</button>` : nothing}
        </div>
      </form>
      ${this.leftCount > 0 && !this.isBusy ? this.#renderRest() : nothing}
      <p class=${this.hasFailed ? 'failed' : ''} role="status">${this.said}</p>
      <h3>Export all pages</h3>
      <div class="buttons">
        <button class="action" type="button" @click=${() => this.#export('jsonl')}>
          JSON Lines
        </button>
        <button class="action" type="button" @click=${() => this.#export('csv')}>
          CSV for spreadsheets
        </button>
      </div>`;
  }

  #renderRest(): TemplateResult {
    return html`<p class="notice">
      ${plural(this.leftCount, 'page')} left from an interrupted import.
      <button
        class="action"
        type="button"
        @click=${() => this.#import(signal => this.#saveAll(signal))}
      >
        Resume
      </button>
    </p>`;
  }

  #onImport(event: SubmitEvent): void {
    event.preventDefault();
    const file = this.querySelector('input')?.files?.[0];
    if (!file) return;
    const chosen = optionsOf(new FormData(event.target as HTMLFormElement));
    void this.#import(async signal => {
      this.said = 'Checking the file…';
      await readPages(this.wiki, file, {
        ...chosen,
        signal,
        // In steps of ten, because a screen reader announces each change.
        onCheckProgress: ratio =>
          (this.said = `Checking the file: ${10 * Math.floor(10 * ratio)} %…`),
        onProgress: (count, total) => (this.said = `${plural(count, 'page')} of ${total} read…`),
      });
      await this.#saveAll(signal);
    });
  }

  #onStop(): void {
    this.stopper?.abort();
    // The button is about to disappear, and the focus with it.
    this.querySelector<HTMLElement>('.primary')?.focus();
  }

  #import(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    return this.#run(async () => {
      this.stopper = new AbortController();
      const { signal } = this.stopper;
      try {
        await work(signal);
      } catch (error) {
        if (!signal.aborted) return this.#fail(explainImport(error));
        this.said = 'The import was stopped.';
        this.leftCount = await this.wiki.imports.where({}).count();
      } finally {
        this.stopper = undefined;
      }
    });
  }

  async #saveAll(signal: AbortSignal): Promise<void> {
    const count = await this.wiki.imports.where({}).count();
    const onProgress = (leftCount: number): void => {
      this.leftCount = leftCount;
      this.said = `${plural(count - leftCount, 'page')} of ${count} saved…`;
    };
    this.leftCount = count;
    await saveImports(this.wiki, authorName(this.wiki.ring), onProgress, signal);
    this.leftCount = 0;
    this.said = `${plural(count, 'page')} imported.`;
  }

  #export(format: Format): void {
    void this.#run(async () => {
      this.said = 'Reading all pages…';
      const link = document.createElement('a');
      link.href = URL.createObjectURL(await exportFile(this.wiki.pages, { format }));
      link.download = `${this.wiki.ring.network}.${format}`;
      link.click();
      // The browser has begun to read it by then.
      setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
      this.said = 'The download has started.';
    });
  }

  /** Runs one job at a time, and ignores clicks meanwhile. */
  async #run(work: () => Promise<void>): Promise<void> {
    if (this.isBusy) return;
    this.isBusy = true;
    this.hasFailed = false;
    try {
      await work();
    } catch (error) {
      this.#fail(explain(error));
    } finally {
      this.isBusy = false;
    }
  }

  #fail(text: string): void {
    this.said = text;
    this.hasFailed = true;
  }
}
