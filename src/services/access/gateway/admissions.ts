import type { Tabring, Transaction } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import { Deferred } from '../../../kit/waiting.ts';
import { AccessError } from '../errors.ts';
import { Rounds } from '../rounds.ts';
import type { CallOf } from '../protocol/frames.ts';
import { groupOfSecret, isPerson, type User } from '../protocol/levels.ts';
import type { Authority, Reading } from './authority.ts';
import { invalidInvitation, join, readApplication, type Attempt } from './group-invitations.ts';
import { noGroups } from './group-registry.ts';
import {
  GAINS_KEY,
  readUser,
  invitationId,
  isOpen,
  mayStillInvite,
  namesOf,
  noteChange,
  personOf,
  readPerson,
  useUp,
  type DeviceRecord,
  type InvitationRecord,
  type PersonRecord,
  type Root,
} from './records.ts';
import { membershipsOf } from './rosters.ts';
import type { Rules } from './rules.ts';

const DEVICE_COUNT_MAX = 10;
/** Each request uses up to ten keys, and one transaction must have room for all of them. */
const BATCH_COUNT_MAX = 24;

/** The link of a device that accepts an invitation. */
interface Applicant {
  readonly device: string;
  readonly user: User;
  readonly reading: Reading;
  readonly signal: AbortSignal;
}

interface Request {
  /** The id of the invitation. */
  readonly id: string;
  /** The group that it leads to; null for the network. */
  readonly group: string | null;
  readonly name: string | undefined;
  readonly device: string;
  readonly signal: AbortSignal;
  readonly done: Deferred<void>;
}

/**
 * Accepts invitations. Each admission writes the record of gains, so concurrent transactions would abort each other. The
 * requests that wait at one gateway therefore share a transaction.
 */
export class Admissions {
  readonly #ring: Tabring;
  readonly #authority: Authority;
  readonly #rules: Rules;
  readonly #waiting: Request[] = [];
  readonly #rounds = new Rounds(() => this.#admitWaiting());

  constructor(ring: Tabring, authority: Authority, rules: Rules) {
    this.#ring = ring;
    this.#authority = authority;
    this.#rules = rules;
  }

  /** Adds the device to a person, or its person to a group. Repeating this costs no use. */
  async accept({ secret, name }: CallOf<'accept'>, caller: Applicant): Promise<void> {
    const { device, signal } = caller;
    const id = await invitationId(this.#ring, secret);
    const group = groupOfSecret(secret);
    const isWorth = group ? this.#mayJoin(id, group, caller) : this.#isWorthAPlace(id, caller);
    if (!(await isWorth)) return;
    await sharedTime(this.#ring).ready();
    const done = new Deferred<void>();
    this.#waiting.push({ id, group, name, device, signal, done });
    void this.#rounds.next();
    return done.reached;
  }

  /** Decides without the shared transaction what cannot admit anybody. False for a call that has already succeeded. */
  async #isWorthAPlace(
    id: string,
    { device, signal, user, reading: { root } }: Applicant,
  ): Promise<boolean> {
    const ring = this.#ring;
    const names = namesOf(root);
    const mayGain = user.level === 'visitor' && !user.isRemoved;
    if (mayGain && (await ring.partition(names.invitations).get(id, { signal }))) {
      return true;
    }
    // After the invitation, because an earlier attempt of this device may have just used it up.
    const known = await ring.get<DeviceRecord>(names.device(device), { signal });
    if (!known) throw invalidInvitation();
    const [person, { isRemoved }] = await Promise.all([
      readPerson(ring, root, known.person),
      readUser(ring, root, device, known.person),
    ]);
    if (!isRemoved && [known.invitation, person?.invitation].includes(id)) return false;
    throw person?.level === 'visitor' && !isRemoved ? invalidInvitation() : alreadyAdmitted();
  }

  /** The same for an invitation to a group. */
  async #mayJoin(id: string, group: string, applicant: Applicant): Promise<boolean> {
    const ring = this.#ring;
    const { device, signal, reading } = applicant;
    const { root } = reading;
    if (!this.#rules.hasGroups) throw noGroups();
    if (await ring.partition(namesOf(root).groupInvitations(group)).get(id, { signal })) {
      return true;
    }
    const user = await readUser(ring, root, device, applicant.user.id);
    const own = isPerson(user) && (await membershipsOf(ring, root, String(user.id))).get(group);
    if (own && own.invitation === id) return false;
    throw invalidInvitation();
  }

  async #admitWaiting(): Promise<void> {
    const batch = this.#waiting.splice(0, BATCH_COUNT_MAX);
    if (this.#waiting.length > 0) void this.#rounds.next();
    try {
      const refusals = await this.#authority.change(tx => this.#admitAll(tx, batch), {});
      for (const request of batch) {
        if (refusals.has(request)) request.done.fail(refusals.get(request));
        else request.done.reach();
      }
    } catch (error) {
      for (const { done } of batch) done.fail(error);
    }
  }

  async #admitAll(tx: Transaction, batch: readonly Request[]): Promise<Map<Request, AccessError>> {
    const root = await this.#authority.rootIn(tx);
    // The transaction keeps what it has read, so the loop takes no further round trips.
    const read = async (request: Request): Promise<unknown> => {
      const { id, group, device } = request;
      if (!group) return this.#read(tx, root, request);
      const person = await personOf(tx, root, device);
      return readApplication(this.#attempt(tx, root), { id, group, person });
    };
    await Promise.all([tx.get(GAINS_KEY), ...batch.map(read)]);
    const refusals = new Map<Request, AccessError>();
    for (const request of batch) {
      const refusal = await this.#admit(tx, request);
      if (refusal) refusals.set(request, refusal);
    }
    return refusals;
  }

  /** `person` is the one that the device has, or that a valid invitation gives it. */
  async #read(tx: Transaction, root: Root, { id, device }: Request) {
    const names = namesOf(root);
    const [known, invitation] = await Promise.all([
      tx.get<DeviceRecord>(names.device(device)),
      tx.partition<InvitationRecord>(names.invitations).get(id),
    ]);
    const person = await (known
      ? personOf(tx, root, device)
      : invitation && this.#invited(tx, root, invitation));
    return { known, invitation, person };
  }

  /** Writes nothing if it returns a refusal. */
  async #admit(tx: Transaction, request: Request): Promise<AccessError | null> {
    const { id, group, signal } = request;
    if (signal.aborted) return new AccessError('aborted', 'the link is closed');
    const root = await this.#authority.rootIn(tx);
    if (group) return this.#join(this.#attempt(tx, root), request, group);
    const { known, invitation, person } = await this.#read(tx, root, request);
    if (known && person && [known.invitation, person.invitation].includes(id)) return null;
    if (known && person?.level === 'visitor') {
      return this.#promote(tx, root, request, { person, invitation });
    }
    if (known) return alreadyAdmitted();
    if (!invitation || !person) return invalidInvitation();
    if (person.devices.length >= DEVICE_COUNT_MAX) {
      const text = `a person has at most ${DEVICE_COUNT_MAX} devices: remove one first`;
      return new AccessError('too-large', text);
    }
    useUp(tx, namesOf(root).invitations, invitation);
    await this.#addDevice(this.#attempt(tx, root), request, person, invitation.label);
    return null;
  }

