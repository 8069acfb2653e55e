import { useCallback, useSyncExternalStore } from 'react';
import type { Links, LinksState } from '../services/links/index.ts';

/** What a server renders, and what the page shows until it is hydrated. */
const UNREAD: LinksState = {
  groups: [],
  name: '',
  id: '',
  ids: [],
  isPaired: false,
  hasPasskey: false,
  hasLostPairing: false,
  error: null,
};

/**
 * The state of a list from `openLinks`. The component renders again when it changes. On a server it is empty.
 *
 * ```tsx
 * const { groups, name } = useLinks(links);
 * ```
 */
export function useLinks(links: Links): LinksState {
  const listen = useCallback((listener: () => void) => links.subscribe(listener), [links]);
  return useSyncExternalStore(
    listen,
    () => links.state,
    () => UNREAD,
  );
}
