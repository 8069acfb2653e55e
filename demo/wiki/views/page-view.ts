import { html, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { LiveController, RowsController, type StoreTransaction } from 'tabring/collections';
import { linksTo, type PageRow, type Wiki } from '../collections.ts';
import { linksOf } from '../markup.ts';
import { addressOf, FIRST_PAGE } from '../routes.ts';
import { idOf, isTitle, TITLE_RULE } from '../titles.ts';
import { timeAgo } from '../words.ts';
import { renderMarkup } from './render-markup.ts';
import { renderStale, renderWaiting, WikiElement } from './wiki-element.ts';

const BACKLINKS_MAX = 200;

/** A page as it is read: its text, its categories and the pages that link to it. All of it is live. */
export class WikiPage extends WikiElement {
  /** The title, as the address has it. */
  @property() page = '';

  readonly #page = new RowsController(this, () => this.wiki.pages.where({ id: idOf(this.page) }), {
    size: 1,
  });
  readonly #backlinks = new RowsController(
    this,
    () => this.wiki.links.where({ id: linksTo('link', this.page) }),
    { size: BACKLINKS_MAX },
  );
  /** The ids of the pages that the text links to, and that are not there. Until it is read, no link is marked. */
  readonly #missing = new LiveController(
    this,
    () => this.wiki.ring,
    tx => findMissing(this.wiki, tx, this.page),
    () => [this.page],
  );

  protected override render(): TemplateResult {
    const { rows, isLoading, error } = this.#page.state;
    const [page] = rows;
    if (page) return this.#renderPage(page, error);
    const title = html`<h2>${this.page}</h2>`;
    if (isLoading || error !== null) return html`${title}${renderWaiting({ error })}`;
    if (!isTitle(this.page)) return html`${title}${TITLE_RULE}`;
    return this.page === FIRST_PAGE ? renderWelcome() : this.#renderMissing();
  }

  #renderPage(page: PageRow, error: unknown): TemplateResult {
    const { title, text, revision, author, savedAt } = page;
    const isPending = this.#page.state.pending.has(page.id);
    return html`<article>
      <div class="title">
        <h2>${title}</h2>
        <a class="action primary" href=${addressOf('edit', title)}>Edit</a>
        <a class="action" href=${addressOf('history', title)}>History</a>
      </div>
      ${renderStale(error)}
      <div class="prose">
        ${
          text.trim() === ''
            ? html`<p class="hint">This page is empty. Its history has the earlier revisions.</p>`
            : renderMarkup(text, new Set(this.#missing.value))
        }
      </div>
      ${renderCategories(text)}${this.#renderBacklinks()}
      <p class="hint">
        ${isPending ? 'Your edit, not sent yet' : `Revision ${revision}`}, ${timeAgo(savedAt)} by
        ${author}
      </p>
    </article>`;
  }

  #renderMissing(): TemplateResult {
    return html`<h2>${this.page}</h2>
      <p>This page does not exist yet.</p>
      <p>
        <a class="action primary" href=${addressOf('edit', this.page)}>Write “${this.page}”</a>
      </p>
      ${this.#renderBacklinks()}`;
  }

  #renderBacklinks(): TemplateResult | typeof nothing {
    const { rows } = this.#backlinks;
    if (rows.length === 0) return nothing;
    return html`<nav class="related" aria-label="Pages that link here">
      <b>Linked from</b>
      ${rows.map(({ from }) => html`<a href=${addressOf('page', from)}>${from}</a>`)}
      ${rows.length === BACKLINKS_MAX ? 'and others' : nothing}
    </nav>`;
  }
}

/** Shown in place of a missing first page. */
function renderWelcome(): TemplateResult {
  return html`<h2>This wiki has no home page yet</h2>
    <p>
      The pages are stored in the tabs that have the wiki open, including this one. Everyone who
      opens this address can read and write.
    </p>
    <div class="buttons">
      <a class="action primary" href=${addressOf('edit', FIRST_PAGE)}>Write the first page</a>
      <a class="action" href=${addressOf('files')}>Import pages from a file</a>
    </div>
    <p class="hint">
      Link pages with double brackets: [[Garden]]. Follow a link to a missing page to write it.
    </p>`;
}

function renderCategories(text: string): TemplateResult | typeof nothing {
  const categories = linksOf(text).filter(({ type }) => type === 'category');
  if (categories.length === 0) return nothing;
  return html`<nav class="related" aria-label="Categories">
    <b>Categories</b>
    ${categories.map(({ title }) => html`<a href=${addressOf('category', title)}>${title}</a>`)}
  </nav>`;
}

async function findMissing(wiki: Wiki, tx: StoreTransaction, title: string): Promise<string[]> {
  const pages = wiki.pages.in(tx);
  const page = await pages.get(idOf(title));
  const ids = linksOf(page?.text ?? '')
    .filter(({ type }) => type === 'link')
    .map(link => idOf(link.title));

  const targets = await Promise.all(ids.map(id => pages.get(id)));
  return ids.filter((_, at) => targets[at] === undefined);
}
