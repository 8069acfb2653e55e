import type { Tabring, Transaction } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import type { Wait } from '../../../kit/waiting.ts';
import { AccessError } from '../errors.ts';
import type { Invitation, Person } from '../people.ts';
import type { Answer, CallOf, PeopleCall } from '../protocol/frames.ts';
import { isPerson, type User } from '../protocol/levels.ts';
import type { Authority } from './authority.ts';
import { denied } from './failures.ts';
import { checkAdminRemains } from './group-registry.ts';
import {
  invitationId,
  isOpen,
  isRemoved,
  namesOf,
  personOf,
  publicInvitation,
  readAll,
  readPerson,
  ROOT_KEY,
  withChange,
  type DeviceRecord,
  type InvitationRecord,
  type PersonRecord,
  type Root,
} from './records.ts';
import { dropMemberships, membershipsOf, membersOf } from './rosters.ts';

const OPEN_COUNT_MAX = { person: 20, admin: 1_000 };
/** One transaction deletes at most this many dead invitations. `accept` refuses the others all the same. */
const PURGE_COUNT_MAX = 50;

const NONCE_COUNT_MAX = 4;

/** One attempt of a call. `actor` is the calling person; null for a peer. */
interface Step {
  readonly tx: Transaction;
  readonly root: Root;
  readonly nowMs: number;
  readonly actor: (PersonRecord & { readonly device: string }) | null;
  readonly isAdmin: boolean;
}

const DONE: Answer = { items: [], value: null };

/** Whether the user's level allows the call. The records that it names may still refuse it. */
export function mayAsk(call: PeopleCall, user: Omit<User, 'groups'>): boolean {
  if (user.level === 'admin' || !isPerson(user)) return user.level === 'admin';
  if (call.type === 'invite') return call.person === user.id;
  return call.type === 'remove' ? call.id === user.id : call.type !== 'setLevel';
}

/** Reads and changes people and invitations. Each call is one transaction, which also checks the caller's right. */
export class Registry {
  readonly #ring: Tabring;
  readonly #authority: Authority;

  constructor(ring: Tabring, authority: Authority) {
    this.#ring = ring;
    this.#authority = authority;
  }

  /** `device` is null for a call of this peer. */
  async run(call: PeopleCall, device: string | null, wait: Wait): Promise<Answer> {
    const secret = await this.#secretOf(call, device);
    const id = call.type === 'invite' ? await invitationId(this.#ring, secret) : '';
    const time = sharedTime(this.#ring);
    // A removal does not depend on the time, and must not wait for other clocks.
    if (call.type === 'invite' || call.type === 'invitations') await time.ready();
    return this.#authority.change(async tx => {
      const root = await this.#authority.rootIn(tx, { isPeer: device === null });
      const actor = device === null ? null : await personOf(tx, root, device);
      if (actor === undefined) throw denied();
      if (actor && !mayAsk(call, { ...actor, isRemoved: false })) throw denied();
      const step: Step = {
        tx,
        root,
        nowMs: time.now(),
        actor,
        isAdmin: actor === null || actor.level === 'admin',
      };
      switch (call.type) {
        case 'invite':
          return { items: [], value: { ...(await invite(step, call, id)), secret } };
        case 'list':
          return { items: await list(step), value: null };
        case 'invitations':
          return { items: await invitations(step), value: null };
        case 'revoke':
          return revoke(step, call.id).then(() => DONE);
        case 'setLevel':
          return setLevel(step, call).then(() => DONE);
        case 'remove':
          return remove(step, call.id).then(() => DONE);
        case 'removeDevice':
          return removeDevice(step, call.id).then(() => DONE);
      }
    }, wait);
  }

