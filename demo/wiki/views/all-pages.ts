import { html, nothing, type TemplateResult } from 'lit';
import { RowsController } from 'tabring/collections';
import { addressOf } from '../routes.ts';
import { renderStale, renderWaiting, WikiElement } from './wiki-element.ts';

/** The most that a live list can have. */
const PAGES_MAX = 10_000;

/** The titles of all pages in their order: a live list. */
export class WikiAll extends WikiElement {
  readonly #pages = new RowsController(this, () => this.wiki.pages.where({}), { size: PAGES_MAX });

  protected override render(): TemplateResult {
    const { rows, isLoading, hasMore, error } = this.#pages.state;
    const isEmpty = !isLoading && error === null && rows.length === 0;
    return html`<h2>All pages</h2>
      ${isLoading || (error !== null && rows.length === 0) ? renderWaiting({ error }) : renderStale(error)}
      ${isEmpty ? html`<p>There are no pages yet: <a href=${addressOf('new')}>write the first one</a>.</p>` : nothing}
      <ul class="titles">
        ${rows.map(({ title }) => html`<li><a href=${addressOf('page', title)}>${title}</a></li>`)}
      </ul>
      ${hasMore ? html`<p class="hint">These are the first ${PAGES_MAX} pages. The search finds the others.</p>` : nothing}`;
  }
}
