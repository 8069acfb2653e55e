import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property, state } from 'lit/decorators.js';
import { BaseElement } from '../../../elements/shared/base-element.ts';
import { customElement } from '../../../elements/shared/custom-element.ts';
import { controls, theme } from '../../../elements/shared/theme.ts';
import { windowOf } from '../../../elements/shared/window-of.ts';
import { linksTexts } from '../../../elements/texts/links.ts';
import { Translator } from '../../../elements/texts/translator.ts';
import { codeOf, imported, messageOf } from '../../../kit/errors.ts';
import { findSecret, isOfReadLink, isPairingCode } from '../codes.ts';
import {
  openLinks,
  type Links,
  type LinksState,
  type ListedGroup,
  type PairQuestion,
} from '../index.ts';
import { hasPasskeys } from '../passkey.ts';
import type { QrCode } from './qr-code.ts';
import { styles } from './styles.ts';

type Key = keyof typeof linksTexts;

interface Question {
  readonly text: string;
  readonly agree: Key;
  readonly answer: (isAgreed: boolean) => void;
}

interface Notice {
  readonly key: Key;
  readonly isProblem?: boolean;
  readonly message?: string;
}

const ERROR_TEXTS: Partial<Record<string, Key>> = {
  'secret-damaged': 'links.damaged',
  'not-found': 'links.notFound',
  aborted: 'links.noPasskey',
  unsupported: 'links.unsupported',
  'store-failed': 'links.notStored',
  'signaling-unreachable': 'links.unreachable',
  unreachable: 'links.unreachable',
  timeout: 'links.unreachable',
};

/**
 * Lists a person's groups, opens a pasted link, and pairs devices by a QR code or a passkey. If the page's fragment has a
 * pairing code, it removes the code from the address, and asks the person whether to pair.
 *
 * @summary Shows a person's groups, and pairs their devices.
 * @csspart groups - The list of groups.
 * @csspart group - The link to one group.
 * @csspart empty - The line that is shown without groups.
 * @csspart paste - The form for a pasted link.
 * @csspart devices - The section on pairing and passkeys.
 * @csspart question - The box that asks before pairing or unpairing.
 * @csspart problem - A line that says what has failed.
 */
@customElement('ring-links')
export class RingLinks extends BaseElement {
  static override styles = [theme, controls, styles];

  /** The result of `openLinks`. Without it, the element opens the list of `network` and `signaling`. */
  @property({ attribute: false }) links: Links | undefined;

  /** The name of the application's networks. */
  @property() network: string | undefined;

  /** The address of the signaling server. */
  @property() signaling: string | undefined;

  /** The address of a group's page. `{secret}` stands for its secret, and belongs in the fragment. */
  @property({ attribute: 'group-url' }) groupUrl = '#{secret}';

  /** The same for a read link. Default: `groupUrl`. */
  @property({ attribute: 'read-url' }) readUrl: string | undefined;

  /** The address of a page with this element. `{secret}` stands for the pairing code, and must be in the fragment. */
  @property({ attribute: 'pairing-url' }) pairingUrl = '#{secret}';

  @state() private shown: LinksState | undefined;
  @state() private question: Question | undefined;
  @state() private notice: Notice | undefined;
  @state() private pairing: (QrCode & { readonly url: string }) | undefined;

  readonly #texts = new Translator(this, linksTexts);
  #links: Links | undefined;
  /** Whether the section on devices is unfolded. */
  #wasOpen = false;
  #stop: (() => void) | undefined;

  override connectedCallback(): void {
    super.connectedCallback();
    if (this.hasUpdated) this.#open();
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    this.#close();
  }

  protected override willUpdate(changed: PropertyValues<this>): void {
    if (changed.has('links') || changed.has('network') || changed.has('signaling')) this.#open();
  }

  protected override render(): TemplateResult | typeof nothing {
    const { shown, notice } = this;
    if (!shown) return nothing;

    const lasting = shown.error?.code === 'store-failed' ? 'links.notStored' : undefined;
    // A device that takes another code has none for a moment.
    const isCutOff = shown.hasLostPairing && !this.#isBusy;
    return html`<div class="all">
      ${this.#renderQuestion()} ${this.#renderGroups(shown.groups)}
      <form part="paste" @submit=${this.#onPaste}>
        <label>
          ${this.#texts.text('links.paste')}
          <input name="link" inputmode="url" autocomplete="off" spellcheck="false" required />
        </label>
        <button>${this.#texts.text('links.open')}</button>
      </form>
      <div role="status">
        ${this.#renderNotice(notice ?? (lasting && { key: lasting, isProblem: true }))}
        ${this.#renderNotice(isCutOff ? { key: 'links.lostPairing', isProblem: true } : undefined)}
      </div>
      ${this.#renderDevices(shown)}
    </div>`;
  }

