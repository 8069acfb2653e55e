import { useCallback, useSyncExternalStore } from 'react';
import type { UndoManager, UndoState } from '../services/collections/index.ts';

const NOTHING: UndoState = { canUndo: false, canRedo: false };

/** Whether there are changes to undo and to redo. Pass null while there is no ring. */
export function useUndo(manager: UndoManager | null): UndoState {
  const listen = useCallback(
    (listener: () => void) => manager?.listen(listener) ?? (() => {}),
    [manager],
  );
  return useSyncExternalStore(
    listen,
    () => manager?.state ?? NOTHING,
    () => NOTHING,
  );
}
