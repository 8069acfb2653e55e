import type { LocalLinksChoice } from '../link/local-links.ts';
import type { Bootstrap } from './bootstrap.ts';
import { BroadcastBootstrap } from './broadcast-bootstrap.ts';
import { CombinedBootstrap } from './combined-bootstrap.ts';
import type { IceCache } from './ice-cache.ts';
import { LateServer } from './late-server.ts';
import { newPageId } from './page-id.ts';
import type { AlwaysOnOptions } from './server-bootstrap.ts';
import { parseSignalingAddress } from './signaling-address.ts';

export type OpenBootstrapOptions = {
  readonly network: string;
  /** Null for tabs of this browser only. */
  readonly signaling: string | null;
  /** Used instead of those that the signaling server provides. */
  readonly iceServers?: readonly RTCIceServer[] | IceCache | null;
  /** When links to tabs of this browser need no WebRTC; 'fallback' by default. */
  readonly localLinks?: LocalLinksChoice;
  /** Null or absent unless this page is an always-on peer. */
  readonly alwaysOn?: AlwaysOnOptions | null;
  /** Called with a text for the log when the server is lost or found again. */
  readonly onTrace?: (text: string) => void;
};

/** The bootstrap of a page. Throws `invalid-argument` if the address is invalid. */
export function openBootstrap(options: OpenBootstrapOptions): Bootstrap {
  const {
    network,
    signaling,
    iceServers = null,
    alwaysOn = null,
    localLinks = 'fallback',
    onTrace = () => {},
  } = options;
  const page = newPageId(); // One id for both, so that a page found twice is one contact.
  if (signaling === null) return new BroadcastBootstrap({ network, page, localLinks });
  parseSignalingAddress(signaling); // Checked now, as the server's client may be loaded later.
  const server = new LateServer({ network, signaling, page, iceServers, alwaysOn, onTrace });
  return new CombinedBootstrap({
    tabs: new BroadcastBootstrap({ network, page, localLinks }),
    server,
  });
}