  /** A repeated call makes the same invitation. With the device in the hash, no call can replace that of another. */
  async #secretOf(call: PeopleCall, device: string | null): Promise<string> {
    if (call.type !== 'invite' || !call.nonce) return randomHex(this.#ring.environment, 32);
    return ((await invitationId(this.#ring, `${device} ${call.nonce}`)) + call.nonce).slice(0, 64);
  }
}

/** Deletes dead invitations, and those that `isLost` names. Returns the others. */
async function purge(
  { tx, root, nowMs }: Step,
  isLost: (invitation: InvitationRecord) => boolean,
): Promise<InvitationRecord[]> {
  const name = namesOf(root).invitations;
  const all = [...(await readAll<InvitationRecord>(tx, name)).values()];
  const dead = new Set([...all.filter(isLost), ...all.filter(each => !isOpen(each, root, nowMs))]);
  for (const { id } of [...dead].slice(0, PURGE_COUNT_MAX)) tx.partition(name).delete(id);
  return all.filter(each => !dead.has(each));
}

async function invite(step: Step, call: CallOf<'invite'>, id: string): Promise<Invitation> {
  const { tx, root, nowMs, actor, isAdmin } = step;
  const { level, person, label, uses, expiresInMs } = call;
  if ((level === null) === (person === null)) {
    throw new AccessError('invalid-argument', 'invite needs either level or person');
  }
  const isOwn = person !== null && person === actor?.id;
  if (person !== null && !(await readPerson(tx, root, person))) throw unknown('person');
  const issuer = actor?.id ?? null;
  const countMax = isAdmin ? OPEN_COUNT_MAX.admin : OPEN_COUNT_MAX.person;
  if ((await purge(step, () => false)).filter(each => each.issuer === issuer).length >= countMax) {
    throw new AccessError(
      'too-large',
      `at most ${countMax} of your invitations can be open: revoke one first`,
    );
  }
  const invitation = {
    id,
    level,
    person,
    label,
    uses,
    expiresAtMs: expiresInMs === null ? null : nowMs + expiresInMs,
    issuer,
  };
  const proof = {
    epoch: root.epoch,
    device: actor?.device ?? null,
    term: actor && !isOwn ? actor.term : null,
  };
  tx.partition<InvitationRecord>(namesOf(root).invitations).put(id, { ...invitation, ...proof });
  return invitation;
}

async function list({ tx, root, actor, isAdmin }: Step): Promise<Person[]> {
  const names = namesOf(root);
  const people =
    actor && !isAdmin ? [actor] : [...(await readAll<PersonRecord>(tx, names.people)).values()];
  // A merge can bring back the record of a removed person.
  const partitions = new Set(
    people.flatMap(({ id, devices }) => [id, ...devices.map(each => each.id)]).map(names.removals),
  );
  const removals = await Promise.all([...partitions].map(name => readAll(tx, name)));
  const isKept = ({ id }: { readonly id: string }): boolean => !removals.some(each => each.has(id));
  return people.filter(isKept).map(({ id, level, label, name = '', devices }) => ({
    id,
    level,
    label,
    name,
    devices: devices.filter(isKept),
  }));
}

async function invitations(step: Step): Promise<Invitation[]> {
  const { tx, root, nowMs } = step;
  const all = [...(await readAll<InvitationRecord>(tx, namesOf(root).invitations)).values()];
  return all
    .filter(each => isOpen(each, root, nowMs) && mayManage(step, each))
    .map(publicInvitation);
}

function mayManage({ actor, isAdmin }: Step, { person }: Invitation): boolean {
  return isAdmin || person === actor?.id;
}

async function revoke(step: Step, id: string): Promise<void> {
  const open = step.tx.partition<InvitationRecord>(namesOf(step.root).invitations);
  const invitation = await open.get(id);
  if (invitation && !mayManage(step, invitation)) throw denied();
  if (invitation) open.delete(id);
}

async function setLevel(step: Step, { id, level, nonce }: CallOf<'setLevel'>): Promise<void> {
  const { tx, root } = step;
  const person = await readPerson(tx, root, id);
  if (!person) throw unknown('person');
  const { nonces = [] } = person;
  if (person.level === level || (nonce && nonces.includes(nonce))) return;
  const isDemoted = person.level === 'admin';
  if (isDemoted) await purge(step, ({ issuer, term }) => issuer === id && term !== null);
  tx.partition<PersonRecord>(namesOf(root).people).put(id, {
    ...person,
    level,
    term: person.term + Number(isDemoted),
    ...(nonce && { nonces: [...nonces, nonce].slice(-NONCE_COUNT_MAX) }),
  });
  tx.put(ROOT_KEY, withChange(root, id));
}

async function remove(step: Step, id: string): Promise<void> {
  const { tx, root, isAdmin } = step;
  // Only an admin may leave a group without one. Others remove only themselves, and are not suspect.
  for (const [group, membership] of isAdmin ? [] : await membershipsOf(tx, root, id)) {
    if (membership.level !== 'admin') continue;
    const members = await membersOf(tx, root, group);
    await checkAdminRemains({ tx, root, members }, id, membership, { isLeaving: true });
  }
  const [person] = await Promise.all([
    readPerson(tx, root, id),
    purge(step, each => each.issuer === id || each.person === id),
    dropMemberships(tx, root, id, { isSuspect: isAdmin }),
  ]);
  if (!person && (await isRemoved(tx, root, id))) return;
  if (!person) throw unknown('person');
  tx.partition(namesOf(root).people).delete(id);
  // The person could come back with it.
  if (isAdmin) tx.partition(namesOf(root).invitations).delete(person.invitation);
  markRemoved(step, id);
}

async function removeDevice(step: Step, id: string): Promise<void> {
  const { tx, root, actor, isAdmin } = step;
  const record = await tx.get<DeviceRecord>(namesOf(root).device(id));
  if (!isAdmin && record?.person !== actor?.id) throw denied();
  if (!record) throw unknown('device');
  // A device that signs out is not suspect, so what it has issued or used stays valid.
  const hasSignedOut = id === actor?.device;
  const [person] = await Promise.all([
    readPerson(tx, root, record.person),
    hasSignedOut || purge(step, ({ device }) => device === id),
    hasSignedOut || revokeAdmitting(step, record),
  ]);
  tx.put(namesOf(root).device(id), { ...record, hasSignedOut } satisfies DeviceRecord);
  if (person) {
    const devices = person.devices.filter(device => device.id !== id);
    tx.partition<PersonRecord>(namesOf(root).people).put(person.id, { ...person, devices });
  }
  markRemoved(step, id);
}

/** The device's holder could come back with that invitation. */
async function revokeAdmitting(step: Step, { invitation: id, group }: DeviceRecord): Promise<void> {
  const names = namesOf(step.root);
  const name = group === undefined ? names.invitations : names.groupInvitations(group);
  const open = step.tx.partition<InvitationRecord>(name);
  const invitation = await open.get(id);
  if (invitation && mayManage(step, invitation)) open.delete(id);
}

function markRemoved({ tx, root }: Step, id: string): void {
  tx.partition(namesOf(root).removals(id)).put(id, true);
  tx.put(ROOT_KEY, withChange(root, id));
}

function unknown(what: string): AccessError {
  return new AccessError('not-found', `no ${what} has this id`);
}
