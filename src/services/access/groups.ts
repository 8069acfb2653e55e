import * as v from 'valibot';
import { reportOutsideWrite } from '../../kit/transactions.ts';
import type { WaitOptions } from '../../kit/waiting.ts';
import { trackWrite } from '../../kit/writes.ts';
import { checks } from './errors.ts';
import { WEEK_MS, type Invitation, type InviteOptions, type NewInvitation } from './people.ts';
import { groupCallSchema, type Answer, type GroupCall } from './protocol/frames.ts';
import type { GroupLevel } from './protocol/levels.ts';

/** A group of people. */
export type GroupInfo = {
  /** Put it in the field that a rule names as `group`. */
  readonly id: string;
  readonly label: string;
  /** The caller's level in the group; null if the caller is no member. */
  readonly level: GroupLevel | null;
};

/** A person in a group. */
export type GroupMember = {
  /** The id of the person. */
  readonly id: string;
  readonly level: GroupLevel;
  /** The label of the invitation to this group. It is empty unless the caller manages the group. */
  readonly label: string;
  /** The name that the person has passed to `accept`, or an empty string. */
  readonly name: string;
};

/** Options of `groups.create`. */
export interface CreateGroupOptions extends WaitOptions {
  /** The group's name, of at most 200 characters. */
  readonly label?: string | undefined;
}

/** Options of `groups.list`. */
export interface ListGroupsOptions extends WaitOptions {
  /** Lists all groups of the network, which needs its level `admin`. A peer always gets all. */
  readonly all?: boolean | undefined;
}

/** Options of `groups.invite`. */
export interface GroupInviteOptions extends Omit<InviteOptions, 'level' | 'person'> {
  /** The level that the invited person gets in the group. */
  readonly level: GroupLevel;
}

/**
 * The groups of a network. A group is managed by its admins, by the admins of the network, and by peers. Only members
 * read its rows. To all others, a group that exists looks like one that does not: calls reject with `denied`.
 */
export class Groups {
  readonly #send: (call: GroupCall, options: WaitOptions) => Promise<Answer>;
  /** The ring or the client that counts the writes. */
  readonly #owner: object | undefined;

  /** Use `client.groups` or `gateway.groups`. */
  constructor(send: (call: GroupCall, options: WaitOptions) => Promise<Answer>, owner?: object) {
    this.#send = send;
    this.#owner = owner;
  }

  /** Creates a group. A person becomes its admin, and may have 100 groups that it has created. A peer's group begins without members. */
  async create(options: CreateGroupOptions = {}): Promise<GroupInfo> {
    const { label = '' } = checks.object('options', options);
    return (await this.#change({ type: 'create', label }, options)) as GroupInfo;
  }

  /** The caller's groups. Unordered. */
  async list(options: ListGroupsOptions = {}): Promise<readonly GroupInfo[]> {
    const { all = false } = checks.object('options', options);
    return (await this.#call({ type: 'list', all }, options)).items as GroupInfo[];
  }

  /** The members of a group, for each of them. Unordered. */
  async members(group: string, options: WaitOptions = {}): Promise<readonly GroupMember[]> {
    return (await this.#call({ type: 'members', group }, options)).items as GroupMember[];
  }

  /** Creates an invitation to a group. Pass its `secret` to `client.accept`. */
  async invite(group: string, options: GroupInviteOptions): Promise<NewInvitation> {
    const {
      level,
      label = '',
      uses = 1,
      expiresInMs = WEEK_MS,
    } = checks.object('options', options);
    const call = { type: 'invite', group, level, label, uses, expiresInMs } as const;
    return (await this.#change(call, options)) as NewInvitation;
  }

  /** The open invitations to a group, without their secrets. Unordered. */
  async invitations(group: string, options: WaitOptions = {}): Promise<readonly Invitation[]> {
    return (await this.#call({ type: 'invitations', group }, options)).items as Invitation[];
  }

  /** Makes the invitation with this id invalid. Does nothing if it is not open. */
  async revoke(group: string, id: string, options: WaitOptions = {}): Promise<void> {
    await this.#change({ type: 'revoke', group, id }, options);
  }

  /** Changes the level of a member. A peer can also add a person in this way. Rejects with `last-admin`. */
  async setLevel(
    group: string,
    person: string,
    level: GroupLevel,
    options: WaitOptions = {},
  ): Promise<void> {
    await this.#change({ type: 'setLevel', group, person, level }, options);
  }

  /**
   * Removes a member, and revokes the invitation that admitted it. When it resolves, no write of that person can commit
   * in the group, and no later row reaches it. Rejects with `last-admin`.
   */
  async remove(group: string, person: string, options: WaitOptions = {}): Promise<void> {
    await this.#change({ type: 'remove', group, person }, options);
  }

  /** Ends the caller's membership, if it has one. Rejects with `last-admin` if members would remain without an admin. */
  async leave(group: string, options: WaitOptions = {}): Promise<void> {
    await this.#change({ type: 'leave', group }, options);
  }

  /** Gives a group another label, of at most 200 characters. */
  async rename(group: string, label: string, options: WaitOptions = {}): Promise<void> {
    await this.#change({ type: 'rename', group, label }, options);
  }

  /**
   * Deletes a group for good. When it resolves, the group has no members and no invitations. Gateways then delete its rows
   * and their attachments in the background, also after a crash.
   */
  async delete(group: string, options: WaitOptions = {}): Promise<void> {
    await this.#change({ type: 'delete', group }, options);
  }

  async #change(call: GroupCall, options: WaitOptions): Promise<unknown> {
    reportOutsideWrite(`groups.${call.type}`);
    return (await trackWrite(this.#owner, this.#call(call, options))).value;
  }

  #call(call: GroupCall, options: WaitOptions): Promise<Answer> {
    const issue = v.safeParse(groupCallSchema, call, { abortEarly: true }).issues?.[0];
    if (issue) throw checks.refusal(String(v.getDotPath(issue)), issue.message, issue.input);
    return this.#send(call, checks.wait(options));
  }
}
