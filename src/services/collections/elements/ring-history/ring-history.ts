import { html, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { repeat } from 'lit/directives/repeat.js';
import { controls, customElement, theme } from '../../../../elements/index.ts';
import { BaseElement } from '../../../../elements/shared/base-element.ts';
import { renderLogout } from '../../../../elements/shared/render-logout.ts';
import { historyTexts } from '../../../../elements/texts/history.ts';
import { LOGOUT_TEXTS } from '../../../../elements/texts/logout.ts';
import { Translator } from '../../../../elements/texts/translator.ts';
import { codeOf } from '../../../../kit/errors.ts';
import type {
  History,
  HistoryChange,
  HistoryEntry,
  HistoryPage,
  HistoryRow,
} from '../../history/index.ts';
import { styles } from './ring-history.styles.ts';
import { authorOf, describeEntry, describeFailure, describeRefusal } from './words.ts';

const FIRST_SIZE = 20;
const SIZE_MAX = 100_000;

/** A first page that takes longer mostly waits for a connection. */
const WAITING_MS = 4_000;

/** Describes an entry to the user, as text or as a Lit template. Undefined gives the default. See `ChangeOf` for `Change`. */
export type DescribeEntry<Change extends HistoryChange = HistoryChange> = {
  // As a method, it lets the element take a function for a narrower type of changes.
  describe(entry: HistoryEntry<Change>): string | TemplateResult | undefined;
}['describe'];

/** How a press of an entry's button has ended. */
type Attempt = 'running' | 'nothing' | { readonly error: unknown };

/** How much of an entry has been taken back. `isBegun`: a part of a large import. */
type Progress = { readonly isReverted: boolean; readonly isBegun: boolean };

/**
 * Lists who has changed what, newest first, and lets the user take a change back.
 *
 * @summary The history of a ring's collections.
 * @csspart entry - One entry.
 * @csspart description - What the entry has changed.
 * @csspart byline - Its author and time.
 * @csspart revert - The button that takes it back.
 * @csspart notice - Why it was not taken back, or why the history cannot be read.
 * @csspart status - Says that the history is loading or empty.
 * @csspart dropped - Says that earlier entries were dropped for room.
 * @csspart more - The button that shows earlier entries.
 */
@customElement('ring-history')
export class RingHistory extends BaseElement {
  static override styles = [theme, controls, styles];

  /** The result of `history`. */
  @property({ attribute: false }) history: History | undefined;
  /** Lists only the entries of this row. */
  @property({ attribute: false }) row: HistoryRow | undefined;
  /** Describes an entry. By default a row is named by its `title`, `name`, `label` or `text`. */
  @property({ attribute: false }) describe: DescribeEntry | undefined;

  readonly #words = new Translator(this, historyTexts);
  readonly #logoutWords = new Translator(this, LOGOUT_TEXTS);
  readonly #attempts = new Map<string, Attempt>();
  /** What is observed. `key` names the row, because a framework passes a new object with each render. */
  #followed: { history: History; key: string; size: number; stop(): void } | undefined;
  #size = FIRST_SIZE;
  #page: HistoryPage | undefined;
  #failure: { readonly error: unknown } | undefined;
  #isWaiting = false;
  /** The entry whose button had the focus, or that was the last one before the button for more. */
  #focused: string | undefined;

  override connectedCallback(): void {
    super.connectedCallback();
    this.requestUpdate();
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    this.#follow(undefined);
  }

  protected override willUpdate(): void {
    this.#follow(this.isConnected ? this.history : undefined);
    const active = this.shadowRoot?.activeElement;
    const item = active?.closest('li') ?? active?.previousElementSibling?.lastElementChild;
    this.#focused = item?.id;
  }

  /** A button that vanishes leaves the focus to its entry. */
  protected override updated(): void {
    if (this.#focused && !this.shadowRoot?.activeElement) {
      this.shadowRoot?.getElementById(this.#focused)?.focus({ preventScroll: true });
    }
  }

  protected override render(): TemplateResult | typeof nothing {
    const words = this.#words;
    const page = this.#page;
    if (codeOf(this.#failure?.error) === 'forgotten') return renderLogout(this.#logoutWords);
    if (this.#failure) return this.#renderNotice(describeFailure(this.#failure.error, words));
    if (!this.#followed) return nothing;
    const dropped = this.#renderDropped(page);
    if (!page?.entries[0]) {
      if (dropped !== nothing) return dropped;
      const state = page ? 'empty' : this.#isWaiting ? 'waiting' : 'loading';
      return html`<p part="status" role="status">${words.text(`history.${state}`)}</p>`;
    }
    // A revert is newer than its entry, so it is listed too. It does not count if it was taken back itself.
    const reverted = new Set<string | null>();
    const begun = new Set<string | null>();
    for (const { id, reverts, isPartial } of page.entries) {
      if (!reverted.has(id)) (isPartial ? begun : reverted).add(reverts);
    }

    const showMore = (): void => {
      this.#size = Math.min(2 * page.entries.length + FIRST_SIZE, SIZE_MAX);
      this.requestUpdate();
    };
    const more = html`<button type="button" part="more" @click=${showMore}>
      ${words.text('history.more')}
    </button>`;
    return html`<ol role="list">
        ${repeat(
          page.entries,
          ({ id }) => id,
          entry =>
            this.#renderEntry(entry, {
              isReverted: reverted.has(entry.id),
              isBegun: begun.has(entry.id),
            }),
        )}
      </ol>
      ${page.end === null ? dropped : more}`;
  }

  #renderDropped(page: HistoryPage | undefined): TemplateResult | typeof nothing {
    if (page?.droppedUntilMs === undefined) return nothing;
    const words = this.#words;
    const text = words.text('history.dropped', { time: words.time(page.droppedUntilMs) });
    return html`<p class="dropped" part="dropped">${text}</p>`;
  }

  #renderEntry(entry: HistoryEntry, { isReverted, isBegun }: Progress): TemplateResult {
    const words = this.#words;
    const { id, atMs, reverts, isPartial, canRevert } = entry;
    const attempt = this.#attempts.get(id);
    const state = isReverted ? 'reverted' : canRevert ? null : 'irreversible';
    const label = isBegun ? 'history.revertRest' : 'history.revert';
    const deed = isPartial ? 'history.isPartialRevert' : 'history.isRevert';
    const button = html`<button
      type="button"
      part="revert"
      aria-describedby="text-${id}"
      aria-disabled=${attempt === 'running' ? 'true' : 'false'}
      @click=${() => this.#revert(id)}
    >
      ${words.text(attempt === 'running' ? 'history.reverting' : label)}
    </button>`;
    return html`<li id="entry-${id}" part="entry" tabindex="-1">
      <div class="text" id="text-${id}">
        <p part="description">${this.#describe(entry)}</p>
        <p class="byline" part="byline">
          <b>${authorOf(entry, words)}</b>
          ${reverts === null ? nothing : words.text(deed)} ·
          <time datetime=${new Date(atMs).toISOString()}>${words.time(atMs)}</time>
        </p>
      </div>
      ${state ? html`<span class="state">${words.text(`history.${state}`)}</span>` : button}
      ${isReverted ? nothing : this.#renderAttempt(attempt)}
    </li>`;
  }

  #renderAttempt(attempt: Attempt | undefined): TemplateResult | typeof nothing {
    const words = this.#words;
    if (attempt === undefined || attempt === 'running') return nothing;
    if (attempt === 'nothing') return this.#renderNotice(words.text('history.nothing'));
    const reason = describeRefusal(attempt.error, words);
    if (codeOf(attempt.error) === 'outcome-unknown') return this.#renderNotice(reason);
    return this.#renderNotice(html`<strong>${words.text('history.refused')}</strong> ${reason}`);
  }

  #renderNotice(text: string | TemplateResult): TemplateResult {
    return html`<p class="notice" part="notice" role="alert">${text}</p>`;
  }

  #describe(entry: HistoryEntry): unknown {
    try {
      const own = this.describe?.(entry);
      if (own !== undefined) return own;
    } catch (error) {
      reportError(error); // One entry that the hook does not expect must not hide the others.
    }
    const key = keyOf(this.row);
    const change = entry.changes.find(one => keyOf(one) === key) ?? entry.changes[0];
    return change && describeEntry(entry, change, this.#words);
  }

  async #revert(id: string): Promise<void> {
    if (!this.history || this.#attempts.get(id) === 'running') return;
    // Earlier refusals may not hold any more.
    for (const [other, attempt] of this.#attempts) {
      if (attempt !== 'running') this.#attempts.delete(other);
    }
    this.#attempts.set(id, 'running');
    this.requestUpdate();
    try {
      if (await this.history.revert(id)) this.#attempts.delete(id);
      else this.#attempts.set(id, 'nothing');
    } catch (error) {
      this.#attempts.set(id, { error });
    }
    this.requestUpdate();
  }

  #follow(history: History | undefined): void {
    const former = this.#followed;
    const key = keyOf(this.row);
    const isSameList = former?.history === history && former?.key === key;
    if (isSameList && former.size === this.#size) return;
    former?.stop();
    this.#followed = undefined;
    this.#failure = undefined;
    if (!isSameList) {
      this.#page = undefined;
      this.#size = FIRST_SIZE;
      this.#isWaiting = false;
    }
    if (!history) return;
    const onError = (error: unknown): void => {
      this.#failure = { error };
      this.requestUpdate();
    };
    const onPage = (page: HistoryPage): void => {
      this.#page = page;
      this.#failure = undefined;
      this.requestUpdate();
    };
    const size = this.#size;
    const unobserve = history.observe(onPage, { row: this.row ?? undefined, size, onError });
    const timer = setTimeout(() => {
      this.#isWaiting = true;
      this.requestUpdate();
    }, WAITING_MS);
    const stop = (): void => {
      clearTimeout(timer);
      unobserve();
    };
    this.#followed = { history, key, size, stop };
  }
}

function keyOf(row: HistoryRow | undefined): string {
  const collection = typeof row?.collection === 'string' ? row.collection : row?.collection?.name;
  return JSON.stringify([collection, row?.id]);
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-history': RingHistory;
  }
}
