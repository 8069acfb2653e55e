import { type Closing, Resource } from '../../kit/closing.ts';
import { sharedTime, type SharedTime } from '../../kit/time/index.ts';
import { reportOutsideWrite } from '../../kit/transactions.ts';
import { withTimeout, type WaitOptions } from '../../kit/waiting.ts';
import { trackWrite } from '../../kit/writes.ts';
import type { BackgroundOptions, StoreCallOptions } from '../../services/collections/index.ts';
import { base64url } from 'jose';
import * as v from 'valibot';
import type { Challenge, FileId, SharingOptions } from '../../services/files/index.ts';
import { TabringError, type Tabring } from '../../index.ts';
import { GrantStore, toGrant } from './grant-store.ts';
import { checks, GrantError } from './errors.ts';
import { storedKeys } from './keys.ts';
import {
  Action,
  Actions,
  checkArgument,
  covers,
  DEPTH_MAX,
  faultOf,
  Hash,
  ownerOf,
  Resource as ResourceName,
  type Denial,
  type Grant,
} from './rules.ts';
import { Tokens } from './tokens.ts';

/** Expired grants are kept this long, so that `check` can say why it denies. */
const EXPIRED_KEPT_MS = 86_400_000;

const ISSUE_FAULTS: Readonly<Record<Denial, string>> = {
  'no-grant': 'the parent grant does not exist',
  forged: "the issuer must be the resource's owner, or pass a valid grant to its own key as parent",
  widened: "a grant must not exceed its parent's resource, actions or expiry",
  'too-deep': `a chain must not have more than ${DEPTH_MAX} grants`,
  expired: 'the parent grant has expired',
  revoked: 'the parent grant has been revoked',
};

/** Options of `openGrants`. */
export interface GrantsOptions extends BackgroundOptions, WaitOptions {
  /** An Ed25519 key pair. By default all tabs of a browser share one for the network, in IndexedDB. */
  readonly keys?: CryptoKeyPair;
}

/** What `Grants.issue` signs. */
export interface GrantTerms {
  /** The receiver's `Grants.key`. */
  readonly to: string;
  /** The owner's key, optionally followed by a path: `${grants.key}/photos/2027`. */
  readonly resource: string;
  /** Names of your choice, such as `read`. */
  readonly actions: readonly string[];
  /** A `Date`, or milliseconds since the epoch. */
  readonly expires: Date | number;
  /** The own grant that is delegated, or its id. The owner needs none. */
  readonly parent?: Grant | string;
}

/** The result of `Grants.check`. Treat `unknown` as denied: the ring could not be read. */
export type Decision =
  | { readonly status: 'allowed'; readonly chain: readonly Grant[] }
  | { readonly status: 'denied'; readonly reason: Denial }
  | { readonly status: 'unknown'; readonly cause: unknown };

/** Opens the grants of a ring with this browser's key. */
export async function openGrants(ring: Tabring, options: GrantsOptions = {}): Promise<Grants> {
  const { environment } = checks.ring(ring);
  const { keys, onError } = checks.wait(options);
  checks.optional('function', { onError });
  return withTimeout(environment, options, GrantError, async () => {
    const pair = keys ?? (await environment.external(storedKeys(ring)));
    if (pair.privateKey?.algorithm?.name !== 'Ed25519' || !pair.publicKey) {
      throw checks.refusal('keys', 'an Ed25519 CryptoKeyPair', keys);
    }
    return new Grants(ring, await environment.external(Tokens.create(ring.network, pair)), options);
  });
}

/** Issues, revokes and checks signed permissions. Created by `openGrants`. */
export class Grants extends Resource {
  /** The hash of the own public key. Others issue grants to it, and own resources start with it. */
  readonly key: string;
  readonly #ring: Tabring;
  readonly #tokens: Tokens;
  readonly #store: GrantStore;

  /** Use `openGrants`. */
  constructor(ring: Tabring, tokens: Tokens, options: BackgroundOptions = {}) {
    super();
    this.key = tokens.key;
    this.#ring = ring;
    this.#tokens = tokens;
    this.#store = new GrantStore(ring, tokens, options);
  }

  /** Signs and stores a grant. Rejects with `not-allowed` if `check` would not accept it. */
  async issue(terms: GrantTerms, options: StoreCallOptions = {}): Promise<Grant> {
    reportOutsideWrite('grants.issue');
    return trackWrite(this.#ring, async () => {
      const { environment } = this.#ring;
      const claims = claimsOf(terms, (await this.#readyTime(options)).now());
      // Without a random `jti`, equal terms would repeat the id of a revoked grant.
      const jti = base64url.encode(environment.randomBytes(new Uint8Array(12)));
      const signing = this.#tokens.sign('tabring-grant', { ...claims, jti });
      const { id, token } = await environment.external(signing);
      const grant = toGrant(id, this.key, claims);
      const decision = await this.#judge(grant, options);
      if (decision.status === 'denied') {
        throw new GrantError('not-allowed', ISSUE_FAULTS[decision.reason]);
      }
      await this.#store.add(grant, token, options);
      return grant;
    });
  }

  /** Revokes a grant, and so all that were delegated from it. Any issuer of its chain may do this. */
  async revoke(grant: Grant | string, options: StoreCallOptions = {}): Promise<void> {
    reportOutsideWrite('grants.revoke');
    return trackWrite(this.#ring, async () => {
      const id = idOf('grant', grant);
      const stored = await this.#store.get(id, options);
      if (!stored) throw new GrantError('not-found', `no grant has the id ${id}`);
      const chain = await this.#store.chainOf(stored, options);
      if (!chain.some(({ issuer }) => issuer === this.key)) {
        throw new GrantError('not-allowed', "only an issuer in a grant's chain may revoke it");
      }
      await this.#store.revoke(stored, options);
    });
  }

