import { useEffect, useMemo, useRef, useState, type DependencyList } from 'react';
import type { Tabring } from '../index.ts';
import type { ViewError } from '../kit/errors.ts';
import { isPassing, retryLater } from '../kit/retry-later.ts';
import { afterWrites } from '../kit/writes.ts';
import { useRingEnd } from './use-ring-end.ts';

/** The result of a hook that opens a service. */
export interface ResourceState<T> {
  /** The open service; null while it opens, after a failure, and after its ring has ended. */
  readonly value: T | null;
  /** Why it could not be opened, or why its ring has ended; null otherwise. */
  readonly error: ViewError | null;
}

const OPENING: ResourceState<never> = { value: null, error: null };

/**
 * Opens a resource in an effect. Closes it when the component is unmounted or a dependency changes; the signal fires
 * then. Pass null as `open` while there is nothing to open. Each call of `open` must return a handle of its own.
 *
 * An attempt that may succeed later is repeated, and its error stays meanwhile. The end of `ring` closes every service
 * on it, so the result then has only an error.
 */
export function useResource<T extends object>(
  ring: Tabring | null | undefined,
  open: ((signal: AbortSignal) => T | Promise<T>) | null,
  dependencies: DependencyList,
): ResourceState<T> {
  const ringEnd = useRingEnd(ring);
  const request = useMemo(
    () => (open && !ringEnd ? { open } : null),
    [open === null, ringEnd, ...dependencies],
  );
  const ended = useMemo(() => ringEnd && { value: null, error: ringEnd }, [ringEnd]);
  const [known, setKnown] = useState<{ of: unknown; state: ResourceState<T> } | null>(null);
  const closeFormer = useRef(() => {});
  useEffect(() => {
    if (!request) return undefined;
    closeFormer.current(); // A service may refuse other options while it is open.
    const controller = new AbortController();
    const { signal } = controller;
    let opened: T | undefined;
    let failureCount = 0;
    let cancelRetry = (): void => {};

    const succeed = (value: T): void => {
      if (signal.aborted) return close(value);
      opened = value;
      setKnown({ of: request, state: { value, error: null } });
    };
    const fail = (error: unknown): void => {
      if (signal.aborted) return; // After the clean-up, no component waits for this attempt.
      setKnown({ of: request, state: { value: null, error: error as ViewError } });
      if (isPassing(error)) cancelRetry = retryLater(failureCount++, attempt);
    };
    const attempt = (): void => {
      try {
        const result = request.open(signal);
        if (result instanceof Promise) result.then(succeed, fail);
        else succeed(result);
      } catch (error) {
        fail(error);
      }
    };

    // The ring of a component that `<Activity>` shows again may have ended since its last rendering.
    if (ring?.status !== 'left') attempt();
    return () => {
      controller.abort();
      cancelRetry();
      closeFormer.current = afterWrites(opened, () => close(opened));
      setKnown(null);
    };
  }, [request]);
  // Decided while rendering: an effect would come after the former resource was drawn.
  return ended ?? (known && known.of === request ? known.state : OPENING);
}

/** A handle that holds nothing has no `close`. */
function close(handle: { close?(): unknown } | undefined): void {
  handle?.close?.();
}
