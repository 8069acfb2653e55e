import { useCallback, useSyncExternalStore } from 'react';
import type { Tabring } from '../index.ts';
import { leaveSignal, onLeave } from '../kit/closing.ts';
import type { ViewError } from '../kit/errors.ts';
import { logoutOf } from '../kit/logout.ts';

/** Null while the ring runs. After its end the component renders again, with the error `forgotten` or `left`. */
export function useRingEnd(ring: Tabring | null | undefined): ViewError | null {
  const listen = useCallback(
    (listener: () => void) => (ring ? onLeave(ring, listener) : () => {}),
    [ring],
  );
  const read = (): ViewError | null => {
    if (ring?.status !== 'left') return null;
    return logoutOf(ring) ?? (leaveSignal(ring).reason as ViewError);
  };
  return useSyncExternalStore(listen, read, () => null);
}
