import { html, nothing, type TemplateResult } from 'lit';
import { state } from 'lit/decorators.js';
import type { PageRow } from '../collections.ts';
import { addressOf } from '../routes.ts';
import { renderWaiting, WikiElement } from './wiki-element.ts';

const PAGE_SIZE = 100;

/** The titles of all pages in their order, some at a time. */
export class WikiAll extends WikiElement {
  @state() pages: readonly PageRow[] = [];
  /** Where the next ones begin; null when all are here. */
  @state() end: string | null | undefined;
  @state() error: unknown = null;

  override connectedCallback(): void {
    super.connectedCallback();
    void this.#readMore();
  }

  protected override render(): TemplateResult {
    const { pages, end, error } = this;
    const isEmpty = end === null && pages.length === 0;
    return html`<h2>All pages</h2>
      ${isEmpty ? html`<p>There are no pages yet: <a href=${addressOf('new')}>write the first one</a>.</p>` : nothing}
      <ul class="titles">
        ${pages.map(({ title }) => html`<li><a href=${addressOf('page', title)}>${title}</a></li>`)}
      </ul>
      ${error !== null || end === undefined ? renderWaiting({ error }) : nothing}
      ${
        typeof end === 'string' || error !== null
          ? html`<button class="action" type="button" @click=${this.#readMore}>
              ${error === null ? 'Show more' : 'Try again'}
            </button>`
          : nothing
      }`;
  }

  async #readMore(): Promise<void> {
    this.error = null;
    const after = this.end === undefined ? {} : { after: this.end };
    try {
      const { rows, end } = await this.wiki.pages
        .where({})
        .page({ size: PAGE_SIZE, optimistic: true, ...after });
      this.pages = [...this.pages, ...rows];
      this.end = end;
    } catch (error) {
      this.error = error;
    }
  }
}
