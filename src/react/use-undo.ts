import type { UndoManager, UndoState } from '../services/collections/index.ts';
import { useSnapshot } from './use-snapshot.ts';

const NOTHING: UndoState = { canUndo: false, canRedo: false };

/** Whether there are changes to undo and to redo. Pass null while there is no ring. */
export function useUndo(manager: UndoManager | null): UndoState {
  return useSnapshot(manager, ({ state }) => state, NOTHING);
}
