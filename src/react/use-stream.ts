import { useEffect, useReducer } from 'react';
import type { Tabring } from '../index.ts';
import {
  publish,
  watch,
  type BackgroundOptions,
  type Broadcast,
  type BroadcastSettings,
  type Player,
  type WatchOptions,
} from '../services/streams/index.ts';
import { useOpened } from './use-opened.ts';
import type { ResourceState } from './use-resource.ts';

/** Broadcasts `media` while the component is mounted. Pass null while there is no ring, or no media. */
export function useBroadcast(
  ring: Tabring | null,
  name: string,
  media: MediaStream | null,
  options: BroadcastSettings & BackgroundOptions = {},
): ResourceState<Broadcast> {
  const open = (base: MediaStream, given: typeof options, signal: AbortSignal) =>
    publish(ring as Tabring, name, base, { ...given, signal });
  return useChanges(useOpened(ring, ring && media, options, open, [ring, name]));
}

/** Watches a broadcast while the component is mounted. Pass null while there is no ring. */
export function usePlayer(
  ring: Tabring | null,
  name: string,
  options: WatchOptions & BackgroundOptions = {},
): ResourceState<Player> {
  return useChanges(
    useOpened(ring, ring, options, (base, given) => watch(base, name, given), [name]),
  );
}

/** Renders again at each `change`. */
function useChanges<T extends Broadcast | Player>(state: ResourceState<T>): ResourceState<T> {
  const [, render] = useReducer((count: number) => count + 1, 0);
  useEffect(() => {
    render(); // It may have changed since it was drawn.
    return state.value?.on('change', render);
  }, [state.value]);
  return state;
}
