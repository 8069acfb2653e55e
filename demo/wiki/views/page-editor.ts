import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import { RowsController } from 'tabring/collections';
import { authorName, readAuthor, writeAuthor } from '../author.ts';
import type { PageRow } from '../collections.ts';
import { forgetDraft, keepDraft, readDraft, type Unsaved } from '../drafts.ts';
import { PictureInput } from '../pictures/picture-input.ts';
import { dismissSave, refreshCopy, saveOrQueue, type QueuedDraft } from '../queued-save.ts';
import { addressOf } from '../routes.ts';
import type { Outcome } from '../save.ts';
import { idOf, isTitle, TITLE_RULE } from '../titles.ts';
import { explain } from '../words.ts';
import { changeBetween, moveCursor } from '../text-change.ts';
import { CoWriting } from './co-writing.ts';
import { renderSides } from './render-comparison.ts';
import { renderMarkup } from './render-markup.ts';
import { PageSavedEvent } from './page-saved-event.ts';
import { renderWaiting, WikiElement } from './wiki-element.ts';

type Conflict = Extract<Outcome, { type: 'conflict' }> & { readonly mine: string };

/** Writes a page. What is typed stays in this tab until it is saved, whatever happens. */
export class WikiEditor extends WikiElement {
  /** The title, as the address has it. */
  @property() page = '';
  /** Null until the page has been read. */
  @state() draft: Unsaved | null = null;
  @state() conflict: Conflict | null = null;
  /** The local copy has the newest revision, as far as that can be known. */
  @state() isCurrent = false;
  @state() isSaving = false;
  @state() isPreviewing = false;
  /** The result of the last attempt to save. */
  @state() said = '';

