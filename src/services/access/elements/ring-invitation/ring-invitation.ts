import { html, LitElement, nothing, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { controls, customElement, theme } from '../../../../elements/index.ts';
import { codeOf } from '../../../../kit/errors.ts';
import type { Client } from '../../client/index.ts';
import { groupOfSecret, isPerson } from '../../protocol/levels.ts';
import { ClientController } from '../client-controller.ts';
import { invitationIn } from '../links.ts';
import { styles } from '../styles.ts';
import { describeFailure } from '../words.ts';

interface View {
  readonly text: string;
  readonly button?: readonly [label: string, work: () => Promise<unknown>];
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
export class RingInvitation extends LitElement {
  static override styles = [theme, controls, styles];

  /** The client whose device joins. */
  @property({ attribute: false }) client: Client | undefined;

  readonly #calls = new ClientController(this);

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
    const { text, button, isSpare } = this.#view(client, invitationIn(location.href));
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
            ${button[0]}
          </button>
          ${isPerson(client.user) ? html`<slot name="joined"></slot>` : nothing}
        </p>`
      }
      ${failure === null ? nothing : html`<p class="notice" part="notice" role="alert">${describe(failure)}</p>`}`;
  }

  #view(client: Client, secret: string | null): View {
    const { user, status } = client;
    if (status === 'closed') return { text: 'The connection is closed. Reload the page.' };
    if (user.isRemoved) {
      if (secret === null) return { text: 'Your access was removed. You need a new invitation.' };
      return {
        text: 'Your access was removed. To use this invitation, first delete what this device has kept, including changes that were not saved.',
        button: ['Delete and start anew', () => this.#forget(client)],
      };
    }
    const group = groupOfSecret(secret ?? '');
    const hasJoined = group === null ? user.level !== 'visitor' : Object.hasOwn(user.groups, group);
    if (hasJoined || (isPerson(user) && secret === null)) {
      if (secret === null || this.#calls.isBusy) return { text: '' };
      return {
        text: 'This device has joined already, and needs no invitation.',
        isSpare: true,
        button: ['Dismiss', async () => dropInvitation()],
      };
    }
    if (secret === null) return { text: 'To join, open an invitation link.' };
    const start =
      isPerson(user) && group !== null ? 'You are invited to a group.' : 'You are invited.';
    return {
      text:
        status === 'online'
          ? `${start} Accept only if you trust the sender of this link.`
          : `${start} Waiting for a connection…`,
      button: ['Accept the invitation', () => client.accept(secret).then(dropInvitation)],
    };
  }

  async #forget(client: Client): Promise<void> {
    await client.forget();
    if (this.dispatchEvent(new Event('forgotten', { cancelable: true }))) location.reload();
  }

  readonly #onHashChange = (): void => {
    this.#calls.failure = null;
    this.requestUpdate();
  };
}

function describe(failure: unknown): string {
  return codeOf(failure) === 'denied'
    ? 'This link leads to a group. You first need an invitation from an admin of this site.'
    : describeFailure(failure);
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
