import type { Tabring, Transaction } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import { Deferred } from '../../../kit/waiting.ts';
import { AccessError } from '../errors.ts';
import { Rounds } from '../rounds.ts';
import type { CallOf } from '../protocol/frames.ts';
import type { User } from '../protocol/levels.ts';
import type { Authority, Reading } from './authority.ts';
import {
  GAINS_KEY,
  NO_CHANGES,
  readUser,
  withChange,
  type Changes,
  invitationId,
  isOpen,
  isRemoved,
  namesOf,
  personOf,
  readPerson,
  type DeviceRecord,
  type InvitationRecord,
  type PersonRecord,
  type Root,
} from './records.ts';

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
  readonly #waiting: Request[] = [];
  readonly #rounds = new Rounds(() => this.#admitWaiting());

  constructor(ring: Tabring, authority: Authority) {
    this.#ring = ring;
    this.#authority = authority;
  }

  /** Adds the device to a person. Repeating this costs no use. */
  async accept({ secret, name }: CallOf<'accept'>, caller: Applicant): Promise<void> {
    const { device, signal } = caller;
    const id = await invitationId(this.#ring, secret);
    if (!(await this.#isWorthAPlace(id, caller))) return;
    await sharedTime(this.#ring).ready();
    const done = new Deferred<void>();
    this.#waiting.push({ id, name, device, signal, done });
    void this.#rounds.next();
    return done.reached;
  }

  /** Decides without the shared transaction what cannot admit anybody. False for a call that has already succeeded. */
  async #isWorthAPlace(
    id: string,
    { device, signal, user, reading: { root } }: Applicant,
  ): Promise<boolean> {
    const [ring, names] = [this.#ring, namesOf(root)];
    if (user.id === null && (await ring.partition(names.invitations).get(id, { signal }))) {
      return true;
    }
    // After the invitation, because an earlier attempt of this device may have just used it up.
    const known = await ring.get<DeviceRecord>(names.device(device), { signal });
    if (!known) throw invalidInvitation();
    if (known.invitation !== id || (await readUser(ring, root, device, known.person)).isRemoved) {
      throw alreadyAdmitted();
    }
    return false;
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
    await Promise.all([tx.get(GAINS_KEY), ...batch.map(request => this.#read(tx, root, request))]);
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
    const { id, name, device, signal } = request;
    if (signal.aborted) return new AccessError('aborted', 'the link is closed');
    const root = await this.#authority.rootIn(tx);
    const { known, invitation, person } = await this.#read(tx, root, request);
    if (known) return known.invitation === id && person ? null : alreadyAdmitted();
    if (!invitation || !person) return invalidInvitation();
    if (person.devices.length >= DEVICE_COUNT_MAX) {
      const text = `a person has at most ${DEVICE_COUNT_MAX} devices: remove one first`;
      return new AccessError('too-large', text);
    }
    const names = namesOf(root);
    const addedAtMs = sharedTime(this.#ring).now();
    const devices = [...person.devices, { id: device, label: invitation.label, addedAtMs }];
    tx.partition<PersonRecord>(names.people).put(person.id, {
      ...person,
      ...(name && { name }),
      devices,
    });
    tx.put(names.device(device), { person: person.id, invitation: id } satisfies DeviceRecord);
    const open = tx.partition<InvitationRecord>(names.invitations);
    if (invitation.uses > 1) open.put(id, { ...invitation, uses: invitation.uses - 1 });
    else open.delete(id);
    tx.put(GAINS_KEY, withChange((await tx.get<Changes>(GAINS_KEY)) ?? NO_CHANGES, device));
    return null;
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

async function mayStillInvite(
  tx: Transaction,
  root: Root,
  { device, term }: InvitationRecord,
): Promise<boolean> {
  if (device === null) return true;
  const [record, isGone] = await Promise.all([
    tx.get<DeviceRecord>(namesOf(root).device(device)),
    isRemoved(tx, root, device),
  ]);
  if (!record || (isGone && !record.hasSignedOut)) return false;
  const issuer = await readPerson(tx, root, record.person);
  return (
    issuer !== undefined && (term === null || (issuer.level === 'admin' && issuer.term === term))
  );
}

function invalidInvitation(): AccessError {
  return new AccessError(
    'invalid-invitation',
    'the invitation is unknown, used up, expired or revoked',
  );
}

function alreadyAdmitted(): AccessError {
  return new AccessError(
    'already-admitted',
    'this device already has an identity: call client.forget() to get a new one',
  );
}
