import { useCallback, useMemo, useSyncExternalStore } from 'react';
import {
  outbox,
  Outbox,
  type OutboxState,
  type PartitionStore,
} from '../services/collections/index.ts';

/** The pending and rejected actions of this browser; renders again when they change. Pass null while there is no ring. */
export function useOutbox(ring: PartitionStore | null): OutboxState {
  const own = useMemo(() => ring && outbox(ring), [ring]);
  const listen = useCallback((listener: () => void) => own?.listen(listener) ?? (() => {}), [own]);
  const state = (): OutboxState => own?.state ?? Outbox.LOADING;
  return useSyncExternalStore(listen, state, state);
}
