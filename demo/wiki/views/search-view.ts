import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import type { SearchResult } from 'tabring/collections';
import type { PageRow } from '../collections.ts';
import { excerptOf } from '../excerpt.ts';
import { addressOf } from '../routes.ts';
import { isTitle } from '../titles.ts';
import { renderWaiting, WikiElement } from './wiki-element.ts';

const HITS_MAX = 30;
/** What is there is shown after this time, while the others are still being read. */
const WAIT_MS = 1_000;
const PAUSE_MS = 500;

/** Pages with the words that are typed in the search field, in their titles or texts. */
export class WikiSearch extends WikiElement {
  @property() query = '';
  @state() result: SearchResult<PageRow> | null = null;
  @state() error: unknown = null;

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('query')) void this.#search(this.query);
  }

  protected override render(): TemplateResult {
    const { query, result, error } = this;
    const heading = html`<h2>${query === '' ? 'Search' : `Search for “${query}”`}</h2>`;
    if (query === '') return html`${heading}Type in the search field.`;
    if (result === null || error !== null) return html`${heading}${renderWaiting({ error })}`;
    return html`${heading}
      ${result.isComplete ? nothing : html`<p class="hint">Still searching: more results may follow.</p>`}
      <ol class="hits">
        ${result.hits.map(({ row }) => renderHit(row, query))}
      </ol>
      ${result.isComplete && result.hits.length === 0 ? html`<p>No page contains these words.</p>` : nothing}
      ${
        isTitle(query)
          ? html`<p><a href=${addressOf('edit', query)}>Write a page called “${query}”</a></p>`
          : nothing
      }`;
  }

  /** Ignores results of earlier queries. */
  async #search(query: string): Promise<void> {
    const isWanted = (): boolean => query === this.query && this.isConnected;
    if (query === '') return;
    this.error = null;
    try {
      while (isWanted()) {
        const result = await this.wiki.pages.search(query, { limit: HITS_MAX, waitMs: WAIT_MS });
        if (!isWanted()) return;
        this.result = result;
        if (result.isComplete) return;
        await new Promise(resolve => setTimeout(resolve, PAUSE_MS));
      }
    } catch (error) {
      if (isWanted()) this.error = error;
    }
  }
}

function renderHit({ title, text }: PageRow, query: string): TemplateResult {
  const { before, match, after } = excerptOf(text, query);
  return html`<li>
    <a href=${addressOf('page', title)}>${title}</a>
    <p>${before}<mark>${match}</mark>${after}</p>
  </li>`;
}
