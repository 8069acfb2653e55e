import * as v from 'valibot';
import { checks } from './errors.ts';

/** The longest chain of grants, from the owner's to the last. */
export const DEPTH_MAX = 8;
/** A grant is accepted for this long after it expires, because clocks differ. */
export const SKEW_MS = 60_000;

const HASH = /^[\w-]{43}$/;

export const Hash = v.pipe(v.string(), v.regex(HASH));
export const Resource = v.pipe(v.string(), v.maxBytes(1_024), v.check(isResource));
export const Action = v.pipe(v.string(), v.minLength(1), v.maxBytes(64));
export const Actions = v.pipe(v.array(Action), v.minLength(1), v.maxLength(16));

/** The payload of a grant. `sub` and `exp` are those of JWT, so `exp` is in seconds. */
export const GrantClaims = v.object({
  sub: Hash,
  resource: Resource,
  actions: Actions,
  exp: v.pipe(v.number(), v.finite()),
  parent: v.nullable(Hash),
});

/** A signed permission. */
export interface Grant {
  readonly id: string;
  /** The key that signed it. */
  readonly issuer: string;
  /** The key that it permits to act. */
  readonly to: string;
  /** It covers this resource and all below it. */
  readonly resource: string;
  readonly actions: readonly string[];
  /** In milliseconds since the epoch. */
  readonly expires: number;
  /** The id of the grant that it delegates, or null if the owner issued it. */
  readonly parent: string | null;
}

/**
 * Why a request is denied.
 * - `no-grant`: the key has no grant for this action and resource.
 * - `forged`: a signature is wrong, or the chain does not lead to the owner.
 * - `widened`: a grant gives more than its parent.
 * - `too-deep`: the chain has more than 8 grants.
 * - `expired`: the grant has expired.
 * - `revoked`: a grant of the chain is revoked.
 */
export type Denial = 'no-grant' | 'forged' | 'widened' | 'too-deep' | 'expired' | 'revoked';

function isResource(text: string): boolean {
  const [owner = '', ...segments] = text.split('/');
  return HASH.test(owner) && segments.every(segment => !['', '.', '..'].includes(segment));
}

export function ownerOf(resource: string): string {
  return resource.split('/', 1)[0] ?? '';
}

export function covers(grant: Grant, action: string, resource: string): boolean {
  return grant.actions.includes(action) && `${resource}/`.startsWith(`${grant.resource}/`);
}

/** Checks a chain that starts with the owner's grant. Signatures and revocations are not its concern. */
export function faultOf(chain: readonly Grant[], nowMs: number): Denial | null {
  if (chain.length > DEPTH_MAX) return 'too-deep';
  for (const [i, grant] of chain.entries()) {
    const parent = chain[i - 1];
    if (grant.parent !== (parent?.id ?? null)) return 'forged';
    if (grant.issuer !== (parent?.to ?? ownerOf(grant.resource))) return 'forged';
    if (parent && !narrows(grant, parent)) return 'widened';
  }
  return chain.some(({ expires }) => nowMs > expires + SKEW_MS) ? 'expired' : null;
}

function narrows({ actions, resource, expires }: Grant, parent: Grant): boolean {
  return expires <= parent.expires && actions.every(action => covers(parent, action, resource));
}

const EXPECTED = new Map<unknown, string>([
  [Hash, 'a hash of 43 characters, such as grants.key or grant.id'],
  [Resource, "the owner's key and a path without empty, '.' or '..' segments, up to 1,024 bytes"],
  [Action, 'a string of 1 to 64 bytes'],
  [Actions, 'an array of 1 to 16 strings of 1 to 64 bytes'],
]);

export function checkArgument(name: string, schema: v.GenericSchema, value: unknown): void {
  if (v.safeParse(schema, value, { abortEarly: true }).success) return;
  throw checks.refusal(name, EXPECTED.get(schema) ?? 'valid', value);
}
