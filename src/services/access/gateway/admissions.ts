import type { Tabring, Transaction } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import { Deferred } from '../../../kit/waiting.ts';
import { AccessError } from '../errors.ts';
import { Rounds } from '../rounds.ts';
import type { Authority } from './authority.ts';
import {
  changedRoot,
  invitationId,
  isOpen,
  namesOf,
  personOf,
  readPerson,
  ROOT_KEY,
  type DeviceRecord,
  type InvitationRecord,
  type PersonRecord,
  type Root,
} from './records.ts';

const DEVICE_COUNT_MAX = 10;
/** Each request uses up to nine keys, and one transaction must have room for all of them. */
const BATCH_COUNT_MAX = 24;

interface Request {
  /** The id of the invitation. */
  readonly id: string;
  readonly device: string;
  readonly signal: AbortSignal;
  readonly done: Deferred<void>;
}

/**
 * Accepts invitations. Each admission writes the root record, so concurrent transactions would abort each other. The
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
  async accept(secret: string, device: string, signal: AbortSignal): Promise<void> {
    const id = await invitationId(this.#ring, secret);
    await sharedTime(this.#ring).ready();
    const done = new Deferred<void>();
    this.#waiting.push({ id, device, signal, done });
    void this.#rounds.next();
    return done.reached;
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
    await Promise.all(batch.map(request => this.#read(tx, root, request)));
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
    const { id, device, signal } = request;
    if (signal.aborted) return new AccessError('aborted', 'the link is closed');
    const root = await this.#authority.rootIn(tx);
    const { known, invitation, person } = await this.#read(tx, root, request);
    if (known) {
      const text = 'this device already has an identity: call client.forget() to get a new one';
      return known.invitation === id && person ? null : new AccessError('already-admitted', text);
    }
    if (!invitation || !person) {
      const text = 'the invitation is unknown, used up, expired or revoked';
      return new AccessError('invalid-invitation', text);
    }
    if (person.devices.length >= DEVICE_COUNT_MAX) {
      const text = `a person has at most ${DEVICE_COUNT_MAX} devices: remove one first`;
      return new AccessError('too-large', text);
    }
    const names = namesOf(root);
    const addedAtMs = sharedTime(this.#ring).now();
    const devices = [...person.devices, { id: device, label: invitation.label, addedAtMs }];
    tx.partition<PersonRecord>(names.people).put(person.id, { ...person, devices });
    tx.put(names.device(device), { person: person.id, invitation: id } satisfies DeviceRecord);
    const open = tx.partition<InvitationRecord>(names.invitations);
    if (invitation.uses > 1) open.put(id, { ...invitation, uses: invitation.uses - 1 });
    else open.delete(id);
    tx.put(ROOT_KEY, changedRoot(root, device));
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
  const issuer = await personOf(tx, root, device);
  return (
    issuer !== undefined && (term === null || (issuer.level === 'admin' && issuer.term === term))
  );
}
