import { html, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { RowsController } from 'tabring/collections';
import type { ChangeRow } from '../collections.ts';
import { addressOf } from '../routes.ts';
import { idOf } from '../titles.ts';
import { renderChange } from './render-change.ts';
import { renderStale, renderWaiting, WikiElement } from './wiki-element.ts';

const CHANGES_MAX = 100;

/** The latest changes of the whole wiki, or of one page: a live list, the newest first. */
export class WikiChanges extends WikiElement {
  /** The title of the page; empty for all pages. */
  @property() page = '';

  readonly #changes = new RowsController(this, () => this.#query(), { size: CHANGES_MAX });

  /** Each is served by an index: see `collections.ts`. */
  #query() {
    const { changes } = this.wiki;
    if (this.page === '') return changes.where({}).orderBy('savedAt', { reverse: true });
    return changes.where({ page: idOf(this.page) }).orderBy('number', { reverse: true });
  }

  protected override render(): TemplateResult {
    const { rows, isLoading, error } = this.#changes.state;
    const isOfPage = this.page !== '';
    return html`<h2>
        ${isOfPage ? html`History of “${rows[0]?.title ?? this.page}”` : 'Recent changes'}
      </h2>
      ${isOfPage ? html`<p><a href=${addressOf('page', this.page)}>Back to the page</a></p>` : ''}
      ${isLoading || (error !== null && rows.length === 0) ? renderWaiting({ error }) : renderStale(error)}
      ${!isLoading && error === null && rows.length === 0 ? html`<p>Nothing has been saved yet.</p>` : ''}
      ${this.#renderList(rows, !isOfPage)}`;
  }

  #renderList(rows: readonly ChangeRow[], hasTitles: boolean): TemplateResult {
    return html`<ol class="changes">
        ${rows.map(row => renderChange(row, hasTitles))}
      </ol>
      ${rows.length === CHANGES_MAX ? html`<p class="hint">These are the latest ${CHANGES_MAX}.</p>` : ''}`;
  }
}
