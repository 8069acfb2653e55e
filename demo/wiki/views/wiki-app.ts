import { html, LitElement, nothing, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import { keyed } from 'lit/directives/keyed.js';
import type { DescribeAction } from 'tabring/collections/elements';
import type { Wiki } from '../collections.ts';
import { addressOf, FIRST_PAGE, readRoute, type Route, type View } from '../routes.ts';
import { describeSave } from './describe-save.ts';
import type { PageSavedEvent } from './page-saved-event.ts';

const MENU: readonly (readonly [view: View, label: string])[] = [
  ['page', FIRST_PAGE],
  ['recent', 'Recent changes'],
  ['all', 'All pages'],
  ['categories', 'Categories'],
  ['files', 'Import and export'],
  ['new', 'New page'],
];

/** The frame around all views: shows the view that the URL names, with the search field and the menu beside it. */
export class WikiApp extends LitElement {
  /** Undefined until the ring has been joined. */
  @property({ attribute: false }) wiki: Wiki | undefined;
  @state() route: Route = readRoute(location.hash);
  /** The result of the last action, shown until the next navigation. */
  @state() said = '';
  #saidNext = '';

  protected override createRenderRoot(): this {
    return this;
  }

  override connectedCallback(): void {
    super.connectedCallback();
    addEventListener('hashchange', this.#onAddress);
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    removeEventListener('hashchange', this.#onAddress);
  }

  protected override updated(): void {
    document.title = `${this.#name} · wiki · tabring`;
  }

  /** The view's name, for the tab's title and for screen readers. */
  get #name(): string {
    const { title, view } = this.route;
    return title || (MENU.find(([each]) => each === view)?.[1] ?? 'Search');
  }

  protected override render(): TemplateResult {
    return html`${this.wiki ? html`<ring-outbox .describe=${this.#describe}></ring-outbox>` : nothing}
      <aside>
        <form role="search" @submit=${this.#onSearch}>
          <input
            type="search"
            aria-label="Search the wiki"
            placeholder="Search"
            autocomplete="off"
            .value=${this.route.view === 'search' ? this.route.title : ''}
            @input=${this.#onType}
          />
        </form>
        <nav class="menu" aria-label="Wiki">${MENU.map(entry => this.#renderEntry(entry))}</nav>
      </aside>
      <section class="view" tabindex="-1" aria-label=${this.#name} @pagesaved=${this.#onSaved}>
        <p class="done" role="status">${this.said}</p>
        ${this.wiki ? this.#renderView(this.wiki) : renderJoining()}
      </section>`;
  }

  readonly #describe: DescribeAction = action =>
    this.wiki ? describeSave(this.wiki, action) : action.name;

  #renderEntry([view, label]: (typeof MENU)[number]): TemplateResult {
    const { route } = this;
    const isHere = route.view === view && (view !== 'page' || route.title === FIRST_PAGE);
    return html`<a
      href=${addressOf(view, view === 'page' ? FIRST_PAGE : '')}
      aria-current=${isHere ? 'page' : nothing}
      >${label}</a
    >`;
  }

  /** Keyed by page, so that no state carries over to the next one. */
  #renderView(wiki: Wiki): unknown {
    const { view, title, revision } = this.route;
    switch (view) {
      case 'page':
        return keyed(title, html`<wiki-page .wiki=${wiki} .page=${title}></wiki-page>`);
      case 'edit':
        return keyed(title, html`<wiki-editor .wiki=${wiki} .page=${title}></wiki-editor>`);
      case 'revision':
        return keyed(
          `${title}|${revision}`,
          html`<wiki-revision .wiki=${wiki} .page=${title} .revision=${revision}></wiki-revision>`,
        );
      case 'history':
      case 'recent':
        return keyed(title, html`<wiki-changes .wiki=${wiki} .page=${title}></wiki-changes>`);
      case 'categories':
      case 'category':
        return html`<wiki-categories .wiki=${wiki} .category=${title}></wiki-categories>`;
      case 'search':
        return html`<wiki-search .wiki=${wiki} .query=${title}></wiki-search>`;
      case 'all':
        return html`<wiki-all .wiki=${wiki}></wiki-all>`;
      case 'new':
        return html`<wiki-new .wiki=${wiki}></wiki-new>`;
      case 'files':
        return html`<wiki-files .wiki=${wiki}></wiki-files>`;
      default:
        return view satisfies never;
    }
  }

  readonly #onAddress = (): void => {
    this.said = this.#saidNext;
    this.#saidNext = '';
    this.route = readRoute(location.hash);
    void this.#focusView();
  };

  /** Moves the focus to the start of the new view. */
  async #focusView(): Promise<void> {
    await this.updateComplete;
    const view = this.querySelector<HTMLElement>('.view');
    view?.focus({ preventScroll: true });
    if (view && view.getBoundingClientRect().top < 0) view.scrollIntoView();
  }

  /** Searches while the user types. Only the first key adds a history entry, and the field keeps the focus. */
  #onType({ target }: Event): void {
    if (!(target instanceof HTMLInputElement)) return;
    const address = addressOf('search', target.value);
    if (this.route.view === 'search') history.replaceState(null, '', address);
    else history.pushState(null, '', address);
    this.route = { view: 'search', title: target.value, revision: 1 };
  }

  /** Enter opens the best hit. */
  #onSearch(event: SubmitEvent): void {
    event.preventDefault();
    this.querySelector<HTMLAnchorElement>('wiki-search .hits a')?.click();
  }

  #onSaved({ page, text }: PageSavedEvent): void {
    this.#saidNext = text;
    location.hash = addressOf('page', page);
  }
}

function renderJoining(): TemplateResult {
  return html`<h2>Opening the wiki</h2>
    <p class="waiting">This tab is looking for other tabs that have the wiki open.</p>`;
}
