import type { Tabring } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import type { Wait } from '../../../kit/waiting.ts';
import { AccessError } from '../errors.ts';
import type { GroupInfo, GroupMember } from '../groups.ts';
import type { Invitation, NewInvitation } from '../people.ts';
import type { Answer, GroupCall } from '../protocol/frames.ts';
import { GROUP_ID_LENGTH, GROUP_SECRET_START, hasLevel, type User } from '../protocol/levels.ts';
import type { Authority } from './authority.ts';
import { denied } from './failures.ts';
import type { GroupDeletions } from './group-deletions.ts';
import {
  isValid,
  lackOfRoom,
  newMembership,
  type Attempt,
  type GroupInvitationRecord,
} from './group-invitations.ts';
import {
  invitationId,
  namesOf,
  personOf,
  publicInvitation,
  readAll,
  readPerson,
  type PersonRecord,
} from './records.ts';
import {
  GROUP_COUNT_MAX,
  levelsOf,
  membershipsOf,
  membersOf,
  writeMembership,
  type Membership,
  type Roster,
} from './rosters.ts';
import type { Rules } from './rules.ts';

const OPEN_COUNT_MAX = 1_000;
const PURGE_COUNT_MAX = 50;
const NONCE_COUNT_MAX = 4;

type CallOf<Type extends GroupCall['type']> = Extract<GroupCall, { type: Type }>;

/** It stays when the last member leaves, so that the rows of the group can be reached again. */
type GroupRecord = { readonly label: string; readonly creator?: string };

/** One attempt of a call. */
interface Step extends Attempt {
  /** The calling person; null for a peer. */
  readonly actor: (PersonRecord & { readonly device: string }) | null;
  /** The actor's. */
  readonly memberships: Roster;
}

interface GroupStep extends Step {
  readonly group: string;
  readonly record: GroupRecord;
  readonly members: Roster;
}

/** Reads and changes groups. Each call is one transaction, which also checks the caller's right. */
export class GroupRegistry {
  readonly #ring: Tabring;
  readonly #authority: Authority;
  readonly #rules: Rules;
  readonly #deletions: GroupDeletions;

  constructor(ring: Tabring, authority: Authority, rules: Rules, deletions: GroupDeletions) {
    this.#ring = ring;
    this.#authority = authority;
    this.#rules = rules;
    this.#deletions = deletions;
  }

