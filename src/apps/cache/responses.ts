import CachePolicy from 'http-cache-semantics';
import { digestOf } from './directory.ts';

export const BODY_BYTES_MAX = 64 * 2 ** 20;

/** The headers that are shared with a body. */
const SHARED_HEADERS = new Set([
  'cache-control',
  'content-language',
  'content-type',
  'etag',
  'last-modified',
]);
const HEADER_LENGTH_MAX = 256;

/**
 * Each value of `Accept` has its own entry. A decoded body does not depend on `Accept-Encoding`, and all browsers of a
 * ring send the same `Origin`.
 */
const HARMLESS_VARY = new Set(['', 'accept', 'accept-encoding', 'origin']);

/** Types that a page may run or render as code. A response without a type could be any of them. */
const ACTIVE_TYPE = /script|css|html|xml|wasm|pdf|^\s*$/i;

/** A clock that is ahead by more than this does not make its entries last longer. */
const SKEW_MS = 5_000;

/** The audience of a response that is known to be the same for all browsers. */
const EVERYBODY = '*';

/** When a response was made and when it becomes stale, in milliseconds since the epoch. */
export interface Freshness {
  readonly bornAt: number;
  readonly expiresAt: number;
}

/** How long a shared cache may use the response, by RFC 9111; null if it may not. Only explicit lifetimes count. */
export function freshnessOf(response: Response, requestedAt: number): Freshness | null {
  const { status, redirected, headers } = response;
  const vary = (headers.get('vary') ?? '').toLowerCase().split(',');
  if (status !== 200 || redirected) return null;
  if (!vary.every(name => HARMLESS_VARY.has(name.trim()))) return null;
  if (Number(headers.get('content-length')) > BODY_BYTES_MAX) return null;
  // Either header can show that the response is old, whatever the other one says.
  if (!isKnown(response, 'date') || !isKnown(response, 'age')) return null;
  const sentAt = Date.parse(headers.get('date') ?? '');
  const policy = new CachePolicy(
    { headers: {} },
    {
      status,
      headers: {
        date: new Date(requestedAt).toUTCString(),
        ...Object.fromEntries(headers),
        'cache-control': (headers.get('cache-control') ?? '').toLowerCase(),
      },
    },
    { shared: true, cacheHeuristic: 0, immutableMinTimeToLive: 0 },
  );
  const ageMs = Math.max(0, Number(headers.get('age')) * 1000 || 0, requestedAt - sentAt || 0);
  const bornAt = requestedAt - ageMs;
  const expiresAt = bornAt + policy.maxAge() * 1000;
  const isFinite = Number.isFinite(expiresAt);
  return policy.storable() && isFinite && expiresAt > requestedAt ? { bornAt, expiresAt } : null;
}

/**
 * Whether a header is visible, or known to be missing. Under CORS, a hidden header looks like a missing one, unless the
 * list of exposed headers is visible too.
 */
function isKnown({ type, headers }: Response, name: string): boolean {
  if (type !== 'cors' || headers.has(name)) return true;

  const exposed = (headers.get('access-control-expose-headers') ?? '').toLowerCase().split(',');
  return exposed.some(each => ['*', name].includes(each.trim()));
}

/** The browsers that may use a response. If its `Vary` may be hidden, only those that would send the same headers as this one. */
export function audienceOf(response: Response): string {
  return isKnown(response, 'vary') ? EVERYBODY : ownAudience();
}

/** Whether this browser may use an entry. An entry without an audience was never judged. */
export function isInAudience(audience: string | undefined): boolean {
  return audience === EVERYBODY || audience === ownAudience();
}

/** Stands for the headers that differ among browsers: `Accept-Language`, and `User-Agent` with its hints. */
function ownAudience(): string {
  const { languages, userAgent } = globalThis.navigator ?? {};
  return digestOf(JSON.stringify([languages, userAgent]));
}

export function isFresh({ bornAt, expiresAt }: Freshness, now: number): boolean {
  return now >= bornAt - SKEW_MS && now < expiresAt;
}

/** Applied when a response is stored, and again when it is read, because any member can write an entry. */
export function sharedHeaders(
  headers: Iterable<readonly [string, string]>,
): Record<string, string> {
  const shared = [...headers].filter(
    ([name, value]) =>
      SHARED_HEADERS.has(name) && value.length <= HEADER_LENGTH_MAX && /^[ -~]*$/.test(value),
  );
  return Object.fromEntries(shared);
}

/** Whether a body with these headers needs an `integrity` value to be taken from a peer. */
export function isActive(headers: Readonly<Record<string, string>>): boolean {
  return ACTIVE_TYPE.test(sharedHeaders(Object.entries(headers))['content-type'] ?? '');
}