  /** Decides whether a key may do this action. It sees every revocation that completed before the call. */
  async check(
    key: string,
    action: string,
    resource: string,
    options: StoreCallOptions = {},
  ): Promise<Decision> {
    checkArgument('key', Hash, key);
    checkArgument('action', Action, action);
    checkArgument('resource', ResourceName, resource);
    try {
      if (key === ownerOf(resource)) return { status: 'allowed', chain: [] };
      const listed = await this.#store.listFor(key, options);
      let reason: Denial = listed.includes(null) ? 'forged' : 'no-grant';
      // The grant that expires last is judged last, and so gives the reason.
      const grants = listed.filter(grant => grant !== null).sort((a, b) => a.expires - b.expires);
      for (const grant of grants.filter(each => covers(each, action, resource))) {
        const decision = await this.#judge(grant, options);
        if (decision.status === 'allowed') return decision;
        ({ reason } = decision);
      }
      return { status: 'denied', reason };
    } catch (cause) {
      return { status: 'unknown', cause };
    }
  }

  /** The grants to a key that are valid now; by default those to the own key. */
  async list(key: string = this.key, options: StoreCallOptions = {}): Promise<Grant[]> {
    checkArgument('key', Hash, key);
    const grants = (await this.#store.listFor(key, options)).filter(grant => grant !== null);
    const decisions = await Promise.all(grants.map(grant => this.#judge(grant, options)));
    return grants.filter((_, i) => decisions[i]?.status === 'allowed');
  }

  /** Signs a challenge, to show its `holder` that this tab has the key. */
  async prove({ id, reader, holder, nonce }: Challenge): Promise<string> {
    if (reader !== this.#ring.id) {
      throw new GrantError('invalid-argument', "the challenge's reader must be this tab's peer id");
    }
    const signing = this.#tokens.sign('tabring-proof', { id, reader, holder, nonce });
    return (await this.#ring.environment.external(signing)).token;
  }

  /** Returns the key that signed exactly this challenge, or null. */
  async identify(challenge: Challenge, proof: string | null): Promise<string | null> {
    const schema = v.object({
      id: v.literal(challenge.id),
      reader: v.literal(challenge.reader),
      holder: v.literal(challenge.holder),
      nonce: v.literal(challenge.nonce),
    });
    const verifying = this.#tokens.verify('tabring-proof', schema, proof);
    return (await this.#ring.environment.external(verifying))?.signer ?? null;
  }

  /**
   * Options for `openFiles`: this tab gives a file only to keys that may `read` its resource, and proves its own key
   * to other holders. `resourceOf` returns null for a public file.
   */
  guard(
    resourceOf: (id: FileId) => string | null | Promise<string | null>,
  ): Required<Pick<SharingOptions, 'authorize' | 'prove'>> {
    checks.type('resourceOf', resourceOf, 'function');
    return {
      prove: challenge => this.prove(challenge),
      authorize: async request => {
        const resource = await resourceOf(request.id);
        if (resource === null) return true;
        const key = await this.identify(request, request.proof);
        return key !== null && (await this.check(key, 'read', resource)).status === 'allowed';
      },
    };
  }

  /** Deletes the grants that expired more than a day ago, and returns their number. */
  async prune(options: StoreCallOptions = {}): Promise<number> {
    reportOutsideWrite('grants.prune');
    return trackWrite(this.#ring, async () => {
      const cutoffMs = (await this.#readyTime(options)).cutoff(EXPIRED_KEPT_MS);
      return this.#store.prune(Math.max(cutoffMs, Number.MIN_SAFE_INTEGER), options);
    });
  }

  /** Stops background work. A later call starts it again, as with a collection. */
  close(): Closing {
    return this.#store.close();
  }

  async #readyTime(options: StoreCallOptions): Promise<SharedTime> {
    const { environment } = this.#ring;
    const time = sharedTime(this.#ring);
    await withTimeout(environment, checks.wait(options), TabringError, () => time.ready());
    return time;
  }

  async #judge(
    grant: Grant,
    options: StoreCallOptions,
  ): Promise<Exclude<Decision, { status: 'unknown' }>> {
    const chain = await this.#store.chainOf(grant, options);
    const fault = faultOf(chain, (await this.#readyTime(options)).now());
    if (fault) return { status: 'denied', reason: fault };
    const isRevoked = await this.#store.hasRevoked(chain, options);
    return isRevoked ? { status: 'denied', reason: 'revoked' } : { status: 'allowed', chain };
  }
}

function idOf(name: string, grant: Grant | string): string {
  const id = typeof grant === 'string' ? grant : grant?.id;
  checkArgument(name, Hash, id);
  return id;
}

function claimsOf(terms: GrantTerms, nowMs: number): Parameters<typeof toGrant>[2] {
  checkArgument('to', Hash, terms?.to);
  const { to, resource, actions, expires, parent } = terms;
  checkArgument('resource', ResourceName, resource);
  checkArgument('actions', Actions, actions);
  const expiresMs = expires instanceof Date ? expires.getTime() : expires;
  if (!Number.isFinite(expiresMs) || expiresMs <= nowMs) {
    const text = `expires must be a future Date or time in ms since the epoch, got ${String(expires)}`;
    throw new GrantError('invalid-argument', text);
  }
  return {
    sub: to,
    resource,
    actions: [...actions],
    exp: Math.round(expiresMs) / 1_000,
    parent: parent === undefined ? null : idOf('parent', parent),
  };
}
