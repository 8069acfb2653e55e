import { useCallback, useSyncExternalStore } from 'react';
import type { Member, Presence } from '../services/collections/index.ts';

const NOBODY: readonly never[] = [];

/**
 * The other users that are present; renders again when any of them changes. This tab is present itself as long as a
 * component uses the hook. Pass null while there is no ring.
 */
export function usePresence<State, Pointer>(
  presence: Presence<State, Pointer> | null,
): readonly Member<State, Pointer>[] {
  const listen = useCallback(
    (listener: () => void) => presence?.listen(listener) ?? (() => {}),
    [presence],
  );
  const others = (): readonly Member<State, Pointer>[] => presence?.others ?? NOBODY;
  return useSyncExternalStore(listen, others, () => NOBODY);
}
