import { html, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { keyed } from 'lit/directives/keyed.js';
import { repeat } from 'lit/directives/repeat.js';
import { english } from '../texts/direction.ts';
import type { Tabring } from '../../api/tabring.ts';
import type { TabringError } from '../../core/kernel/errors.ts';
import { BaseElement } from '../shared/base-element.ts';
import { customElement } from '../shared/custom-element.ts';
import { describeError, toTabringError } from '../shared/error-text.ts';
import { formatValue } from '../shared/format-value.ts';
import { renderLogout } from '../shared/render-logout.ts';
import { RingController } from '../shared/ring-controller.ts';
import { controls, theme } from '../shared/theme.ts';
import { KeySelectEvent } from './key-select-event.ts';
import { KeysChangeEvent } from './keys-change-event.ts';
import { readKey, ReadingsController, type Reading } from './readings-controller.ts';
import { styles } from './ring-store.styles.ts';

type Action = 'put' | 'get' | 'delete';

/** The result of the user's last action. */
type Outcome =
  | { readonly type: 'nothing' }
  | { readonly type: 'busy'; readonly text: string }
  | { readonly type: 'done'; readonly text: string }
  | { readonly type: 'failed'; readonly error: TabringError };

const BUSY: Readonly<Record<Action, string>> = {
  put: 'Storing…',
  get: 'Reading…',
  delete: 'Deleting…',
};

/** Maximum number of keys in the list, each of which is read every few seconds. */
const KEYS_MAX = 12;

/**
 * A form to store, read and delete values on the ring, and a list of the used keys with their current values. While a
 * key waits for its replicas, it shows the last known value, and says so.
 *
 * @summary A form and a list for the values on the ring.
 * @event {KeySelectEvent} keyselect - A key of the list was selected or deselected.
 * @event {KeysChangeEvent} keyschange - The user has changed the list of keys.
 * @csspart form - The form.
 * @csspart result - The result of the last request.
 * @csspart last-known - The note that the list has last known values.
 * @csspart keys - The list of keys.
 * @csspart key - One key of the list, a button.
 * @cssprop --tabring-surface - Background of fields and buttons.
 * @cssprop --tabring-ink - Text.
 * @cssprop --tabring-muted - Secondary text.
 * @cssprop --tabring-line - Borders and thin lines.
 * @cssprop --tabring-tint - Background of the selected key.
 * @cssprop --tabring-peer - The main button, and messages of success.
 * @cssprop --tabring-suspect - Error messages.
 * @cssprop --tabring-focus - The focus indicator.
 */
@customElement('ring-store')
export class RingStore extends BaseElement {
  static override styles = [theme, english, controls, styles];

  /** The keys of the list, most recently used first. */
  @property({ attribute: false }) keys: readonly string[] = [];

  /** The selected key; empty for none. */
  @property() selected = '';

  readonly #source = new RingController(this);
  readonly #readings = new ReadingsController(this);
  #outcome: Outcome = { type: 'nothing' };
  #abort: AbortController | undefined;

  /** The ring to use; by default that of the enclosing `<tab-ring>`. */
  @property({ attribute: false })
  get ring(): Tabring | undefined {
    return this.#source.ring;
  }
  set ring(ring: Tabring | undefined) {
    this.#source.own = ring;
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    // A move within the page removes the element and inserts it again before microtasks run.
    queueMicrotask(() => {
      if (!this.isConnected) this.#abort?.abort();
    });
  }

  protected override willUpdate(): void {
    this.#readings.watch(this.#source.ring, this.keys);
    if (this.#source.isForgotten) this.#outcome = { type: 'nothing' }; // It may quote a value.
  }

  protected override render(): TemplateResult {
    if (this.#source.isForgotten) return renderLogout();
    const note = html`<p class="empty" part="last-known">
      These are the last known values. A tab that does not answer may have newer ones, so changes
      wait for it.
    </p>`;
    return html`${this.#renderForm()} ${this.#readings.hasLastKnown ? note : nothing}
    ${
      this.keys.length === 0
        ? html`<p class="empty">Keys you use are listed here, with their values.</p>`
        : html`<ul class="keys" part="keys" aria-label="Keys">
            ${repeat(
              this.keys,
              key => key,
              key => this.#renderKey(key),
            )}
          </ul>`
    }`;
  }

  #renderForm(): TemplateResult {
    const isIdle = this.ring !== undefined && this.#outcome.type !== 'busy';
    const disabled = isIdle ? 'false' : 'true';
    return html`<form part="form" @submit=${this.#onSubmit} @keydown=${this.#onKeyDown}>
      <label
        >Key
        <input name="key" required autocomplete="off" spellcheck="false" placeholder="greeting"
      /></label>
      <label>Value <textarea name="value" rows="2" placeholder="hello"></textarea></label>
      <div class="buttons">
        <button class="primary" value="put" aria-disabled=${disabled}>Store</button>
        <button value="get" aria-disabled=${disabled}>Read</button>
        <button value="delete" aria-disabled=${disabled}>Delete</button>
      </div>
      <div class="result ${this.#outcome.type}" part="result" role="status">
        ${this.#renderOutcome()}
      </div>
    </form>`;
  }

  #renderOutcome(): TemplateResult | string {
    const outcome = this.#outcome;
    if (outcome.type === 'nothing') {
      if (this.ring) return '';
      if (this.#source.isWaitingForData) return 'Waiting for a browser that has the data…';
      return this.#source.joinState === 'joining' ? 'Waiting for the ring…' : 'Not on a ring.';
    }
    if (outcome.type !== 'failed') return html`<bdi class="said">${outcome.text}</bdi>`;
    const { title, advice } = describeError(outcome.error);
    return html`<strong>${title}.</strong> ${advice} <small>${outcome.error.message}</small>`;
  }

  #renderKey(key: string): TemplateResult {
    const reading = this.#readings.of(key);
    const isSelected = key === this.selected;
    return html`<li class=${isSelected ? 'selected' : ''}>
      <button
        class="key"
        part="key"
        type="button"
        aria-pressed=${isSelected ? 'true' : 'false'}
        @click=${() => (isSelected ? this.#select('') : this.#choose(key))}
      >
        <bdi class="name">${key}</bdi>
        ${keyed(reading?.changes, renderReading(reading))}
      </button>
      <button
        class="forget"
        type="button"
        aria-label=${`Remove ${key} from the list`}
        title="Remove from the list; the value is kept"
        @click=${() => this.#forget(key)}
      >
        ×
      </button>
    </li>`;
  }

  readonly #onSubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    const value = event.submitter?.getAttribute('value');
    const action: Action = value === 'get' || value === 'delete' ? value : 'put';
    void this.#run(action);
  };

  /** Enter in the value field stores the value, too; Shift+Enter begins a new line. */
  readonly #onKeyDown = (event: KeyboardEvent): void => {
    if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
    const field = (event.target as Element).closest('textarea');
    if (!field) return;
    event.preventDefault();
    field.form?.requestSubmit();
  };

  async #run(action: Action): Promise<void> {
    const { ring } = this;
    if (ring === undefined || this.#outcome.type === 'busy') return;
    const key = this.#field('key').value;
    const abort = new AbortController();
    this.#abort = abort;
    this.#become({ type: 'busy', text: BUSY[action] });
    try {
      this.#become({ type: 'done', text: await this.#perform(action, key, ring, abort.signal) });
      this.#remember(key);
    } catch (thrown) {
      this.#become({ type: 'failed', error: toTabringError(thrown) });
    }
  }

  /** Performs one action and shows its result. */
  async #perform(action: Action, key: string, ring: Tabring, signal: AbortSignal): Promise<string> {
    switch (action) {
      case 'put':
        await ring.put(key, this.#field('value').value, { signal });
        return `Stored “${key}”.`;
      case 'delete':
        await ring.delete(key, { signal });
        return `Deleted “${key}”.`;
      case 'get': {
        const { value, isLastKnown } = await readKey(ring, key, { signal });
        const isStillMeant = this.#field('key').value === key;
        if (isStillMeant) this.#field('value').value = typeof value === 'string' ? value : '';
        if (value === undefined) {
          return isLastKnown
            ? `No value of “${key}” is known here.`
            : `Nothing is stored under “${key}”.`;
        }
        return `${isLastKnown ? 'The last known value of ' : ''}“${key}” is: ${formatValue(value)}`;
      }
    }
  }

  #become(outcome: Outcome): void {
    this.#outcome = outcome;
    this.requestUpdate();
  }

  #remember(key: string): void {
    const keys = [key, ...this.keys.filter(other => other !== key)].slice(0, KEYS_MAX);
    // A known key keeps its place: the list must not jump under the pointer.
    if (!this.keys.includes(key)) this.#changeKeys(keys);
    this.#select(key);
    this.#readings.poke();
  }

  #forget(key: string): void {
    const place = this.keys.indexOf(key);
    this.#changeKeys(this.keys.filter(other => other !== key));
    if (this.selected === key) this.#select('');
    void this.#focusNear(place);
  }

  /** Moves the focus from a removed button to the one in its place, or to the form. */
  async #focusNear(place: number): Promise<void> {
    await this.updateComplete;
    const buttons = this.renderRoot.querySelectorAll<HTMLButtonElement>('.forget');
    (buttons[Math.min(place, buttons.length - 1)] ?? this.#field('key')).focus();
  }

  #changeKeys(keys: readonly string[]): void {
    this.keys = keys;
    this.dispatchEvent(new KeysChangeEvent(keys));
  }

  /** Shows a key and its current value in the form; never the value of another key, which the user might then store. */
  #choose(key: string): void {
    const reading = this.#readings.of(key);
    const value = reading?.type === 'found' ? reading.value : '';
    this.#field('key').value = key;
    this.#field('value').value = typeof value === 'string' ? value : '';
    this.#select(key);
  }

  #select(key: string): void {
    if (key === this.selected) return;
    this.selected = key;
    this.dispatchEvent(new KeySelectEvent(key));
  }

  #field(name: 'key' | 'value'): HTMLInputElement | HTMLTextAreaElement {
    const field = this.renderRoot.querySelector<HTMLInputElement>(`[name=${name}]`);
    if (field === null) throw new Error(`<ring-store> has no field "${name}" yet`);
    return field;
  }
}

function renderReading(reading: Reading | undefined): TemplateResult {
  if (reading === undefined) return html`<span class="value none">…</span>`;
  const isNews = reading.changes > 0 ? 'news' : '';
  if (reading.type === 'failed') {
    return html`<span class="value failed">${describeError(reading.error).title}</span>`;
  }
  const { value, isLastKnown } = reading;
  if (value === undefined) {
    return html`<span class="value none ${isNews}"
      >${isLastKnown ? 'no known value' : 'no value'}</span
    >`;
  }
  const text = formatValue(value);
  return text === ''
    ? html`<span class="value none ${isNews}">empty text</span>`
    : html`<bdi class="value ${isNews}">${text}</bdi>`;
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-store': RingStore;
  }
}
