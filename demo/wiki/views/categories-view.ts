import { html, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { RowsController } from 'tabring/collections';
import { ALL_CATEGORIES, linksTo, type LinkRow } from '../collections.ts';
import { addressOf } from '../routes.ts';
import { idOf } from '../titles.ts';
import { plural } from '../words.ts';
import { renderStale, renderWaiting, WikiElement } from './wiki-element.ts';

const LINKS_MAX = 1_000;

/** All categories, or the pages of one: a live list. */
export class WikiCategories extends WikiElement {
  /** Empty for all. */
  @property() category = '';

  readonly #links = new RowsController(
    this,
    () =>
      this.wiki.links.where({
        id: this.category === '' ? ALL_CATEGORIES : linksTo('category', this.category),
      }),
    { size: LINKS_MAX },
  );

  protected override render(): TemplateResult {
    const { rows, isLoading, error } = this.#links.state;
    const isOne = this.category !== '';
    return html`<h2>${isOne ? `Category “${rows[0]?.to ?? this.category}”` : 'Categories'}</h2>
      ${isLoading || (error !== null && rows.length === 0) ? renderWaiting({ error }) : renderStale(error)}
      ${!isLoading && error === null && rows.length === 0 ? renderNone() : nothing}
      <ul class="titles">
        ${isOne ? rows.map(renderPage) : categoriesOf(rows).map(renderCategory)}
      </ul>
      ${rows.length === LINKS_MAX ? html`<p class="hint">Only the first ${LINKS_MAX} entries are shown.</p>` : nothing}`;
  }
}

function renderNone(): TemplateResult {
  return html`<p>
    No pages yet. To add a page to a category, write <code>[[category:Plants]]</code> in its text.
  </p>`;
}

function renderPage({ from }: LinkRow): TemplateResult {
  return html`<li><a href=${addressOf('page', from)}>${from}</a></li>`;
}

interface Category {
  readonly title: string;
  readonly pageCount: number;
}

/** Links to one category follow each other. */
function categoriesOf(links: readonly LinkRow[]): readonly Category[] {
  const categories = new Map<string, Category>();
  for (const { to } of links) {
    const known = categories.get(idOf(to));
    categories.set(idOf(to), { title: known?.title ?? to, pageCount: (known?.pageCount ?? 0) + 1 });
  }
  return [...categories.values()];
}

function renderCategory({ title, pageCount }: Category): TemplateResult {
  return html`<li>
    <a href=${addressOf('category', title)}>${title}</a>
    <span class="by">${plural(pageCount, 'page')}</span>
  </li>`;
}
