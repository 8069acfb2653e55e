import { toHex } from '../../../kit/bytes.ts';
import { parseUrl } from '../../../kit/urls.ts';

/** The two files of a host. A site cannot have files of these names in its root. */
export const BOOT_PAGE = 'tabring-site.html';
export const SITE_WORKER = 'tabring-site-worker.js';

/** From the boot page to its parent or its opener, which answers with a `Welcome`. */
export const READY = 'tabring.site.ready';

/** From the application to the boot page, with the port for the site's requests. */
export interface Welcome {
  /** Identifies the network and the site. */
  readonly key: string;
  /** The first page, beginning with a slash. */
  readonly path: string;
}

/** From the boot page over the port, beside the service worker's requests. */
export type BootReport =
  | { readonly type: 'shown' }
  | { readonly type: 'failed'; readonly message: string };

/** The first 128 bits of the SHA-256 hash of the texts, which fit into one label of a host name. */
export async function hashOf(...texts: readonly string[]): Promise<string> {
  const bytes = new TextEncoder().encode(JSON.stringify(texts));
  return toHex(new Uint8Array(await crypto.subtle.digest('SHA-256', bytes), 0, 16));
}

/**
 * The first label of a site's host name. It depends on the application's origin, so that the boot page can check who
 * has framed it. Otherwise one site could frame the boot page of another, and run its own code in that origin.
 */
export function labelOf(applicationOrigin: string, key: string): Promise<string> {
  return hashOf(applicationOrigin, key);
}

/** The version that the URL of a boot page names; null for any other URL. */
export function versionOfBootPage(url: string): string | null {
  const parsed = parseUrl(url);
  return parsed?.pathname === `/${BOOT_PAGE}` ? parsed.searchParams.get('version') : null;
}
