import { useMemo } from 'react';
import {
  outbox,
  Outbox,
  type OutboxState,
  type PartitionStore,
} from '../services/collections/index.ts';
import { useSnapshot } from './use-snapshot.ts';

/**
 * The pending and rejected actions of this browser; renders again when they change. Pass null while there is no ring.
 * `outbox(ring)` has the methods, such as `retry(id)` and `dismiss(id)`.
 */
export function useOutbox(ring: PartitionStore | null): OutboxState {
  const own = useMemo(() => ring && outbox(ring), [ring]);
  return useSnapshot(own, ({ state }) => state, Outbox.LOADING);
}
