import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { keyed } from 'lit/directives/keyed.js';
import { english } from '../elements/texts/direction.ts';
import { controls, customElement, RingController, theme } from '../elements/index.ts';
import { BaseElement } from '../elements/shared/base-element.ts';
import { renderLogout } from '../elements/shared/render-logout.ts';
import type { Tabring } from '../index.ts';
import { isRetryable, messageOf } from '../kit/errors.ts';
import { openedNames } from '../services/collections/support/opened-collections.ts';
import type { StoredRow } from '../services/collections/model/values/stored-row.ts';
import { describeIndexes, renderRows } from './render-rows.ts';
import { styles } from './ring-data.styles.ts';
import {
  deleteRow,
  editableFields,
  findCollections,
  readPage,
  runSql,
  saveRow,
  type StoredPage,
} from './stored-data.ts';

const RETRY_MS = 2_000;

interface View {
  /** The result of the last search for collections. */
  readonly found?: readonly string[];
  readonly page?: StoredPage;
  /** The `after` of each page beyond the first, up to the one shown. */
  readonly afters?: readonly string[];
  readonly edited?: StoredRow | undefined;
  readonly result?: readonly StoredRow[] | undefined;
}

/** Stops a form's submission, and returns the text of its field. */
function submitted(event: SubmitEvent): string {
  event.preventDefault();
  return new FormData(event.target as HTMLFormElement).get('text') as string;
}

/**
 * Shows the stored rows and indexes of collections, runs SQL over them, and shows the outbox. It needs no schema.
 *
 * @summary A data browser for developers.
 * @csspart rows - A table of rows, or the result of a query.
 * @csspart indexes - The key and the indexes of the collection.
 */
@customElement('ring-data')
export class RingData extends BaseElement {
  static override styles = [theme, english, controls, styles];

  /** The ring, for an element outside of a `<tab-ring>`. */
  @property({ attribute: false }) ring: Tabring | undefined;
  /** Lets the user change and delete rows. The page's validators do not check these edits. */
  @property({ type: Boolean }) editable = false;

  readonly #rings = new RingController(this);
  readonly #visited = new Set<string>();
  #followed: Tabring | undefined;
  #view: View = {};
  #error = '';
  #isBusy = false;
  /** Generation counter; the result of an older command is ignored. */
  #generation = 0;
  /** Ends the search for collections that is under way. */
  #finding: AbortController | undefined;

  readonly #onOpened = (): void => this.requestUpdate();