  /** Whether this user may make the call. It depends on no other group than the user's own. */
  mayAsk(call: GroupCall, user: User): boolean {
    if (!this.#rules.hasGroups) throw noGroups();
    if (user.id === null || user.isRemoved) return false;
    if (call.type === 'create') return this.#rules.mayCreateGroup(user);
    if (user.level === 'admin' || call.type === 'leave') return true;
    if (call.type === 'list') return !call.all;
    // Also without a membership, because the call may repeat one whose answer was lost.
    if (call.type === 'delete' || (call.type === 'remove' && call.person === user.id)) return true;
    const level = user.groups[call.group];
    return call.type === 'members' ? level !== undefined : level === 'admin';
  }

  /** `device` is null for a call of this peer. With the same `nonce`, a repeated call takes effect once. */
  async run(
    call: GroupCall,
    { device, nonce }: { readonly device: string | null; readonly nonce: string },
    wait: Wait,
  ): Promise<Answer> {
    if (!this.#rules.hasGroups) throw noGroups();
    const ring = this.#ring;
    const time = sharedTime(this.#ring);
    // With the device in the hash, no caller chooses an id, or replaces the invitation of another.
    const seed = await invitationId(ring, `group ${device} ${nonce}`);
    const secret = call.type === 'invite' && GROUP_SECRET_START + call.group + seed.slice(0, 32);
    const id = secret ? await invitationId(ring, secret) : '';
    if (call.type === 'invite' || call.type === 'invitations') await time.ready();
    const answer = await this.#authority.change(async (tx): Promise<Answer> => {
      const root = await this.#authority.rootIn(tx, { isPeer: device === null });
      const actor = device === null ? null : await personOf(tx, root, device);
      if (actor === undefined) throw denied();
      const memberships = actor ? await membershipsOf(tx, root, actor.id) : new Map();
      const user = actor && { ...actor, isRemoved: false, groups: levelsOf(memberships) };
      if (user && !this.mayAsk(call, user)) throw denied();
      const { environment } = ring;
      const step: Step = { tx, root, environment, nowMs: time.now(), actor, memberships };
      if (call.type === 'list') return { items: await list(step, call), value: null };
      if (call.type === 'create') {
        return { items: [], value: await create(step, call, seed.slice(0, GROUP_ID_LENGTH)) };
      }
      if (call.type === 'delete') {
        await deleteGroup(step, call.group);
        return { items: [], value: null };
      }
      const isLeaving =
        call.type === 'leave' || (call.type === 'remove' && call.person === user?.id);
      if (isLeaving && !memberships.has(call.group)) return { items: [], value: null };
      const own = await withGroup(step, call.group);
      switch (call.type) {
        case 'members':
          return { items: await members(own), value: null };
        case 'invitations':
          return { items: (await invitations(own)).open.map(publicInvitation), value: null };
        case 'invite':
          return { items: [], value: await invite(own, call, { id, secret: String(secret) }) };
        case 'revoke':
          invitationsOf(own).delete(call.id);
          break;
        case 'rename':
          recordsOf(own, own.group).put(own.group, { ...own.record, label: call.label });
          break;
        case 'setLevel':
          await setLevel(own, call, nonce);
          break;
        case 'remove':
        case 'leave':
          await remove(own, call.type === 'remove' ? call.person : String(actor?.id));
      }
      return { items: [], value: null };
    }, wait);
    if (call.type === 'delete') await this.#deletions.begin(call.group, wait);
    return answer;
  }
}

function recordsOf({ tx, root }: Step, group: string) {
  return tx.partition<GroupRecord>(namesOf(root).groups(group));
}

function invitationsOf({ tx, root, group }: GroupStep) {
  return tx.partition<GroupInvitationRecord>(namesOf(root).groupInvitations(group));
}

async function withGroup(step: Step, group: string): Promise<GroupStep> {
  const [record, roster] = await Promise.all([
    recordsOf(step, group).get(group),
    membersOf(step.tx, step.root, group),
  ]);
  if (!record) throw new AccessError('not-found', 'no group has this id');
  return { ...step, group, record, members: roster };
}

async function create(step: Step, { label }: CallOf<'create'>, id: string): Promise<GroupInfo> {
  const { tx, root, actor, memberships } = step;
  const info: GroupInfo = { id, label, level: actor && 'admin' };
  if (await recordsOf(step, id).get(id)) return info;
  recordsOf(step, id).put(id, { label, ...(actor && { creator: actor.id }) });
  if (!actor) return info;
  const key = namesOf(root).createdCount(actor.id);
  const count = (await tx.get<number>(key)) ?? 0;
  if (count >= GROUP_COUNT_MAX) {
    throw new AccessError(
      'too-large',
      `a person creates at most ${GROUP_COUNT_MAX} groups: delete one first`,
    );
  }
  const refusal = lackOfRoom(memberships, new Map());
  if (refusal) throw refusal;
  tx.put(key, count + 1);
  const membership = newMembership(step.environment, 'admin');
  await writeMembership(tx, root, { group: id, person: actor.id }, membership);
  return info;
}

/** Without its record and its invitations, the group gets no further member. `GroupDeletions` does the rest. */
async function deleteGroup(step: Step, group: string): Promise<void> {
  const { tx, root, actor, memberships } = step;
  const names = namesOf(root);
  const lastKey = names.lastDeleted(actor?.id ?? 'peer');
  const last = (await tx.get<readonly string[]>(lastKey)) ?? [];
  if (last.includes(group) && !(await recordsOf(step, group).get(group))) return;
  if (actor && ![actor.level, memberships.get(group)?.level].includes('admin')) throw denied();
  const own = await withGroup(step, group);
  recordsOf(step, group).delete(group);
  for (const id of (await readAll(tx, names.groupInvitations(group))).keys()) {
    invitationsOf(own).delete(id);
  }
  tx.partition(names.deletions).put(group, true);
  tx.put(lastKey, [...last, group].slice(-NONCE_COUNT_MAX));
  if (own.record.creator === undefined) return;
  const key = names.createdCount(own.record.creator);
  tx.put(key, Math.max(0, ((await tx.get<number>(key)) ?? 0) - 1));
}

async function list(step: Step, { all }: CallOf<'list'>): Promise<GroupInfo[]> {
  const { tx, root, actor, memberships } = step;
  const readPart = async (digit: string) => [
    ...(await readAll<GroupRecord>(tx, namesOf(root).groups(digit))),
  ];
  const readOne = async (id: string) => [id, await recordsOf(step, id).get(id)] as const;
  const records =
    all || !actor
      ? (await Promise.all(Array.from('0123456789abcdef', readPart))).flat()
      : await Promise.all(Array.from(memberships.keys(), readOne));
  return records.map(([id, record]) => ({
    id,
    label: record?.label ?? '',
    level: memberships.get(id)?.level ?? null,
  }));
}

async function members(step: GroupStep): Promise<GroupMember[]> {
  const { tx, root, actor, group } = step;
  const isManager = [actor?.level ?? 'admin', step.memberships.get(group)?.level].includes('admin');
  const found = Array.from(step.members, async ([id, { level, label = '' }]) => {
    const person = await readPerson(tx, root, id);
    return person ? [{ id, level, label: isManager ? label : '', name: person.name ?? '' }] : [];
  });
  return (await Promise.all(found)).flat();
}

async function invitations(step: GroupStep) {
  const name = namesOf(step.root).groupInvitations(step.group);
  const all = [...(await readAll<GroupInvitationRecord>(step.tx, name)).values()];
  const verdicts = await Promise.all(all.map(each => isValid(step, each, step.members)));
  return { open: all.filter((_, at) => verdicts[at]), dead: all.filter((_, at) => !verdicts[at]) };
}

async function invite(
  step: GroupStep,
  { level, label, uses, expiresInMs }: CallOf<'invite'>,
  { id, secret }: Pick<NewInvitation, 'id' | 'secret'>,
): Promise<NewInvitation> {
  const { root, actor, nowMs } = step;
  const { open, dead } = await invitations(step);
  if (open.length >= OPEN_COUNT_MAX) {
    const text = `at most ${OPEN_COUNT_MAX} invitations to a group can be open: revoke one first`;
    throw new AccessError('too-large', text);
  }
  for (const each of dead.slice(0, PURGE_COUNT_MAX)) invitationsOf(step).delete(each.id);
  const expiresAtMs = expiresInMs === null ? null : nowMs + expiresInMs;
  const issuer = actor?.id ?? null;
  const invitation = { id, level, person: null, label, uses, expiresAtMs, issuer };
  const own = step.memberships.get(step.group);
  const grant = own?.level === 'admin' ? own.grant : null;
  invitationsOf(step).put(id, {
    ...(invitation satisfies Invitation),
    epoch: root.epoch,
    device: actor?.device ?? null,
    grant,
    term: actor && grant === null ? actor.term : null,
  });
  return { ...invitation, secret };
}

/** The person's own roster decides. The group's may lack it after a recovery from copies of different ages. */
async function membershipOf(step: GroupStep, person: string): Promise<Membership | undefined> {
  const own = (await membershipsOf(step.tx, step.root, person)).get(step.group);
  const listed = step.members.get(person);
  return own ? { ...listed, ...own } : listed;
}

async function setLevel(
  step: GroupStep,
  { person, level }: CallOf<'setLevel'>,
  nonce: string,
): Promise<void> {
  const { tx, root, group, environment } = step;
  const [before, record] = await Promise.all([
    membershipOf(step, person),
    readPerson(tx, root, person),
  ]);
  // Only a peer adds a person unasked.
  if (!record || (!before && step.actor)) {
    throw new AccessError('not-found', 'no member of the group has this id');
  }
  const fresh = newMembership(environment, level);
  if (!before) {
    const refusal = lackOfRoom(await membershipsOf(tx, root, person), step.members);
    if (refusal) throw refusal;
    return writeMembership(tx, root, { group, person }, fresh);
  }
  const { nonces = [], invitation } = before;
  if (before.level === level || nonces.includes(nonce)) return;
  const isDemoted = hasLevel(before, level);
  if (isDemoted) await checkAdminRemains(step, person, before);
  // The member could leave, and come back with it.
  const admitting = isDemoted && invitation && (await invitationsOf(step).get(invitation));
  if (admitting && !hasLevel({ level }, admitting.level)) invitationsOf(step).delete(admitting.id);
  const after: Membership = {
    ...before,
    level,
    grant: (isDemoted ? null : before.grant) ?? randomHex(environment, 8),
    nonces: [...nonces, nonce].slice(-NONCE_COUNT_MAX),
  };
  await writeMembership(tx, root, { group, person }, after, isDemoted ? before.grant : null);
}

async function remove(step: GroupStep, person: string): Promise<void> {
  const { tx, root, group, actor } = step;
  const before = await membershipOf(step, person);
  if (!before) return;
  await checkAdminRemains(step, person, before, { isLeaving: true });
  // The member could come back with it. One who leaves is not suspect.
  if (before.invitation && person !== actor?.id) invitationsOf(step).delete(before.invitation);
  await writeMembership(tx, root, { group, person }, null, before.id);
}

export async function checkAdminRemains(
  { tx, root, members: roster }: Pick<GroupStep, 'tx' | 'root' | 'members'>,
  person: string,
  { level }: Membership,
  { isLeaving = false } = {},
): Promise<void> {
  const hasOther = async (least: Membership['level']): Promise<boolean> => {
    for (const [id, other] of roster) {
      if (id !== person && hasLevel(other, least) && (await readPerson(tx, root, id))) return true;
    }
    return false;
  };
  if (level !== 'admin' || (await hasOther('admin'))) return;
  if (isLeaving && !(await hasOther('reader'))) return;
  const text = 'the group would have members but no admin: make another member an admin first';
  throw new AccessError('last-admin', text);
}

export function noGroups(): AccessError {
  return new AccessError(
    'unsupported',
    'the gateway has no groups: pass groups to serve, or give a rule a group',
  );
}
