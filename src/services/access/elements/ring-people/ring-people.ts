import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { repeat } from 'lit/directives/repeat.js';
import { controls, customElement, peerName, theme } from '../../../../elements/index.ts';
import { BaseElement } from '../../../../elements/shared/base-element.ts';
import { windowOf } from '../../../../elements/shared/window-of.ts';
import { ACCESS_TEXTS } from '../../../../elements/texts/access.ts';
import { Translator } from '../../../../elements/texts/translator.ts';
import type { Client, Invitation, Level, NewInvitation, Person } from '../../client/index.ts';
import { ClientController } from '../client-controller.ts';
import { invitationLink } from '../links.ts';
import { styles } from '../styles.ts';
import { describeFailure, type Key } from '../words.ts';
import {
  LEAVING,
  onSubmit,
  REMOVING,
  REMOVING_MEMBER,
  renderLevels,
  renderName,
  renderSetLevel,
  type Removal,
} from './parts.ts';
import { PeopleList, standingOf } from './people-list.ts';

/** A longer list gets a search field. */
const LISTED_COUNT_MAX = 10;

type Rendered = TemplateResult | typeof nothing;

/** The result of a change. It is translated at each render, because the language may change. */
type Result = { readonly key: Key; readonly name?: string; readonly level?: Level };

/** Names a person to the user. */
export type DescribePerson = (person: Person) => string;

/**
 * Lists, invites and removes people and devices. An admin sees everyone, another person only their own devices, and a
 * visitor nothing. With `group` it shows the members of that group instead, whom its admins manage.
 *
 * @summary The people of a network or a group, their devices and the open invitations.
 * @csspart people - The list of people.
 * @csspart invitations - The list of open invitations.
 * @csspart invite - The form that invites a new person.
 * @csspart link - The link of the invitation that was created last.
 * @csspart status - The result of the last change.
 * @csspart notice - Why a call has failed.
 */
@customElement('ring-people')
export class RingPeople extends BaseElement {
  static override styles = [theme, controls, styles];

  /** The client whose user manages the people. */
  @property({ attribute: false }) client: Client | undefined;
  /** The id of a group. Without it, the element manages the network. */
  @property() group: string | undefined;
  /** The page that invitations lead to. Default: this page. */
  @property() link: string | undefined;
  /** Names a person. Default: the name and the label, or else a name that is derived from the id. */
  @property({ attribute: false }) describe: DescribePerson | undefined;

  readonly #words = new Translator(this, ACCESS_TEXTS);
  readonly #calls = new ClientController(this, () => this.#follow());
  #list: PeopleList | undefined;
  #created: NewInvitation | undefined;
  /** The id of the person or device whose removal waits for a confirmation. */
  #doubted: string | undefined;
  #search = '';
  #result: Result | undefined;

  /** Reads the people and the invitations now. */
  async refresh(): Promise<void> {
    await this.#list?.read();
  }

  protected override willUpdate(changed: PropertyValues): void {
    if (!changed.has('group') || !this.hasUpdated) return;
    this.#calls.failure = null;
    this.#follow();
  }

