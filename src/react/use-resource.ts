import { useEffect, useMemo, useRef, useState, type DependencyList } from 'react';
import type { ViewError } from '../kit/errors.ts';
import { afterWrites } from '../kit/writes.ts';

/** The result of a hook that opens a service. */
export interface ResourceState<T> {
  /** The open service; null while it opens, and after a failure. */
  readonly value: T | null;
  /** Why it could not be opened; null otherwise. */
  readonly error: ViewError | null;
}

const OPENING: ResourceState<never> = { value: null, error: null };

/**
 * Opens a resource in an effect. Closes it when the component is unmounted or a dependency changes; the signal fires
 * then. Pass null as `open` while there is nothing to open. Each call of `open` must return a handle of its own.
 */
export function useResource<T extends object>(
  open: ((signal: AbortSignal) => T | Promise<T>) | null,
  dependencies: DependencyList,
): ResourceState<T> {
  const request = useMemo(() => open && { open }, [open === null, ...dependencies]);
  const [known, setKnown] = useState<{ of: unknown; state: ResourceState<T> } | null>(null);
  const closeFormer = useRef(() => {});
  useEffect(() => {
    if (!request) return undefined;
    closeFormer.current(); // A service may refuse other options while it is open.
    const controller = new AbortController();
    const { signal } = controller;
    let opened: T | undefined;
    const succeed = (value: T): void => {
      if (signal.aborted) return close(value);
      opened = value;
      setKnown({ of: request, state: { value, error: null } });
    };
    const fail = (error: unknown): void => {
      // After the clean-up, no component waits for this attempt.
      if (!signal.aborted) {
        setKnown({ of: request, state: { value: null, error: error as ViewError } });
      }
    };
    try {
      const result = request.open(signal);
      if (result instanceof Promise) result.then(succeed, fail);
      else succeed(result);
    } catch (error) {
      fail(error);
    }
    return () => {
      controller.abort();
      closeFormer.current = afterWrites(opened, () => close(opened));
      setKnown(null);
    };
  }, [request]);
  // Decided while rendering: an effect would come after the former resource was drawn.
  return known && known.of === request ? known.state : OPENING;
}

/** A handle that holds nothing has no `close`. */
function close(handle: { close?(): unknown } | undefined): void {
  handle?.close?.();
}
