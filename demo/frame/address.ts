import type { JoinOptions } from 'tabring';
import { version } from './new-version.ts';
import { networkInRoom } from './room.ts';
import { noteObstacle } from './waiting.ts';

export type PageOptions = Pick<
  JoinOptions,
  'network' | 'signaling' | 'store' | 'localLinks' | 'version' | 'onObstacle'
>;

/** The options for `join` from the page's URL: `?room=…&network=…&signaling=…&store=memory&links=always`. */
export function pageOptions(defaultNetwork: string): PageOptions {
  const query = new URLSearchParams(location.search);
  const links = query.get('links');
  return {
    network: query.get('network') || networkInRoom(defaultNetwork),
    signaling: signalingUrl(query.get('signaling')),
    store: query.get('store') === 'memory' ? 'memory' : 'indexeddb',
    // By default the library links tabs of one browser without WebRTC. The demo is meant to show WebRTC.
    localLinks: links === 'always' || links === 'never' ? links : 'fallback',
    version,
    onObstacle: noteObstacle,
  };
}

/** Resolves a relative URL against the page's. Undefined: no signaling server. */
function signalingUrl(given: string | null): string | undefined {
  const url: unknown = given ?? import.meta.env['VITE_SIGNALING'];
  if (typeof url !== 'string' || url === '') return undefined;
  return URL.canParse(url, location.href) ? new URL(url, location.href).href : url;
}

/** Whether a new network gets sample data. `?empty` turns that off. */
export function wantsSamples(): boolean {
  return !new URLSearchParams(location.search).has('empty');
}
