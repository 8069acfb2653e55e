import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import { authorName } from '../author.ts';
import { revisionId, type ChangeRow, type PageRow, type Wiki } from '../collections.ts';
import { refreshCopy } from '../queued-save.ts';
import { addressOf } from '../routes.ts';
import { replacePage } from '../save.ts';
import { idOf } from '../titles.ts';
import { timeAgo } from '../words.ts';
import { renderChanges } from './render-comparison.ts';
import { renderMarkup } from './render-markup.ts';
import { PageSavedEvent } from './page-saved-event.ts';
import { renderWaiting, WikiElement } from './wiki-element.ts';

interface Texts {
  readonly change: ChangeRow;
  readonly text: string;
  /** Of the revision before. */
  readonly before: string;
  /** The page as it is now. */
  readonly current: PageRow;
}

/** An earlier state of a page: what was changed then, its text, and the way back to it. */
export class WikiRevision extends WikiElement {
  @property() page = '';
  @property({ type: Number }) revision = 1;
  @state() texts: Texts | null | undefined;
  @state() error: unknown = null;
  /** Compared with the page as it is now, instead of the revision before. */
  @state() isWithCurrent = false;

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (!changed.has('page') && !changed.has('revision')) return;
    readTexts(this.wiki, this.page, this.revision).then(
      texts => (this.texts = texts),
      (error: unknown) => (this.error = error),
    );
  }

  protected override render(): TemplateResult {
    const heading = html`<h2>
        ${this.texts?.change.title ?? this.page}, revision ${this.revision}
      </h2>
      <p><a href=${addressOf('history', this.page)}>Back to the history</a></p>`;
    if (this.texts === null) return html`${heading}There is no such revision.`;
    if (!this.texts) return html`${heading}${renderWaiting(this)}`;
    const { change, text, before, current } = this.texts;
    const isNewest = current.revision === change.number;
    const [from, to] = this.isWithCurrent ? [text, current.text] : [before, text];
    return html`${heading}
      <p>
        ${change.author}, ${timeAgo(change.savedAt)}${change.note === '' ? '' : `: ${change.note}`}
      </p>
      ${isNewest ? html`<p class="hint">This is the current revision.</p>` : this.#renderActions()}
      ${this.error === null ? nothing : renderWaiting(this)}
      <h3>${this.isWithCurrent ? 'What has changed since then' : 'What was changed'}</h3>
      ${renderChanges(from, to)}
      <h3>Text of this revision</h3>
      <div class="prose then">${renderMarkup(text)}</div>`;
  }

  #renderActions(): TemplateResult {
    return html`<div class="buttons">
      <button class="action" type="button" @click=${this.#restore}>
        Restore revision ${this.revision}
      </button>
      <button
        class="action"
        type="button"
        aria-pressed=${this.isWithCurrent ? 'true' : 'false'}
        @click=${() => (this.isWithCurrent = !this.isWithCurrent)}
      >
        Compare with the newest
      </button>
    </div>`;
  }

  /** The former text becomes a new revision: what was there in between stays in the history. */
  async #restore(): Promise<void> {
    if (!this.texts) return;
    const { change, text, current } = this.texts;
    const { title } = change;
    const note = `Restored revision ${change.number}`;
    const author = authorName(this.wiki.ring);
    try {
      const draft = { title, text, base: current.revision, author, note };
      const { revision, replaced } = await replacePage(this.wiki, draft);
      await refreshCopy(this.wiki);

      const unseen =
        replaced === current.revision
          ? ''
          : ` Revision ${replaced} was saved meanwhile, and stays in the history.`;
      const said =
        revision === replaced
          ? `The page already has the text of revision ${change.number}.`
          : `${note}, saved as revision ${revision}.${unseen}`;
      this.dispatchEvent(new PageSavedEvent(title, said));
    } catch (error) {
      this.error = error;
    }
  }
}

/** Null when there is no such revision. */
async function readTexts(wiki: Wiki, title: string, number: number): Promise<Texts | null> {
  const [change, revision, before, current] = await Promise.all([
    wiki.changes.get(revisionId(title, number)),
    wiki.revisions.get(revisionId(title, number)),
    wiki.revisions.get(revisionId(title, number - 1)),
    wiki.pages.get(idOf(title)),
  ]);
  if (!change || !revision || !current) return null;
  return { change, text: revision.text, before: before?.text ?? '', current };
}
