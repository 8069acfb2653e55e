import { html, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { controls, customElement, theme } from '../../../../elements/index.ts';
import { BaseElement } from '../../../../elements/shared/base-element.ts';
import { ACCESS_TEXTS } from '../../../../elements/texts/access.ts';
import { Translator } from '../../../../elements/texts/translator.ts';
import { codeOf } from '../../../../kit/errors.ts';
import { withEngine } from '../../../collections/remote/client-side.ts';
import type { Client } from '../../client/index.ts';
import { groupOfSecret, isPerson } from '../../protocol/levels.ts';
import { ClientController } from '../client-controller.ts';
import { invitationIn } from '../links.ts';
import { styles } from '../styles.ts';
import { describeFailure, type Key, type Words } from '../words.ts';

interface View {
  readonly sentences: readonly Key[];
  /** The names of the unsent edits that the sentences are about. */
  readonly unsent?: readonly string[];
  readonly button?: readonly [label: Key, work: () => Promise<unknown>];
  /** Whether the invitation would give the user nothing. */
  readonly isSpare?: boolean;
}

/**
 * Offers to accept the invitation in the page's fragment, and tells a visitor or a removed person what to do.
 *
 * @summary Accepts an invitation from a button.
 * @slot joined - Shown when a device that has joined opens another invitation.
 * @event forgotten - A removed device has deleted its identity. The page reloads unless the event is cancelled.
 * @csspart status - What the user can do, as text.
 * @csspart button - The button that does it.
 * @csspart notice - Why the button has failed.
 */
@customElement('ring-invitation')
export class RingInvitation extends BaseElement {
  static override styles = [theme, controls, styles];

  /** The client whose device joins. */
  @property({ attribute: false }) client: Client | undefined;

  readonly #words = new Translator(this, ACCESS_TEXTS);
  readonly #calls = new ClientController(this);
  /** The names of the edits for which a client has refused to forget; empty if its outbox cannot be read. */
  readonly #unsent = new WeakMap<Client, readonly string[]>();

  override connectedCallback(): void {
    super.connectedCallback();
    addEventListener('hashchange', this.#onHashChange);
  }

  override disconnectedCallback(): void {
    super.disconnectedCallback();
    removeEventListener('hashchange', this.#onHashChange);
  }

  protected override render(): TemplateResult | typeof nothing {
    const { client } = this;
    if (!client) return nothing;
    const {
      sentences,
      unsent = [],
      button,
      isSpare,
    } = this.#view(client, invitationIn(location.href));
    const values = {
      count: unsent.length,
      changes: this.#words.list([...new Set(unsent)], 'long'),
    };
    const text = sentences.map(key => this.#words.text(key, values)).join(' ');
    const { failure, isBusy } = this.#calls;
    return html`<p part="status" role="status">${text}</p>
      ${
        button &&
        html`<p class="row">
          <button
            part="button"
            class=${isSpare ? '' : 'primary'}
            aria-disabled=${isBusy}
            @click=${() => this.#calls.run(button[1])}
          >
            ${this.#words.text(button[0])}
          </button>
          ${isPerson(client.user) ? html`<slot name="joined"></slot>` : nothing}
        </p>`
      }
      ${failure === null ? nothing : html`<p class="notice" part="notice" role="alert">${describe(failure, this.#words)}</p>`}`;
  }

  #view(client: Client, secret: string | null): View {
    const { user, status } = client;
    if (status === 'closed') return { sentences: ['invitation.closed'] };
    if (user.isRemoved) {
      if (secret === null) return { sentences: ['invitation.removed'] };

      const unsent = this.#unsent.get(client);
      if (unsent) {
        return {
          sentences: [unsent.length > 0 ? 'invitation.unsent' : 'invitation.maybeUnsent'],
          unsent,
          button: ['invitation.discardButton', () => this.#forget(client, { force: true })],
        };
      }
      return {
        sentences: ['invitation.forget'],
        button: ['invitation.forgetButton', () => this.#forget(client)],
      };
    }
    const group = groupOfSecret(secret ?? '');
    const hasJoined = group === null ? user.level !== 'visitor' : Object.hasOwn(user.groups, group);
    if (hasJoined || (isPerson(user) && secret === null)) {
      if (secret === null || this.#calls.isBusy) return { sentences: [] };
      return {
        sentences: ['invitation.spare'],
        isSpare: true,
        button: ['invitation.dismiss', async () => dropInvitation()],
      };
    }
    if (secret === null) return { sentences: ['invitation.none'] };
    const start =
      isPerson(user) && group !== null ? 'invitation.invitedToGroup' : 'invitation.invited';
    return {
      sentences: [start, status === 'online' ? 'invitation.trust' : 'invitation.waiting'],
      button: ['invitation.accept', () => client.accept(secret).then(dropInvitation)],
    };
  }

  /** After a refusal, the element asks whether to discard the edits. So it does if the outbox is damaged. */
  async #forget(client: Client, { force = false } = {}): Promise<void> {
    try {
      await client.forget({ force });
    } catch (error) {
      if (force) throw error;

      this.#unsent.set(client, []);
      if (codeOf(error) !== 'unsent') throw error;

      const { rejected, pending } = await withEngine(client, engine => engine.readState());
      const names = [...rejected, ...pending].map(({ name }) => name);
      this.#unsent.set(client, names);
      return;
    }

    if (this.dispatchEvent(new Event('forgotten', { cancelable: true }))) location.reload();
  }

  readonly #onHashChange = (): void => {
    this.#calls.failure = null;
    this.requestUpdate();
  };
}

function describe(failure: unknown, words: Words): string {
  return codeOf(failure) === 'denied'
    ? words.text('invitation.denied')
    : describeFailure(failure, words);
}

/** An invitation may have further uses, so it must not end up in a bookmark or a shared link. */
function dropInvitation(): void {
  if (invitationIn(location.href) === null) return;
  history.replaceState(history.state, '', location.href.replace(/#.*/, ''));
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-invitation': RingInvitation;
  }
}
