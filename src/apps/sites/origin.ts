import type { Tabring } from '../../index.ts';
import { parseUrl } from '../../kit/urls.ts';
import { invalid } from './errors.ts';
import { hashOf, labelOf } from './host/protocol.ts';

const LOOPBACK: ReadonlySet<string> = new Set(['localhost', '127.0.0.1', '[::1]']);

/**
 * The host for development: the page's own server under `*.localhost`, which must serve the host's two files. Empty if
 * the page is not served from this machine.
 */
export function localSitesHost(): string {
  const { protocol, hostname, port } = location;
  return LOOPBACK.has(hostname) ? new URL(`${protocol}//localhost:${port}`).origin : '';
}

/** Throws `invalid-argument` unless sites may run on the subdomains of this host. */
export function checkHost(host: string, applicationHostname: string): URL {
  const url = parseUrl(host);
  const isSecure =
    url?.protocol === 'https:' || (url?.protocol === 'http:' && url.hostname === 'localhost');
  const isOrigin = url && url.href === `${url.origin}/` && parseUrl(`https://a.${url.host}`);
  if (!isOrigin || !isSecure) {
    const example = 'an origin such as https://sites.example.net or http://localhost:8080';
    throw invalid(`host must be ${example}, got ${JSON.stringify(host)}`);
  }
  const sites = `.${url.hostname}`;
  const application = `.${applicationHostname}`;
  const isRelated = sites.endsWith(application) || application.endsWith(sites);
  if (isRelated && url.hostname !== 'localhost') {
    throw invalid(`host must be on another domain than the application, got ${url.origin}`);
  }
  return url;
}

/** The origin of a site on a host, and the key with which its boot page checks that origin. */
export async function siteAddress(
  ring: Pick<Tabring, 'network' | 'storagePrefix'>,
  name: string,
  host: string,
): Promise<{ readonly origin: string; readonly key: string }> {
  const url = checkHost(host, location.hostname);
  const key = await hashOf(ring.storagePrefix ?? ring.network, name.normalize());
  return { origin: `${url.protocol}//${await labelOf(location.origin, key)}.${url.host}`, key };
}