  protected override render(): Rendered {
    const list = this.#list;
    if (!list) return nothing;
    const { client, people, invitations } = list;
    const failure = this.#calls.failure ?? list.failure;
    const isLong = Math.max(people?.length ?? 0, invitations.length) > LISTED_COUNT_MAX;
    return html`<fieldset ?disabled=${client.status !== 'online'}>
        ${isLong || this.#search !== '' ? this.#renderSearch() : nothing}
        ${this.#renderList(
          'people',
          people ?? [],
          each => this.#nameOf(each),
          (each, name) =>
            list.group
              ? this.#renderMember(list, each, name)
              : this.#renderPerson(list, each, name),
        )}
        ${this.#renderList(
          'invitations',
          invitations,
          each => this.#invitee(each),
          (each, name) => this.#renderInvitation(list, each, name),
        )}
        ${list.isManager ? this.#renderInvite(list) : nothing}
      </fieldset>
      ${this.#renderLink(invitations)}
      <p class="muted" part="status" role="status" tabindex="-1">${this.#describeProgress(list)}</p>
      ${failure === null ? nothing : html`<p class="notice" part="notice" role="alert">${describeFailure(failure, this.#words)}</p>`}`;
  }

  #describeProgress({ client, people }: PeopleList): string {
    const words = this.#words;
    if (client.status !== 'online') return words.text('people.offline');
    if (people === null) return words.text('people.loading');
    if (this.#calls.isBusy) return words.text('people.saving');
    if (!this.#result) return '';
    const { key, name = '', level } = this.#result;
    return words.text(key, { name, level: level ? words.text(`level.${level}`) : '' });
  }

  #renderSearch(): TemplateResult {
    const onInput = ({ target }: Event): void => {
      this.#search = (target as HTMLInputElement).value;
      this.requestUpdate();
    };
    return html`<label
      ><span>${this.#words.text('people.search')}</span
      ><input type="search" .value=${this.#search} @input=${onInput}
    /></label>`;
  }

  #renderList<T extends { readonly id: string }>(
    part: 'people' | 'invitations',
    all: readonly T[],
    nameOf: (item: T) => string,
    renderItem: (item: T, name: string) => TemplateResult,
  ): TemplateResult {
    const rank = ({ id }: T): number => (id === this.client?.user.id ? 0 : 1);
    const found = all
      .map(item => ({ item, name: nameOf(item) }))
      .filter(({ name }) => name.toLowerCase().includes(this.#search.trim().toLowerCase()))
      .sort((a, b) => rank(a.item) - rank(b.item) || a.name.localeCompare(b.name))
      .slice(0, LISTED_COUNT_MAX);
    const key = part === 'people' ? 'people.showing' : 'invite.showing';
    const showing = this.#words.text(key, { shown: found.length, count: all.length });
    return html`<ul part=${part}>
        ${repeat(
          found,
          ({ item }) => item.id,
          ({ item, name }) => renderItem(item, name),
        )}
      </ul>
      ${found.length < all.length ? html`<p class="row muted">${showing}</p>` : nothing}`;
  }

  #renderMember(list: PeopleList, { id, level }: Person, name: string): TemplateResult {
    const isSelf = id === list.client.user.id;
    const removal = isSelf ? LEAVING : REMOVING_MEMBER;
    const onLevel = this.#onLevel(list, id, name);
    return html`<li>
      <div class="row">
        ${renderName(name, level, isSelf, this.#words)}
        ${isSelf || list.isManager ? this.#renderRemove({ id, name }, removal, () => list.remove(id)) : nothing}
      </div>
      ${
        list.isManager && !isSelf
          ? html`<details>
              <summary class="muted">${this.#words.text('people.level')}</summary>
              <form class="row" @submit=${onLevel}>
                ${renderSetLevel(name, level, this.#words)}
              </form>
            </details>`
          : nothing
      }
    </li>`;
  }

  #onLevel(list: PeopleList, id: string, name: string): (event: SubmitEvent) => void {
    return onSubmit(({ level }) =>
      this.#change({ key: 'people.levelSet', name, level }, () => list.setLevel(id, level)),
    );
  }

  #renderPerson(list: PeopleList, { id, level, devices }: Person, name: string): TemplateResult {
    const { client } = list;
    // Nobody is offered to remove or demote themselves, so one click cannot lock out the last admin.
    const isSelf = id === client.user.id;
    const onDevice = () => this.#invite(() => client.people.invite({ person: id }));
    return html`<li>
      <div class="row">
        ${renderName(name, level, isSelf, this.#words)}
        ${isSelf ? nothing : this.#renderRemove({ id, name }, REMOVING, () => list.remove(id))}
      </div>
      <details>
        <summary class="muted">
          ${this.#words.text(isSelf ? 'people.devices' : 'people.levelAndDevices', { count: devices.length })}
        </summary>
        <ul>
          ${devices.map(device => this.#renderDevice(client, device))}
        </ul>
        <form class="row" @submit=${this.#onLevel(list, id, name)}>
          ${isSelf ? nothing : renderSetLevel(name, level, this.#words)}
          <button type="button" @click=${onDevice}>${this.#words.text('people.addDevice')}</button>
        </form>
      </details>
    </li>`;
  }

  #renderDevice(
    client: Client,
    { id, label, addedAtMs }: Person['devices'][number],
  ): TemplateResult {
    const name = this.#words.text('people.device', { id: id.slice(0, 4) });
    const added = this.#words.text('people.deviceAdded', { time: this.#words.time(addedAtMs) });
    return html`<li class="row">
      <span class="grow"
        >${id === client.device ? this.#words.text('people.thisDevice') : name}
        <bdi class="muted">${label}</bdi><small class="muted">${added}</small></span
      >
      ${id === client.device ? nothing : this.#renderRemove({ id, name }, REMOVING, () => client.people.removeDevice(id))}
    </li>`;
  }

  /** The first button stays in place as "Cancel", so that a double click removes nobody. */
  #renderRemove(
    { id, name }: Pick<Person, 'id' | 'name'>,
    removal: Removal,
    remove: () => Promise<void>,
  ): TemplateResult {
    const text = (key: Key): string => this.#words.text(key, { name });
    const isDoubted = this.#doubted === id;
    const onToggle = (): void => {
      this.#doubted = isDoubted ? undefined : id;
      this.requestUpdate();
    };
    const question = html`<p class="row question">
      <span class="grow">${text(removal.warning)}</span>
      <button class="danger" @click=${() => this.#change({ key: removal.result, name }, remove)}>
        ${text(removal.confirmation)}
      </button>
    </p>`;
    return html`<button
        aria-label=${text(isDoubted ? 'people.cancel' : removal.label)}
        aria-expanded=${isDoubted}
        @click=${onToggle}
      >
        ${text(isDoubted ? 'people.cancel' : removal.verb)}
      </button>
      ${isDoubted ? question : nothing}`;
  }

  #renderInvitation(
    list: PeopleList,
    { id, uses, expiresAtMs }: Invitation,
    name: string,
  ): TemplateResult {
    const onClick = () => this.#change({ key: 'invite.withdrawn' }, () => list.revoke(id));
    const words = this.#words;
    const invited = words.parts('invite.open', { name: html`<bdi>${name}</bdi>` });
    const terms =
      expiresAtMs === null
        ? words.text('invite.uses', { count: uses })
        : words.text('invite.usesUntil', { count: uses, time: words.time(expiresAtMs) });
    return html`<li class="row">
      <span class="grow">${invited}<small class="muted">${terms}</small></span>
      <button aria-label=${words.text('invite.withdrawLabel', { name })} @click=${onClick}>
        ${words.text('invite.withdraw')}
      </button>
    </li>`;
  }

