import { parseUrl } from '../../kit/urls.ts';
import { checks } from './errors.ts';

/** `Accept`, and the headers that the browser adds. A request with any other is not shared. */
const PLAIN_HEADER = /^(accept|origin|user-agent|sec-.*)$/;

/** Destinations that never run what they load. */
const PASSIVE_DESTINATIONS = new Set(['', 'audio', 'font', 'image', 'json', 'track', 'video']);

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

/** Whether the response to this request is the same for every user, and may come from another browser. */
export function isShareable(request: Request, prefixes: readonly string[]): boolean {
  return (
    request.method === 'GET' &&
    request.mode === 'cors' &&
    request.cache === 'default' &&
    request.redirect === 'follow' &&
    !hasCredentials(request) &&
    prefixes.some(prefix => request.url.startsWith(prefix)) &&
    [...request.headers.keys()].every(name => PLAIN_HEADER.test(name)) &&
    (PASSIVE_DESTINATIONS.has(request.destination) || request.integrity !== '')
  );
}
