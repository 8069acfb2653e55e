import { useEffect, useMemo, useState } from 'react';
import { bindView, UNOPENED } from '../services/views/bind-view.ts';
import type { View, ViewOptions, ViewState } from '../services/views/index.ts';

/** The result of `useView`. */
export interface OpenedView extends ViewState {
  /** Null until there are rows, and after the link has ended. */
  readonly view: View | null;
}

/**
 * Opens a read link while the component is mounted, and renders again when its state changes. It keeps trying while the
 * server does not answer. Its code loads with the first use. Pass null while the options are not known:
 *
 * ```tsx
 * const { view, error } = useView({ signaling: '/signaling', secret });
 * const games = useMemo(() => view && collection(view, 'games'), [view]);
 * ```
 */
export function useView(options: ViewOptions | null | undefined): OpenedView {
  const request = useMemo(
    () => options && { ...options },
    [!options, options?.signaling, options?.secret],
  );
  const [known, setKnown] = useState<{ of: ViewOptions; state: OpenedView } | null>(null);
  useEffect(() => {
    if (!request) return undefined;
    const stop = bindView(request, state => setKnown({ of: request, state }));
    return () => {
      stop();
      setKnown(null);
    };
  }, [request]);
  // Decided while rendering: an effect would come after the rows of the former link were drawn.
  return known && known.of === request ? known.state : UNOPENED;
}