  #renderInvite(list: PeopleList): TemplateResult {
    return html`<form
      class="row"
      part="invite"
      @submit=${onSubmit((fields, form) => this.#invite(() => list.invite(fields), form))}
    >
      <label class="grow"
        ><span>${this.#words.text('invite.name')}</span
        ><input
          name="label"
          maxlength="200"
          autocomplete="off"
          placeholder=${this.#words.text('invite.optional')}
      /></label>
      ${renderLevels(this.#words.text('invite.level'), 'writer', this.#words)}
      <button>${this.#words.text('invite.button')}</button>
    </form>`;
  }

  #renderLink(open: readonly Invitation[]): Rendered {
    const created = this.#created;
    if (!created || !open.some(({ id }) => id === created.id)) return nothing;
    const link = invitationLink(this.link ?? location.href, created.secret);
    const onCopy = async (): Promise<void> => {
      this.#selectLink();
      // Only the window that has the focus may use the clipboard.
      const { clipboard } = windowOf(this).navigator;
      this.#result = await clipboard.writeText(link).then<Result, Result>(
        () => ({ key: 'invite.copied' }),
        () => ({ key: 'invite.notCopied' }),
      );
      this.requestUpdate();
    };
    return html`<p class="row" part="link">
      <label class="grow"
        ><span>${this.#words.text('invite.link', { name: this.#invitee(created) })}</span
        ><input readonly .value=${link}
      /></label>
      <button class="primary" @click=${onCopy}>${this.#words.text('invite.copy')}</button>
    </p>`;
  }

  #nameOf(person: Person): string {
    const name = person.name.trim();
    const label = person.label.trim();
    // People choose their names, so the label is never hidden.
    const known =
      name && label && name !== label
        ? this.#words.text('people.labelled', { name, label })
        : name || label;
    const unnamed = { name: peerName(person.id), id: person.id.slice(0, 4) };
    return this.describe?.(person) ?? (known || this.#words.text('people.unnamed', unnamed));
  }

  #invitee({ level, person, label }: Invitation): string {
    const words = this.#words;
    if (level !== null) {
      const values = { label, level: words.text(`level.${level}`) };
      return words.text(label.trim() ? 'invite.labelled' : 'invite.newPerson', values);
    }
    const owner = this.#list?.people?.find(({ id }) => id === person);
    return owner
      ? words.text('invite.deviceOf', { name: this.#nameOf(owner) })
      : words.text('invite.device');
  }

  #invite(create: () => Promise<NewInvitation>, form?: HTMLFormElement): Promise<void> {
    const list = this.#list;
    return this.#change({ key: 'invite.created' }, async () => {
      const created = await create();
      if (!list || list !== this.#list) return;
      // The link must appear even if the next reading fails.
      list.stop();
      list.invitations = [...list.invitations.filter(({ id }) => id !== created.id), created];
      this.#created = created;
      form?.reset();
      this.requestUpdate();
      await this.updateComplete;
      this.#selectLink();
    });
  }

  async #change(result: Result, work: () => Promise<void>): Promise<void> {
    const focused = this.shadowRoot?.activeElement;
    await this.#calls.run(async () => {
      this.#result = undefined;
      await work();
      await this.refresh();
      this.#result = result;
    });
    await this.updateComplete;
    const { activeElement, body } = this.ownerDocument;
    if (focused?.isConnected === false && activeElement === body) {
      this.renderRoot.querySelector<HTMLElement>('[part=status]')?.focus();
    }
  }

  #selectLink(): void {
    const field = this.renderRoot.querySelector<HTMLInputElement>('[part=link] input');
    field?.focus();
    field?.select();
  }

  /** Another user must not see the list or the link of the former one. */
  #follow(): void {
    const group = this.group ?? undefined; // Removing the attribute sets null.
    const standing =
      (this.isConnected && this.client && standingOf(this.client, group)) || undefined;
    const client = standing ? this.client : undefined;
    if (client !== this.#list?.client || standing !== this.#list?.standing) {
      this.#list?.stop();
      this.#list = client ? new PeopleList(this, client, group) : undefined;
      this.#created = undefined;
      this.#doubted = undefined;
      this.#result = undefined;
      this.#search = '';
    }
    void this.refresh();
  }
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-people': RingPeople;
  }
}
