import type { Client, GroupLevel, Invitation, NewInvitation, Person } from '../../client/index.ts';
import { isPerson } from '../../protocol/levels.ts';

const PAUSE_MS_MIN = 5_000;
/** A long list is read less often, because each reading is a transaction over all people. */
const PAUSE_MS_PER_PERSON = 50;

/** Equal as long as the user may see the same of the network or this group; null if it may see nothing. */
export function standingOf({ user }: Client, group: string | undefined): string | null {
  const level = group === undefined ? user.level : levelIn(user, group);
  const maySee = isPerson(user) && (level !== null || (user.level === 'admin' && group !== ''));
  return maySee ? JSON.stringify([user.id, user.level, group, level]) : null;
}

function levelIn({ groups }: Client['user'], group: string): GroupLevel | null {
  return Object.entries(groups).find(([id]) => id === group)?.[1] ?? null;
}

/** The people and invitations that one user may see of the network, or of one group. Gateways do not push them, so it reads them repeatedly. */
export class PeopleList {
  /** Null until the first answer. */
  people: readonly Person[] | null = null;
  invitations: readonly Invitation[] = [];
  /** Why the last reading has failed; null if it has not. */
  failure: unknown = null;

  readonly client: Client;
  readonly group: string | undefined;
  readonly standing: string | null;
  /** Whether the user may invite, and change others. */
  readonly isManager: boolean;
  readonly #host: HTMLElement & { requestUpdate(): void };
  #reading: AbortController | undefined;
  #cancelTimer = (): void => {};

  constructor(host: HTMLElement & { requestUpdate(): void }, client: Client, group?: string) {
    this.#host = host;
    this.client = client;
    this.group = group;
    this.standing = standingOf(client, group);
    this.isManager = client.user.level === 'admin' || levelIn(client.user, group ?? '') === 'admin';
  }

  invite(options: { readonly level: GroupLevel; readonly label?: string }): Promise<NewInvitation> {
    const { client, group } = this;
    return group ? client.groups.invite(group, options) : client.people.invite(options);
  }

  revoke(id: string): Promise<void> {
    const { client, group } = this;
    return group ? client.groups.revoke(group, id) : client.people.revoke(id);
  }

  setLevel(id: string, level: GroupLevel): Promise<void> {
    const { client, group } = this;
    return group ? client.groups.setLevel(group, id, level) : client.people.setLevel(id, level);
  }

  remove(id: string): Promise<void> {
    const { client, group } = this;
    return group ? client.groups.remove(group, id) : client.people.remove(id);
  }

  /** Replaces a reading in progress, whose answer may be older than the caller's change. */
  async read(): Promise<void> {
    this.stop();
    if (this.client.status !== 'online') return;
    this.#reading = new AbortController();
    const { signal } = this.#reading;
    try {
      const lists = await this.#lists({ signal });
      signal.throwIfAborted();
      [this.people, this.invitations] = lists;
      this.failure = null;
    } catch (error) {
      if (signal.aborted) return;
      this.failure = error;
    }
    this.#host.requestUpdate();
    this.#readLater();
  }

  stop(): void {
    this.#reading?.abort();
    this.#cancelTimer();
  }

  #lists(options: { signal: AbortSignal }): Promise<[readonly Person[], readonly Invitation[]]> {
    const { people, groups } = this.client;
    const group = this.group;
    if (!group) return Promise.all([people.list(options), people.invitations(options)]);
    return Promise.all([
      groups.members(group, options).then(all => all.map(each => ({ ...each, devices: [] }))),
      this.isManager ? groups.invitations(group, options) : [],
    ]);
  }

  #readLater(): void {
    const pauseMs = Math.max(PAUSE_MS_MIN, (this.people?.length ?? 0) * PAUSE_MS_PER_PERSON);
    this.#cancelTimer = this.client.environment.after(pauseMs, () => {
      if (this.#host.ownerDocument.hidden || !this.#host.checkVisibility()) this.#readLater();
      else void this.read();
    });
  }
}