  /** A newcomer keeps its id and its groups when it is invited to the network. */
  async #promote(
    tx: Transaction,
    root: Root,
    { name }: Request,
    { person, invitation }: { person: PersonRecord; invitation: InvitationRecord | undefined },
  ): Promise<AccessError | null> {
    if (!invitation || !(await this.#invited(tx, root, invitation))) return invalidInvitation();
    const { id, level, label } = invitation;
    if (level === null) return alreadyAdmitted();
    const names = namesOf(root);
    // `person` also names the device.
    const stored = (await readPerson(tx, root, person.id)) as PersonRecord;
    tx.partition<PersonRecord>(names.people).put(person.id, {
      ...stored,
      level,
      invitation: id,
      ...(label && { label }),
      ...(name && { name }),
    });
    useUp(tx, names.invitations, invitation);
    await noteChange(tx, person.id);
    return null;
  }

  async #join(attempt: Attempt, request: Request, group: string): Promise<AccessError | null> {
    const { tx, root } = attempt;
    const { id, device } = request;
    const [known, before] = await Promise.all([
      tx.get(namesOf(root).device(device)),
      personOf(tx, root, device),
    ]);
    if (known && !before) return alreadyAdmitted();
    const person = await join(attempt, { id, group, person: before }, this.#rules.takesNewcomers);
    if (person instanceof AccessError) return person;
    if (!before) await this.#addDevice(attempt, request, person, person.label);
    return null;
  }

  #attempt(tx: Transaction, root: Root): Attempt {
    return { tx, root, nowMs: sharedTime(this.#ring).now(), environment: this.#ring.environment };
  }

  async #addDevice(
    { tx, root, nowMs }: Attempt,
    { id, group, name, device }: Request,
    person: PersonRecord,
    label: string,
  ): Promise<void> {
    const names = namesOf(root);
    const devices = [...person.devices, { id: device, label, addedAtMs: nowMs }];
    tx.partition<PersonRecord>(names.people).put(person.id, {
      ...person,
      ...(name && { name }),
      devices,
    });
    const record: DeviceRecord = { person: person.id, invitation: id, ...(group && { group }) };
    tx.put(names.device(device), record);
    await noteChange(tx, device);
  }

  /** Undefined if the invitation is no longer valid. */
  async #invited(
    tx: Transaction,
    root: Root,
    invitation: InvitationRecord,
  ): Promise<PersonRecord | undefined> {
    const isValid =
      isOpen(invitation, root, sharedTime(this.#ring).now()) &&
      (await mayStillInvite(tx, root, invitation));
    if (!isValid) return undefined;
    const { person, level, label } = invitation;
    if (level === null) return readPerson(tx, root, person ?? '');
    const id = randomHex(this.#ring.environment, 16);
    return { id, level, label, invitation: invitation.id, term: 0, devices: [] };
  }
}

function alreadyAdmitted(): AccessError {
  return new AccessError(
    'already-admitted',
    'this device already has an identity: call client.forget() to get a new one',
  );
}
