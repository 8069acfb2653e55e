import { describe } from '../../../kit/checks.ts';
import { TabringError } from '../../../kit/errors.ts';
import { parseUrl } from '../../../kit/urls.ts';

const LOOPBACK = /^(127(\.\d+){3}|\[::1\]|(.+\.)?localhost)$/;

/**
 * The URL of a WebSocket gateway in its normal form, which both ends sign. Only TLS protects the frames after the
 * handshake, so `ws:` is refused for other machines. Throws `invalid-argument`.
 */
export function checkClientsUrl(name: string, text: unknown): string {
  const url = typeof text === 'string' ? parseUrl(text) : null;
  const isSafe =
    url?.protocol === 'wss:' || (url?.protocol === 'ws:' && LOOPBACK.test(url.hostname));
  if (url && isSafe && url.username + url.password === '' && !url.href.includes('#')) {
    return url.href;
  }
  const expected = 'a wss: URL, or ws: on this machine, without a password or a fragment';
  throw new TabringError('invalid-argument', `${name} must be ${expected}, got ${describe(text)}`);
}
