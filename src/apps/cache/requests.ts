import { parseUrl } from '../../kit/urls.ts';
import { checks } from './errors.ts';

/** `Accept`, and the headers that the browser adds. A request with any other is not shared. */
const PLAIN_HEADER = /^(accept|origin|user-agent|sec-.*)$/;

/** Destinations that never run what they load. */
const PASSIVE_DESTINATIONS = new Set(['', 'audio', 'font', 'image', 'json', 'track', 'video']);

/** Methods that do not change a resource. */
const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS']);

/** The absolute form of each prefix. Throws `invalid-argument`. */
export function checkPrefixes(prefixes: readonly string[]): string[] {
  if (!Array.isArray(prefixes) || prefixes.length === 0) {
    throw checks.refusal('prefixes', 'an array of at least one URL', prefixes);
  }
  const base = globalThis.location?.href;
  return prefixes.map((prefix: unknown) => {
    const url = typeof prefix === 'string' ? parseUrl(prefix, base) : null;
    if (url?.protocol === 'https:' || url?.protocol === 'http:') return url.href;
    throw checks.refusal('a prefix', 'an http or https URL', prefix);
  });
}

/** The request's `Accept` header; null if it is the one that `fetch` sends by default. */
export function acceptOf({ headers }: Request): string | null {
  const accept = headers.get('accept');
  return accept === '*/*' ? null : accept;
}

/** Whether the request would send cookies. */
function hasCredentials({ credentials, url }: Request): boolean {
  if (credentials !== 'same-origin') return credentials === 'include';
  return new URL(url).origin === globalThis.location?.origin;
}

export function isUnder(prefixes: readonly string[], url: string): boolean {
  return prefixes.some(prefix => url.startsWith(prefix));
}

/** Whether the request may change its resource. */
export function isUnsafe({ method }: Request): boolean {
  return !SAFE_METHODS.has(method);
}

/**
 * The URLs whose stored responses a request has made out of date: by a change (RFC 9111, section 4.4), or by fetching a
 * newer response. A request that has failed may still have reached the origin.
 */
export function outdatedBy(request: Request, response: Response | undefined): string[] {
  const { url, method, cache } = request;
  const isRefresh = method === 'GET' && (cache === 'reload' || cache === 'no-cache');
  if (isRefresh && response) return [url];
  if (!isUnsafe(request)) return [];

  const locations = ['location', 'content-location'].map(name => response?.headers.get(name));
  const named = [response?.url, ...locations].map(text => (text ? parseUrl(text, url) : null));
  const { origin } = new URL(url);
  return [...new Set([url, ...named.flatMap(each => (each?.origin === origin ? each.href : []))])];
}

/** Whether the response to this request is the same for every user, and may come from another browser. */
export function isShareable(request: Request, prefixes: readonly string[]): boolean {
  return (
    request.method === 'GET' &&
    request.mode === 'cors' &&
    request.cache === 'default' &&
    request.redirect === 'follow' &&
    !hasCredentials(request) &&
    isUnder(prefixes, request.url) &&
    [...request.headers.keys()].every(name => PLAIN_HEADER.test(name)) &&
    (PASSIVE_DESTINATIONS.has(request.destination) || request.integrity !== '')
  );
}