  readonly #page = new RowsController(this, () => this.wiki.pages.where({ id: idOf(this.page) }), {
    size: 1,
  });

  readonly #others = new CoWriting(this, {
    ownText: () => this.draft?.text ?? '',
    onText: draft => void this.#takeOver(draft),
    onEnd: () =>
      (this.said =
        'Shared editing has ended: another tab has started it again. Your text is still here.'),
  });

  readonly #pictures = new PictureInput(this, {
    ring: () => this.wiki.ring,
    onText: text => this.#change(text),
    say: text => (this.said = text),
  });

  override connectedCallback(): void {
    super.connectedCallback();
    void refreshCopy(this.wiki).then(() => (this.isCurrent = true));
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('page')) this.draft = readDraft(this.page);
    const { rows, pending, isLoading, error } = this.#page.state;
    if (this.draft !== null || !this.isCurrent || isLoading || error !== null) return;
    const { text = '', revision: base = 0 } = rows[0] ?? {};
    this.draft = { text, base, from: pending.size > 0 ? text : undefined };
  }

  protected override render(): TemplateResult {
    const [row] = this.#page.rows;
    const title = row?.title ?? this.page;
    const heading = html`<h2>${row ? `Edit “${title}”` : `Write “${title}”`}</h2>`;
    if (!isTitle(this.page)) return html`${heading}${TITLE_RULE}`;
    const { draft, conflict } = this;
    if (draft === null) return html`${heading}${renderWaiting(this.#page.state)}`;
    return html`${heading}
      <form class="editor" @submit=${this.#onSubmit} @keydown=${this.#onKeyDown}>
        ${conflict ? this.#renderConflict(conflict) : renderNews(draft, row)}
        ${this.#renderFields(draft)}${this.#renderButtons()}
        <p class="said" role="status">${this.said}</p>
      </form>
      ${this.isPreviewing ? renderPreview(draft) : nothing}`;
  }

  #renderFields({ text }: Unsaved): TemplateResult {
    return html`<label class="wide"
        >Text
        <textarea
          name="text"
          rows="14"
          .value=${text}
          ?readonly=${this.isSaving}
          @input=${this.#onInput}
          @paste=${this.#pictures.onPaste}
          @drop=${this.#pictures.onDrop}
        ></textarea>
      </label>
      ${renderHelp()}
      <label>What did you change? <input name="note" maxlength="200" autocomplete="off" /></label>
      <label
        >Your name
        <input name="author" maxlength="60" autocomplete="nickname" .value=${readAuthor()}
      /></label>`;
  }

  #renderButtons(): TemplateResult {
    return html`<div class="buttons">
      <button class="action primary" aria-disabled=${this.isSaving ? 'true' : 'false'}>Save</button>
      <button
        class="action"
        type="button"
        aria-pressed=${this.isPreviewing ? 'true' : 'false'}
        @click=${() => (this.isPreviewing = !this.isPreviewing)}
      >
        Preview
      </button>
      <button
        class="action"
        type="button"
        aria-pressed=${this.#others.isOn ? 'true' : 'false'}
        @click=${this.#writeTogether}
      >
        Write together
      </button>
      ${this.#pictures.renderButton()}
      <button class="action" type="button" @click=${this.#giveUp}>Cancel</button>
    </div>`;
  }

  #renderConflict({ theirs, both, mine }: Conflict): TemplateResult {
    const use = (text: string) => () => this.#change(text);
    return html`<section class="conflict" aria-labelledby="conflict-title">
      <h3 id="conflict-title" tabindex="-1">Edit conflict</h3>
      <p>
        ${theirs.author} saved revision ${theirs.revision} while you were writing. The text below
        has both versions: keep the one you want, and save again.
      </p>
      ${renderSides(
        { title: `Saved by ${theirs.author}`, text: theirs.text },
        { title: 'Written by you', text: mine },
      )}
      <div class="buttons">
        <button class="action" type="button" @click=${use(both)}>Use both</button>
        <button class="action" type="button" @click=${use(theirs.text)}>Use theirs</button>
        <button class="action" type="button" @click=${use(mine)}>Use mine</button>
      </div>
    </section>`;
  }

  #onInput({ target }: InputEvent): void {
    if (target instanceof HTMLTextAreaElement) this.#change(target.value);
  }

  #change(text: string, base = this.draft?.base ?? 0): void {
    const from = base === this.draft?.base ? this.draft.from : undefined;
    this.draft = { ...this.draft, text, base, from };
    keepDraft(this.page, this.draft);
    this.#others.write(this.draft);
  }

  /** Starts or stops shared editing of this page. */
  async #writeTogether(): Promise<void> {
    if (this.#others.isOn) return this.#others.stop();
    if (this.draft === null) return;
    try {
      await this.#others.start(this.wiki, { title: this.page, base: this.draft.base });
      this.said = 'Everyone who selects “Write together” on this page sees what you type.';
    } catch (error) {
      this.said = explain(error);
    }
  }

  /** Others have changed the text: the cursor stays where it was in it. */
  async #takeOver({ text, base, session }: Unsaved): Promise<void> {
    const field = this.querySelector('textarea');
    this.draft = { ...this.draft, text, base, session, from: undefined };
    keepDraft(this.page, this.draft);
    if (!field || field.value === text) return;
    const change = changeBetween(field.value, text);
    const start = field.selectionStart;
    const end = field.selectionEnd;
    await this.updateComplete;
    field.setSelectionRange(moveCursor(start, change), moveCursor(end, change));
  }

  async #giveUp(): Promise<void> {
    await this.#others.cancel(this.wiki, this.draft?.session).catch(reportError);
    forgetDraft(this.page);
    if (this.isConnected) location.hash = addressOf('page', this.page);
  }

  #onKeyDown(event: KeyboardEvent): void {
    const isSave = (event.ctrlKey || event.metaKey) && (event.key === 's' || event.key === 'Enter');
    if (!isSave) return;
    event.preventDefault();
    this.querySelector('form')?.requestSubmit();
  }

  #onSubmit(event: SubmitEvent): void {
    event.preventDefault();
    if (this.isSaving || this.draft === null || !(event.target instanceof HTMLFormElement)) return;
    if (this.#pictures.isBusy) return void (this.said = 'Not saved yet: a picture is being added.');
    const fields = new FormData(event.target);
    const valueOf = (name: string): string => {
      const value = fields.get(name);
      return typeof value === 'string' ? value.trim() : '';
    };
    const author = valueOf('author');
    writeAuthor(author);
    const { text, base, from } = this.draft;
    const note = valueOf('note');
    const name = authorName(this.wiki.ring, author);
    void this.#save({ title: this.page, text, base, from, note, author: name });
  }

  async #save(draft: QueuedDraft): Promise<void> {
    this.isSaving = true;
    this.said = 'Saving…';
    try {
      const outcome = await saveOrQueue(this.wiki, draft);
      // `<ring-outbox>` follows a queued save. A message from here would outlast its commit or rejection.
      if (outcome.type === 'queued') return this.#leave('');
      if (outcome.type === 'saved') return this.#onSaved(outcome);
      this.said = 'Not saved yet: see above.';
      this.conflict = { ...outcome, mine: draft.text };
      this.#change(outcome.both, outcome.theirs.revision);
      await this.updateComplete;
      this.querySelector<HTMLElement>('#conflict-title')?.focus();
    } catch (error) {
      this.said = `Not saved. ${explain(error)} Your text is kept in this tab.`;
    } finally {
      this.isSaving = false;
    }
  }

  #onSaved({ revision, text, isMerged }: Extract<Outcome, { type: 'saved' }>): void {
    this.#others.write({ text, base: revision }); // The other editors continue from this revision.
    const more = isMerged ? ' It was merged with changes from other tabs: check the result.' : '';
    this.#leave(`Saved as revision ${revision}.${more}`);
  }

  #leave(said: string): void {
    const rejectedSave = this.draft?.rejectedSave;
    if (rejectedSave !== undefined) dismissSave(this.wiki, rejectedSave).catch(reportError);

    void this.#others.stop();
    forgetDraft(this.page);
    // Unless the user has navigated away.
    if (this.isConnected) this.dispatchEvent(new PageSavedEvent(this.page, said));
  }
}

function renderNews({ base }: Unsaved, row: PageRow | undefined): TemplateResult | typeof nothing {
  if (row === undefined || row.revision <= base) return nothing;
  return html`<p class="notice" role="status">
    ${row.author} has saved revision ${row.revision} since you started editing. When you save, both
    changes are merged.
  </p>`;
}

function renderPreview({ text }: Unsaved): TemplateResult {
  return html`<section class="prose preview" aria-label="Preview">${renderMarkup(text)}</section>`;
}

function renderHelp(): TemplateResult {
  return html`<details class="wide">
    <summary>How to write headings, lists and links</summary>
    <ul class="help">
      <li><code># Heading</code>, <code>## smaller</code>, <code>### smallest</code></li>
      <li><code>**strong**</code>, <code>*emphasis*</code></li>
      <li><code>- item</code> or <code>1. item</code>, each on its own line</li>
      <li><code>[[Page]]</code> or <code>[[Page|other words]]</code></li>
      <li><code>[[category:Plants]]</code> puts the page into a category</li>
      <li>Paste or drop a picture into the text, or select “Add picture”</li>
      <li>An empty line begins a new paragraph</li>
    </ul>
  </details>`;
}
