import { useEffect, useState } from 'react';
import type {
  AnyObject,
  FollowedObject,
  FollowOptions,
  Space,
  Target,
} from '../services/objects/index.ts';
import { useLatest } from './use-latest.ts';
import { useRingEnd } from './use-ring-end.ts';

/**
 * The proxy and the state of an object; renders again when its state, host or fault changes. The ref may be created
 * on each render. Pass null while there is no space or no target:
 *
 * ```tsx
 * const { object, state } = useObject(space, refTo(Counter, 'visits'));
 * ```
 */
export function useObject<T extends AnyObject>(
  space: Space | null,
  target: Target<T> | null | undefined,
  { onEvent }: FollowOptions = {},
): FollowedObject<T> {
  const isForgotten = useRingEnd(space?.ring)?.code === 'forgotten';
  // Equal refs give the same proxy, so the proxy identifies the watch.
  const object = space && target && !isForgotten ? space.get(target) : null;
  const loading = { object, state: undefined, view: undefined, fault: undefined };
  const [known, setKnown] = useState<FollowedObject<T>>(loading);
  const latestOnEvent = useLatest(onEvent);
  useEffect(() => {
    if (!space || !object) return undefined;
    const update = (change: Partial<FollowedObject<T>>): void =>
      setKnown(former => (former.object === object ? { ...former, ...change } : former));
    return space.watch<T>(object, {
      change: view => update({ view, state: view.state }),
      fault: fault => update({ fault }),
      event: event => latestOnEvent.current?.(event),
    });
  }, [space, object]);
  if (isForgotten) return { ...loading, fault: 'unreachable' };
  if (known.object === object) return known;
  // Decided while rendering: an effect would come after the former object's state was drawn.
  setKnown(loading);
  return loading;
}
