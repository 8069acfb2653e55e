import { TabringError } from '../core/kernel/errors.ts';
import { checkBuiltIns } from './built-ins.ts';
import type { LocalLinksChoice } from './link/local-links.ts';

/** Throws `unsupported` in a browser that lacks one of the newest platform features that tabring uses, and in a page that has broken an old one. */
export function checkBrowser(): void {
  const features: Readonly<Record<string, unknown>> = {
    'AbortSignal.any': typeof AbortSignal.any,
    'AbortSignal.timeout': typeof AbortSignal.timeout,
    'String.prototype.isWellFormed': typeof ''.isWellFormed,
    'Array.prototype.toSorted': typeof [].toSorted,
  };
  const missing = Object.keys(features).filter(name => features[name] !== 'function');
  if (missing.length === 0) return checkBuiltIns();
  throw new TabringError(
    'unsupported',
    `this browser is too old: it lacks ${missing.join(', ')}. ` +
      'tabring needs Chrome or Edge 116, Firefox 124, Safari 17.4, or a later version',
  );
}

export function hasWebRtc(): boolean {
  return typeof RTCPeerConnection !== 'undefined';
}

/**
 * Throws `unsupported` where a peer could join, but others could not link to it: they would take it for a member, and
 * wait for it in vain. A page without WebRTC needs the tunnels of a signaling server, or local links.
 */
export function checkPlatform(options: {
  readonly localLinks: LocalLinksChoice;
  readonly hasSignaling: boolean;
}): void {
  if (hasWebRtc()) return;
  if (typeof document === 'undefined') {
    throw new TabringError(
      'unsupported',
      'tabring must run in a page: workers and Node have no WebRTC. Join in the page, or use tabring/simulation in tests',
    );
  }
  if (options.hasSignaling) return;
  if (options.localLinks === 'never' || typeof BroadcastChannel === 'undefined') {
    throw new TabringError(
      'unsupported',
      'this browser has no WebRTC, or it is switched off, and there are no local links',
    );
  }
}
