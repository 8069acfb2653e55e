import type { Member, Presence } from '../services/collections/index.ts';
import { useSnapshot } from './use-snapshot.ts';

const NOBODY: readonly never[] = [];

/**
 * The other users that are present; renders again when any of them changes. This tab is present itself as long as a
 * component uses the hook. Pass null while there is no ring.
 */
export function usePresence<State, Pointer>(
  presence: Presence<State, Pointer> | null,
): readonly Member<State, Pointer>[] {
  return useSnapshot(presence, ({ others }) => others, NOBODY);
}
