import { useMemo } from 'react';
import type { Tabring, Value } from '../index.ts';
import {
  queue,
  type Consumer,
  type Message,
  type Queue,
  type QueueOptions,
  type TransactHandler,
  type WorkHandler,
  type WorkOptions,
} from '../services/queues/index.ts';
import { useLatest } from './use-latest.ts';
import { useResource, type ResourceState } from './use-resource.ts';
import { useRingEnd } from './use-ring-end.ts';

/** The queue with this name, as the same object in every render. Pass null while there is no ring. Null after the ring's end. */
export function useQueue<T = Value>(
  ring: Tabring | null,
  name: string,
  options: QueueOptions = {},
): Queue<T> | null {
  const openRing = useRingEnd(ring) ? null : ring;
  const latest = useLatest(options);
  const onError = options.onError && ((error: unknown) => latest.current.onError?.(error));
  return useMemo(
    () => openRing && queue<T>(openRing, name, { ...options, ...(onError && { onError }) }),
    [openRing, name, JSON.stringify(options), !onError],
  );
}

/** The options of `useConsumer`: a handler, under the name of the queue's method, and that method's options. */
export type ConsumerOptions<T = Value> = WorkOptions<T> &
  ({ readonly work: WorkHandler<T> } | { readonly transact: TransactHandler<T> });

/** Consumes the queue while the component is mounted. Each message gets the functions of the latest render. */
export function useConsumer<T>(
  source: Queue<T> | null,
  options: ConsumerOptions<T>,
): ResourceState<Consumer> {
  const latest = useLatest(options);
  const { concurrency, onError, onFailure, priority, signal, timeoutMs } = options;
  const method = 'work' in options ? 'work' : 'transact';
  const open = (from: Queue<T>, closed: AbortSignal): Consumer => {
    // A closed consumer that finishes its batch must not get the handler of another queue.
    let own = options;
    const current = (): ConsumerOptions<T> => {
      if (!closed.aborted) own = latest.current;
      return own;
    };
    const handler = (message: Message<T>, context: unknown): unknown => {
      const now = current();
      return ('work' in now ? now.work : now.transact)(message, context as never);
    };
    return from[method](handler, {
      ...options,
      ...(onFailure && { onFailure: (error, message) => current().onFailure?.(error, message) }),
      ...(onError && { onError: error => current().onError?.(error) }),
    });
  };
  const dependencies = [
    source,
    method,
    concurrency,
    !onError,
    !onFailure,
    priority,
    signal,
    timeoutMs,
  ];
  return useResource(null, source && (closed => open(source, closed)), dependencies);
}
