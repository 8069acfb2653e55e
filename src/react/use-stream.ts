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
import { useLatest } from './use-latest.ts';
import { useResource, type ResourceState } from './use-resource.ts';

/** Broadcasts `media` while the component is mounted. Pass null while there is no ring, or no media. */
export function useBroadcast(
  ring: Tabring | null,
  name: string,
  media: MediaStream | null,
  options: BroadcastSettings & BackgroundOptions = {},
): ResourceState<Broadcast> {
  return useStream(ring && media && (own => publish(ring, name, media, own)), options, [
    ring,
    name,
    media,
  ]);
}

/** Watches a broadcast while the component is mounted. Pass null while there is no ring. */
export function usePlayer(
  ring: Tabring | null,
  name: string,
  options: WatchOptions & BackgroundOptions = {},
): ResourceState<Player> {
  return useStream(ring && (own => watch(ring, name, own)), options, [ring, name]);
}

/** Renders again at each `change`. Other settings open the stream again; another `onError` does not. */
function useStream<T extends Broadcast | Player, Options extends BackgroundOptions>(
  open: ((options: Options & { signal: AbortSignal }) => T | Promise<T>) | null,
  options: Options,
  dependencies: unknown[],
): ResourceState<T> {
  const latest = useLatest(options);
  const onError: Options['onError'] = options.onError && (error => latest.current.onError?.(error));
  const all = [...dependencies, JSON.stringify(options), !onError];
  const state = useResource(open && (signal => open({ ...options, onError, signal })), all);
  const [, render] = useReducer((count: number) => count + 1, 0);
  useEffect(() => {
    render(); // It may have changed since it was drawn.
    return state.value?.on('change', render);
  }, [state.value]);
  return state;
}
