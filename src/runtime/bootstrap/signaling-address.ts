import { TabringError } from '../../core/kernel/errors.ts';

/** A signaling server's address, and its parts as peerjs needs them. */
export type SignalingAddress = {
  /** The base URL, without a slash at its end. */
  readonly url: string;
  readonly host: string;
  readonly port: number;
  readonly path: string;
  readonly secure: boolean;
};

/**
 * Parses an address, absolute or relative to the page's own. Throws `invalid-argument`, and never falls back to
 * another server.
 */
export function parseSignalingAddress(text: string): SignalingAddress {
  const url = resolve(text);
  const isHttp = url?.protocol === 'http:' || url?.protocol === 'https:';
  // `fetch` refuses URLs with credentials.
  if (url === null || !isHttp || url.hostname === '' || url.username + url.password !== '') {
    const shown = JSON.stringify(text.slice(0, 80));
    throw new TabringError(
      'invalid-argument',
      `signaling must be an http(s) address, got ${shown}`,
    );
  }
  const secure = url.protocol === 'https:';
  const path = url.pathname.replace(/\/+$/, '');
  return {
    url: url.origin + path,
    host: url.hostname,
    port: url.port === '' ? (secure ? 443 : 80) : Number(url.port),
    path: `${path}/`,
    secure,
  };
}

function resolve(text: string): URL | null {
  try {
    return new URL(text, typeof location === 'undefined' ? undefined : location.href);
  } catch {
    return null;
  }
}
