import { useCallback, useSyncExternalStore } from 'react';

/** Renders again when the source reports a change. `initial` stands in while there is no source, and on the server. */
export function useSnapshot<Source extends { listen(listener: () => void): () => void }, State>(
  source: Source | null,
  read: (source: Source) => State,
  initial: State,
): State {
  const listen = useCallback(
    (listener: () => void) => source?.listen(listener) ?? (() => {}),
    [source],
  );
  const state = (): State => (source ? read(source) : initial);
  return useSyncExternalStore(listen, state, () => initial);
}
