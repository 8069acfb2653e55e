import type { DependencyList } from 'react';
import type { Tabring } from '../index.ts';
import { useLatest } from './use-latest.ts';
import { useResource, type ResourceState } from './use-resource.ts';

/**
 * Opens anew when the base, a dependency or the JSON of the options changes. Callbacks among the options call those of
 * the latest rendering.
 */
export function useOpened<Base, Options extends object, T extends object>(
  ring: Tabring | null | undefined,
  base: Base | null,
  options: Options,
  open: (base: Base, options: Options, signal: AbortSignal) => T | Promise<T>,
  dependencies: DependencyList = [],
): ResourceState<T> {
  const latest = useLatest(options as Record<string, (...values: unknown[]) => unknown>);
  const names = Object.keys(options).filter(name => typeof options[name as never] === 'function');
  const callbacks = Object.fromEntries(
    names.map(name => [
      name,
      (...values: unknown[]) => latest.current[name]?.call(undefined, ...values),
    ]),
  );
  const key = JSON.stringify(options, (_, value: unknown) => typeof value === 'function' || value);
  return useResource(
    ring,
    base ? signal => open(base, { ...options, ...callbacks }, signal) : null,
    [base, key, ...dependencies],
  );
}
