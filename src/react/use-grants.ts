import type { Grants, GrantsOptions } from '../apps/grants/index.ts';
import type { Tabring } from '../index.ts';
import { imported } from '../kit/errors.ts';
import { useLatest } from './use-latest.ts';
import { useResource, type ResourceState } from './use-resource.ts';

/** Opens the grants while the component is mounted. Their code loads with the first use. Pass null while there is no ring. */
export function useGrants(
  ring: Tabring | null,
  { keys, onError }: Pick<GrantsOptions, 'keys' | 'onError'> = {},
): ResourceState<Grants> {
  const latest = useLatest(onError);
  const open = async (on: Tabring, signal: AbortSignal): Promise<Grants> => {
    const openGrants = await imported(
      import('../apps/grants/index.ts').then(({ openGrants }) => openGrants),
    );
    const report = onError && ((error: unknown) => latest.current?.(error));
    return openGrants(on, { ...(keys && { keys }), onError: report, signal });
  };
  return useResource(ring, ring && (signal => open(ring, signal)), [
    ring,
    keys?.privateKey,
    !onError,
  ]);
}