  #renderGroups(groups: readonly ListedGroup[]): TemplateResult {
    if (groups.length === 0) return html`<p part="empty">${this.#texts.text('links.empty')}</p>`;
    return html`<ul part="groups" aria-label=${this.#texts.text('links.groups')}>
      ${groups.map(group => this.#renderGroup(group))}
    </ul>`;
  }

  #renderGroup(group: ListedGroup): TemplateResult {
    const warning = (key: Key, count: number): TemplateResult | typeof nothing =>
      count > 0
        ? html`<small class="warning">${this.#texts.text(key, { count })}</small>`
        : nothing;

    return html`<li>
      <a part="group" href=${this.#urlOf(group.secret)}>
        <b dir="auto">${group.title.trim() || this.#texts.text('links.untitled')}</b>
        ${group.isReadOnly ? html`<small>${this.#texts.text('links.readOnly')}</small>` : nothing}
        ${warning('links.ended', Number(group.hasEnded))}
        ${warning('links.left', Number(group.isLeft))} ${warning('links.unsent', group.unsent)}
        ${warning('links.rejected', group.rejected)}
      </a>
    </li>`;
  }

  #renderNotice(notice: Notice | undefined): TemplateResult | typeof nothing {
    if (!notice) return nothing;
    const text = this.#texts.text(notice.key, { message: notice.message ?? '' });
    return notice.isProblem ? html`<p part="problem">${text}</p>` : html`<p>${text}</p>`;
  }

  #renderQuestion(): TemplateResult | typeof nothing {
    if (!this.question) return nothing;

    const { text, agree, answer } = this.question;
    const onKey = ({ key }: KeyboardEvent): void => {
      if (key === 'Escape') answer(false);
    };
    return html`<div
      part="question"
      class="stack"
      role="alertdialog"
      aria-labelledby="question"
      @keydown=${onKey}
    >
      <p id="question">${text}</p>
      <div class="row">
        <button id="cancel" @click=${() => answer(false)}>
          ${this.#texts.text('links.cancel')}
        </button>
        <button @click=${() => answer(true)}>${this.#texts.text(agree)}</button>
      </div>
    </div>`;
  }

  #renderDevices({ groups, isPaired, hasPasskey, error }: LinksState): TemplateResult {
    const button = (key: Key, work: (links: Links) => Promise<Key | undefined>): TemplateResult =>
      html`<button aria-disabled=${this.#isBusy} @click=${() => this.#run(work)}>
        ${this.#texts.text(key)}
      </button>`;
    const sentences: Key[] = [isPaired ? 'links.paired' : 'links.alone'];
    if (hasPasskey) sentences.push('links.hasPasskey');
    if (isPaired && error) sentences.push('links.notShared');
    const mayUsePasskey = hasPasskeys() && !hasPasskey;

    // On an empty device, the person most likely wants their groups back.
    return html`<details
      part="devices"
      ?open=${groups.length === 0 || this.#wasOpen}
      @toggle=${this.#onToggle}
    >
      <summary>${this.#texts.text('links.devices')}</summary>
      <div class="stack">
        <p>${sentences.map(key => this.#texts.text(key)).join(' ')}</p>
        <div class="row">
          ${button(this.pairing ? 'links.hideCode' : 'links.showCode', this.#toggleCode)}
          ${mayUsePasskey ? button('links.usePasskey', this.#usePasskey) : nothing}
          ${mayUsePasskey ? button('links.createPasskey', this.#createPasskey) : nothing}
          ${isPaired ? button('links.unpair', this.#unpair) : nothing}
        </div>
        ${this.#renderCode()}
      </div>
    </details>`;
  }

  #renderCode(): TemplateResult | typeof nothing {
    if (!this.pairing) return nothing;

    const { url, path, size } = this.pairing;
    const select = ({ target }: Event): void => (target as HTMLInputElement).select();
    return html`<p>${this.#texts.text('links.scan')}</p>
      <svg viewBox="0 0 ${size} ${size}" role="img" aria-label=${this.#texts.text('links.qrCode')}>
        <path d=${path}></path>
      </svg>
      <label>
        ${this.#texts.text('links.pairingLink')}
        <input readonly .value=${url} @focus=${select} />
      </label>`;
  }

  readonly #onToggle = ({ target }: Event): void => {
    this.#wasOpen = (target as HTMLDetailsElement).open;
    this.requestUpdate();
  };

  get #isBusy(): boolean {
    return this.notice?.key === 'links.working' || this.question !== undefined;
  }

  #open(): void {
    this.#close();
    const { links: given, network, signaling } = this;
    if (!this.isConnected) return;

    const links = given ?? (network && signaling ? openLinks({ network, signaling }) : undefined);
    if (!links) return;

    const window = windowOf(this);
    const unsubscribe = links.subscribe(shown => {
      // "This device is paired" must not stay beside the news that it is not.
      if (shown.hasLostPairing && !this.#isBusy && !this.notice?.isProblem) this.notice = undefined;
      this.shown = shown;
      if (!shown.isPaired) this.pairing = undefined;
    });
    window.addEventListener('hashchange', this.#readFragment);
    this.#links = links;
    this.#stop = () => {
      unsubscribe();
      window.removeEventListener('hashchange', this.#readFragment);
      if (!given) void links.close();
    };
    this.#readFragment();
  }

  #close(): void {
    this.#stop?.();
    this.#stop = undefined;
    this.#links = undefined;
    this.question?.answer(false);
    this.shown = undefined;
    this.pairing = undefined;
  }

  readonly #readFragment = (): void => {
    const { location, history } = windowOf(this);
    const code = findSecret(location.hash);
    if (code === null || !isPairingCode(code)) return;

    // Otherwise a bookmark, a shared address or the Back button would have the code.
    history.replaceState(history.state, '', location.pathname + location.search);
    this.#pair(code);
  };

  /** It takes only the secret from the pasted text, so it never leads to another site. */
  readonly #onPaste = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = event.target as HTMLFormElement;
    const secret = findSecret(form.querySelector('input')?.value ?? '');
    if (secret === null) {
      this.notice = { key: 'links.noLink', isProblem: true };
      return;
    }

    form.reset();
    if (isPairingCode(secret)) this.#pair(secret);
    else windowOf(this).location.assign(this.#urlOf(secret));
  };

  #pair(code: string): void {
    const confirm = ({
      groupCount: count,
      endsCode,
      endsPasskey,
    }: PairQuestion): Promise<boolean> => {
      const keys: Key[] = ['links.askPair'];
      if (count > 0) keys.push('links.askPairGroups');
      if (endsCode) keys.push('links.askEndCode');
      if (endsPasskey) keys.push('links.askEndPasskey');
      return this.#ask(keys.map(key => this.#texts.text(key, { count })).join(' '), 'links.pair');
    };
    void this.#run(async links =>
      (await links.pair(code, { confirm })) ? 'links.didPair' : undefined,
    );
  }

  readonly #toggleCode = async (links: Links): Promise<undefined> => {
    if (this.pairing) {
      this.pairing = undefined;
      await links.sync(); // The other device may have brought groups.
      return;
    }

    const { qrCodeOf } = await imported(import('./qr-code.ts'));
    const url = this.#urlOf(await links.pairingCode());
    this.pairing = { url, ...qrCodeOf(url) };
  };

  readonly #usePasskey = async (links: Links): Promise<Key | undefined> => {
    const { isPaired } = links.state;
    if (isPaired && !(await this.#ask(this.#texts.text('links.askEndCode')))) return undefined;

    await links.pairByPasskey();
    this.pairing = undefined;
    return 'links.didPair';
  };

  readonly #createPasskey = async (links: Links): Promise<Key | undefined> => {
    const { isPaired } = links.state;
    if (isPaired && !(await this.#ask(this.#texts.text('links.askPasskey')))) return undefined;

    const { title, location } = this.ownerDocument;
    await links.createPasskey(title.trim().slice(0, 60) || location.hostname);
    return 'links.didCreatePasskey';
  };

  readonly #unpair = async (links: Links): Promise<Key | undefined> => {
    if (!(await this.#ask(this.#texts.text('links.askUnpair')))) return undefined;

    await links.unpair();
    return 'links.didUnpair';
  };

  /** Runs one action at a time, and says how it has ended. A second link cannot change what an open question is about. */
  async #run(work: (links: Links) => Promise<Key | undefined>): Promise<void> {
    if (!this.#links || this.#isBusy) return;

    this.notice = { key: 'links.working' };
    try {
      const key = await work(this.#links);
      this.notice = key && { key };
    } catch (error) {
      const key = ERROR_TEXTS[String(codeOf(error))] ?? 'links.failed';
      this.notice = { key, isProblem: true, message: messageOf(error) };
    }

    // The button that had the focus may be gone.
    const hadFocus = this.matches(':focus-within');
    await this.updateComplete;
    if (hadFocus && !this.matches(':focus-within')) this.#focus('summary');
  }

  /** The focus goes to "Cancel", so that a key that was meant for something else agrees to nothing. */
  async #ask(text: string, agree: Key = 'links.continue'): Promise<boolean> {
    const former = this.shadowRoot?.activeElement as HTMLElement | null | undefined;
    const answered = new Promise<boolean>(answer => {
      this.question = { text, agree, answer };
    });
    this.notice = undefined;
    await this.updateComplete;
    this.#focus('#cancel');

    const isAgreed = await answered;
    this.question = undefined;
    this.notice = { key: 'links.working' };
    if (former) former.focus();
    else this.#focus('summary');
    return isAgreed;
  }

  #focus(selector: string): void {
    this.renderRoot.querySelector<HTMLElement>(selector)?.focus();
  }

  #urlOf(secret: string): string {
    let template = this.groupUrl;
    if (isOfReadLink(secret)) template = this.readUrl ?? template;
    if (isPairingCode(secret)) template = this.pairingUrl;

    const relative = template.replace('{secret}', encodeURIComponent(secret));
    return new URL(relative, windowOf(this).location.href).href;
  }
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-links': RingLinks;
  }
}