  override connectedCallback(): void {
    super.connectedCallback();
    this.requestUpdate();
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    this.#follow(undefined);
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('ring')) this.#rings.own = this.ring;
    const ring = this.isConnected ? this.#rings.ring : undefined;
    if (ring !== this.#followed) this.#follow(ring);
    if (!ring || this.#view.page || this.#isBusy || this.#error) return;
    const [first] = this.#namesOf(ring);
    if (first !== undefined) void this.#run(() => this.#readFirst(ring, first));
  }

  /** No user has asked for this read, so the element repeats it until the network answers. */
  async #readFirst(ring: Tabring, name: string): Promise<View> {
    const generation = this.#generation;
    return this.#read(ring, name).catch((error: unknown) => {
      const again = (): void => {
        if (generation === this.#generation) void this.#run(() => this.#readFirst(ring, name));
      };
      if (isRetryable(error)) ring.environment.after(RETRY_MS, again);
      throw error;
    });
  }

  #follow(ring: Tabring | undefined): void {
    if (this.#followed) openedNames(this.#followed).removeEventListener('change', this.#onOpened);
    if (ring) openedNames(ring).addEventListener('change', this.#onOpened);
    this.#followed = ring;
    this.#generation += 1;
    this.#finding?.abort();
    this.#visited.clear();
    this.#view = {};
    this.#error = '';
    this.#isBusy = false;
  }

  protected override render(): TemplateResult {
    if (this.#rings.isForgotten) return renderLogout();
    const ring = this.#followed;
    if (!ring) return html`<p class="muted">Not on a ring yet.</p>`;
    const { page, result, found } = this.#view;
    const names = this.#namesOf(ring);
    const show = (name: string): Promise<void> => this.#run(() => this.#read(ring, name));
    const query = (text: string): Promise<void> => {
      this.#view = { ...this.#view, result: undefined };
      return this.#run(async () => ({ result: await runSql(ring, text) }));
    };
    return html`<div class="buttons" role="group" aria-label="Collections">
        ${[...names].map(name => html`<button aria-pressed=${name === page?.name} @click=${() => show(name)}>${name}</button>`)}
      </div>
      ${names.size === 0 ? html`<p class="muted">${found ? 'This ring has no collections.' : 'This page has opened no collection.'}</p>` : nothing}
      ${page ? this.#renderPage(ring, page) : nothing}
      <form @submit=${(event: SubmitEvent) => show(submitted(event))}>
        <label>Another collection <input name="text" required autocomplete="off" /></label>
        <button>Open</button>
        <button type="button" @click=${() => this.#find(ring)}>Find all collections</button>
      </form>
      <form @submit=${(event: SubmitEvent) => query(submitted(event))}>
        <label
          >SQL
          <textarea
            name="text"
            required
            spellcheck="false"
            placeholder=${`SELECT count(*) FROM "${page?.name ?? 'name'}"`}
          ></textarea>
        </label>
        <button>Run</button>
      </form>
      <p class="muted" role="status">${this.#status()}</p>
      ${this.#error ? html`<p role="alert">${this.#error}</p>` : nothing}
      ${result ? renderRows('Result', result) : nothing}
      <ring-outbox .ring=${ring}></ring-outbox>`;
  }

  #namesOf(ring: Tabring): ReadonlySet<string> {
    return new Set([...openedNames(ring).names, ...(this.#view.found ?? []), ...this.#visited]);
  }

  #status(): string {
    if (this.#finding) return 'Reading the whole network…';
    if (this.#isBusy) return 'Working…';
    const { found } = this.#view;
    return found?.length ? `Collections found: ${found.length}.` : '';
  }

  /** Runs beside the other commands, because a large network takes minutes. */
  async #find(ring: Tabring): Promise<void> {
    if (this.#finding) return;
    this.#finding = new AbortController();
    const { signal } = this.#finding;
    this.#error = '';
    this.requestUpdate();
    try {
      const found = await findCollections(ring, signal);
      if (!signal.aborted) this.#view = { ...this.#view, found };
    } catch (error) {
      if (!signal.aborted) this.#error = messageOf(error); // Otherwise the element has another ring now.
    }
    this.#finding = undefined;
    this.requestUpdate();
  }

  #renderPage(ring: Tabring, page: StoredPage): TemplateResult {
    const { afters = [], edited } = this.#view;
    const go = (to: readonly string[]) => () => this.#run(() => this.#read(ring, page.name, to));
    const edit = (row: StoredRow): TemplateResult =>
      html`<button @click=${() => this.#edit(row)}>Edit</button>`;
    return html`<p class="muted" part="indexes">
        Key: ${page.key ?? 'not stored yet'}. Indexes: ${describeIndexes(page.indexes)}.
      </p>
      ${renderRows(`Rows of ${page.name}`, page.rows, this.editable ? edit : undefined)}
      ${this.editable && edited ? keyed(edited, this.#renderEditor(ring, page, edited)) : nothing}
      <div class="buttons">
        <button data-repeats ?disabled=${afters.length === 0} @click=${go(afters.slice(0, -1))}>
          Previous
        </button>
        <button
          data-repeats
          ?disabled=${page.next === undefined}
          @click=${go([...afters, page.next ?? ''])}
        >
          Next
        </button>
        <button @click=${go(afters)}>Refresh</button>
      </div>`;
  }

  #renderEditor(ring: Tabring, page: StoredPage, row: StoredRow): TemplateResult {
    const write = (writing: Promise<void>): Promise<void> =>
      this.#run(() => writing.then(() => this.#read(ring, page.name, this.#view.afters)));
    return html`<form
      @submit=${(event: SubmitEvent) => write(saveRow(ring, page, row, submitted(event)))}
    >
      <label
        >Row as JSON
        <textarea
          name="text"
          rows="8"
          spellcheck="false"
          .value=${JSON.stringify(editableFields(row), null, 2)}
        ></textarea>
      </label>
      <button class="primary">Save</button>
      <button type="button" @click=${() => write(deleteRow(ring, page, row))}>
        Delete the row
      </button>
      <button type="button" @click=${() => this.#edit(undefined)}>Cancel</button>
    </form>`;
  }

  #edit(edited: StoredRow | undefined): void {
    this.#view = { ...this.#view, edited };
    this.requestUpdate();
  }

  async #read(ring: Tabring, name: string, afters: readonly string[] = []): Promise<View> {
    return { page: await readPage(ring, name, afters.at(-1)), afters, edited: undefined };
  }

  async #run(command: () => Promise<View>): Promise<void> {
    const generation = ++this.#generation;
    this.#isBusy = true;
    this.#error = '';
    this.requestUpdate();
    const { view, error } = await command().then(
      changes => ({ view: changes, error: '' }),
      (thrown: unknown) => ({ view: {}, error: messageOf(thrown) }),
    );
    // The user must learn of a failed edit, even after going on to another page.
    this.#error ||= error;
    this.requestUpdate();
    if (generation !== this.#generation) return;
    this.#view = { ...this.#view, ...view };
    if (this.#view.page) this.#visited.add(this.#view.page.name);
    this.#isBusy = false;
  }
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-data': RingData;
  }
}
