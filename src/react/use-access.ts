import { useCallback, useSyncExternalStore } from 'react';
import type { Tabring } from '../index.ts';
import { imported, type ViewError } from '../kit/errors.ts';
import type {
  Client,
  ClientStatus,
  ConnectOptions,
  DeviceOptions,
  User,
} from '../services/access/client/index.ts';
import type { Gateway, GatewayStatus, ServeOptions } from '../services/access/gateway/index.ts';
import { useLatest } from './use-latest.ts';
import { useOpened } from './use-opened.ts';
import { useResource } from './use-resource.ts';

/** The result of `useClient`. */
export interface ClientState {
  /** Null while it opens, and if that has failed. */
  readonly client: Client | null;
  /** Null while there is no client. */
  readonly user: User | null;
  readonly status: ClientStatus;
  readonly isOutdated: boolean;
  /** Why the client could not be opened, or is offline; null otherwise. */
  readonly error: ViewError | null;
}

/** The result of `useGateway`. */
export interface GatewayState {
  /** Null while it opens, and if that has failed. */
  readonly gateway: Gateway | null;
  /** Null while there is no gateway. */
  readonly status: GatewayStatus | null;
  readonly address: string | null;
  /** Why it could not be opened; null otherwise. */
  readonly error: ViewError | null;
}

type Waitless<Options> = Omit<Options, 'signal' | 'timeoutMs'>;

const CLIENT_EVENTS = ['statuschange', 'userchange', 'outdated'] as const;
const GATEWAY_EVENTS = ['statuschange'] as const;
const REMOTE = {};

/**
 * Opens a client while the component is mounted, and renders again when its state changes. Its code loads with the
 * first use. With `gateway`, it is a client of that gateway in this page. Pass null while the options are not known.
 */
export function useClient(
  options:
    | Waitless<ConnectOptions>
    | (Waitless<DeviceOptions> & { readonly gateway: Gateway | null })
    | null,
): ClientState {
  const { gateway, keys, WebSocket, ...plain } = (options ?? {}) as ConnectOptions & {
    readonly gateway?: Gateway | null;
  };
  const open = async (_: object, given: typeof plain, signal: AbortSignal): Promise<Client> => {
    const all = { ...given, keys, WebSocket, signal };
    if (gateway) return gateway.connect(all);

    const connect = await imported(
      import('../services/access/client/index.ts').then(({ connect }) => connect),
    );
    return connect(all);
  };
  const base = options && (gateway === undefined ? REMOTE : gateway);
  const { value: client, error } = useOpened(null, base, plain, open, [
    keys?.privateKey,
    WebSocket,
  ]);
  const useField = <T>(read: (own: Client) => T): T | undefined =>
    useEvents(client, CLIENT_EVENTS, read);
  return {
    client,
    user: useField(own => own.user) ?? null,
    status: useField(own => own.status) ?? (error === null ? 'connecting' : 'closed'),
    isOutdated: useField(own => own.isOutdated) ?? false,
    error: useField(own => own.error) ?? error,
  };
}

/**
 * Serves clients while the component is mounted. Keep `options.rules` in `useMemo`: another array starts the gateway
 * anew. Pass null while there is no ring.
 */
export function useGateway(
  ring: Tabring | null,
  options: Waitless<ServeOptions> | null,
): GatewayState {
  const latest = useLatest(options?.onError);
  const open = async (on: Tabring, given: ServeOptions, signal: AbortSignal): Promise<Gateway> => {
    const serve = await imported(
      import('../services/access/gateway/index.ts').then(({ serve }) => serve),
    );
    return serve(on, {
      ...given,
      onError: given.onError && (error => latest.current?.(error)),
      signal,
    });
  };
  const dependencies = [
    ring,
    options?.rules,
    options?.version,
    JSON.stringify(options?.presence),
    !options?.onError,
  ];
  const { value: gateway, error } = useResource(
    ring,
    ring && options && (signal => open(ring, options, signal)),
    dependencies,
  );
  const status = useEvents(gateway, GATEWAY_EVENTS, own => own.status) ?? null;
  const address = useEvents(gateway, GATEWAY_EVENTS, own => own.address) ?? null;
  return { gateway, status, address, error };
}

function useEvents<Type, Source extends { on(type: Type, listener: () => void): () => void }, T>(
  source: Source | null,
  types: readonly Type[],
  read: (source: Source) => T,
): T | undefined {
  const subscribe = useCallback(
    (listener: () => void) => {
      const stops = types.map(type => source?.on(type, listener));
      return () => stops.forEach(stop => stop?.());
    },
    [source, types],
  );
  return useSyncExternalStore(
    subscribe,
    () => (source ? read(source) : undefined),
    () => undefined,
  );
}
