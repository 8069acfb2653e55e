import * as v from 'valibot';
import type { Closing } from '../../kit/closing.ts';
import { asService } from '../../kit/transactions.ts';
import {
  collection,
  type BackgroundOptions,
  type Collection,
  type StoreCallOptions,
} from '../../services/collections/index.ts';
import type { Tabring } from '../../index.ts';
import { DEPTH_MAX, GrantClaims, Hash, type Grant } from './rules.ts';
import type { Tokens } from './tokens.ts';

/** `to` and `expires` only serve the indexes. Decisions use the token's signed claims. */
const Row = v.object({ id: v.string(), to: v.string(), expires: v.number(), token: v.string() });
type Row = v.InferOutput<typeof Row>;

const Revocation = v.object({ grant: Hash });

const revocationKey = (id: string): string => `tabring/grants/revoked/${id}`;

const revokedByRing = new WeakMap<Tabring, Map<string, number>>();

/** The grants and revocations in the ring's store. It verifies all that it reads. */
export class GrantStore {
  readonly #ring: Tabring;
  readonly #tokens: Tokens;
  readonly #rows: Collection<Row>;
  /** The expiry times of grants that this tab has seen revoked. Deleting the record does not revive them here. */
  readonly #revoked: Map<string, number>;

  constructor(ring: Tabring, tokens: Tokens, { onError }: BackgroundOptions) {
    this.#ring = ring;
    this.#tokens = tokens;
    this.#revoked = revokedByRing.get(ring) ?? new Map();
    revokedByRing.set(ring, this.#revoked);
    this.#rows = collection(ring, 'tabring-grants', {
      onError,
      row: Row,
      indexes: { subject: ['to'], expiry: ['expires'] },
    });
  }

  async add({ id, to, expires }: Grant, token: string, options: StoreCallOptions): Promise<void> {
    await this.#rows.put({ id, to, expires, token }, options);
  }

  async get(id: string, options: StoreCallOptions): Promise<Grant | null> {
    const grant = await this.#verify(await this.#rows.get(id, options));
    return grant?.id === id ? grant : null;
  }

  /** The grants listed for a key. A row that is not a validly signed grant to that key gives null. */
  async listFor(key: string, options: StoreCallOptions): Promise<(Grant | null)[]> {
    const rows = await this.#rows.where({ to: key }).all({ ...options, outside: true });
    const grants = await Promise.all(rows.map(row => this.#verify(row)));
    return grants.map(grant => (grant?.to === key ? grant : null));
  }

  /** A grant's ancestors and then the grant. It stops at a missing parent, and one step past the limit. */
  async chainOf(grant: Grant, options: StoreCallOptions): Promise<Grant[]> {
    const chain = [grant];
    for (let id = grant.parent; id !== null && chain.length <= DEPTH_MAX;) {
      const parent = await this.get(id, options);
      if (parent) chain.unshift(parent);
      id = parent?.parent ?? null;
    }
    return chain;
  }

  async revoke({ id, expires }: Grant, options: StoreCallOptions): Promise<void> {
    const signing = this.#tokens.sign('tabring-revocation', { grant: id });
    const { token } = await this.#ring.environment.external(signing);
    await this.#ring.put(revocationKey(id), token, options);
    this.#revoked.set(id, expires);
  }

  /** Whether a grant of a valid chain has been revoked by its issuer, or by an issuer before it. */
  async hasRevoked(chain: readonly Grant[], options: StoreCallOptions): Promise<boolean> {
    const isRevoked = ({ id }: Grant): boolean => this.#revoked.has(id);
    if (chain.some(isRevoked)) return true;
    await Promise.all(
      chain.map(async ({ id, expires }, i) => {
        const token = await this.#ring.get(revocationKey(id), options);
        const verifying = this.#tokens.verify('tabring-revocation', Revocation, token);
        const record = await this.#ring.environment.external(verifying);
        const mayRevoke = chain.slice(0, i + 1).some(({ issuer }) => issuer === record?.signer);
        if (mayRevoke && record?.claims.grant === id) this.#revoked.set(id, expires);
      }),
    );
    return chain.some(isRevoked);
  }

  /** Deletes the grants that expired before this time, with their revocations. */
  async prune(beforeMs: number, options: StoreCallOptions): Promise<number> {
    const rows = await this.#rows.where({ expires: { to: beforeMs } }).all(options);
    for (const { id } of rows) {
      await asService(this.#ring).transaction(async tx => {
        await this.#rows.in(tx).delete(id);
        tx.delete(revocationKey(id));
      }, options);
    }
    for (const [id, expires] of this.#revoked) if (expires < beforeMs) this.#revoked.delete(id);
    return rows.length;
  }

  close(): Closing {
    return this.#rows.close();
  }

  async #verify(row: Row | undefined): Promise<Grant | null> {
    const verifying = this.#tokens.verify('tabring-grant', GrantClaims, row?.token);
    const verified = await this.#ring.environment.external(verifying);
    return verified && toGrant(verified.id, verified.signer, verified.claims);
  }
}

export function toGrant(
  id: string,
  issuer: string,
  { sub, resource, actions, exp, parent }: v.InferOutput<typeof GrantClaims>,
): Grant {
  return { id, issuer, to: sub, resource, actions, expires: Math.round(exp * 1_000), parent };
}
