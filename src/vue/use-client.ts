import {
  computed,
  shallowRef,
  toValue,
  triggerRef,
  watchEffect,
  type MaybeRefOrGetter,
  type Ref,
} from 'vue';
import { imported, type ViewError } from '../kit/errors.ts';
import { isPassing, retryLater } from '../kit/retry-later.ts';
import type {
  Client,
  ClientStatus,
  ConnectOptions,
  DeviceOptions,
  User,
} from '../services/access/client/index.ts';
import type { Gateway } from '../services/access/gateway/index.ts';
import { afterWrites } from '../kit/writes.ts';

/** The options of `connect`, or with `gateway` those of `gateway.connect`. */
export type ClientOptions =
  | Omit<ConnectOptions, 'signal' | 'timeoutMs'>
  | (Omit<DeviceOptions, 'signal' | 'timeoutMs'> & { readonly gateway: Gateway | null });

/** The result of `useClient`. */
export interface ClientRefs {
  /** Null while it opens, and if that has failed. */
  readonly client: Readonly<Ref<Client | null>>;
  /** Null while there is no client. */
  readonly user: Readonly<Ref<User | null>>;
  /** The client's status: `connecting` while it opens, and `closed` if that has failed. */
  readonly status: Readonly<Ref<ClientStatus>>;
  /** Whether the gateway has a higher `version` than this page. */
  readonly isOutdated: Readonly<Ref<boolean>>;
  /** Why the client could not be opened, or is offline; null otherwise. */
  readonly error: Readonly<Ref<ViewError | null>>;
}

const EVENTS = ['statuschange', 'userchange', 'outdated'] as const;

/**
 * Opens a client while the component or effect scope is active, and anew when an option changes. Its code loads with the
 * first use. With `gateway`, it is a client of that gateway in this page. Pass null while the options are not known.
 */
export function useClient(options: MaybeRefOrGetter<ClientOptions | null | undefined>): ClientRefs {
  const opened = shallowRef<Client | null>(null);
  const failure = shallowRef<ViewError | null>(null);
  // A getter may return equal options in a new object.
  const wanted = computed<ClientOptions | null>(former => {
    const given = toValue(options);
    return given ? (former && isSame(former, given) ? former : { ...given }) : null;
  });
  watchEffect(onCleanup => {
    const { gateway, ...others } = (wanted.value ?? { gateway: null }) as ConnectOptions & {
      gateway?: Gateway | null;
    };
    opened.value = null;
    failure.value = null;
    if (gateway === null) return;
    const controller = new AbortController();
    const { signal } = controller;
    const open = async (): Promise<void> => {
      const all = { ...others, signal };
      const client = await (gateway ? gateway.connect(all) : connectRemote(all));
      if (signal.aborted) return client.close();
      const stops = EVENTS.map(type => client.on(type, () => triggerRef(opened)));
      signal.addEventListener('abort', () => {
        for (const stop of stops) stop();
        afterWrites(client, () => void client.close());
      });
      opened.value = client;
      failure.value = null;
    };

    let failureCount = 0;
    let cancelRetry = (): void => {};
    const attempt = (): void => {
      open().catch((error: unknown) => {
        if (signal.aborted) return; // After the clean-up, nothing waits for this attempt.
        failure.value = error as ViewError;
        if (isPassing(error)) cancelRetry = retryLater(failureCount++, attempt);
      });
    };
    attempt();
    onCleanup(() => {
      controller.abort();
      cancelRetry();
    });
  });
  return {
    client: computed(() => opened.value),
    user: computed(() => opened.value?.user ?? null),
    status: computed(
      () => opened.value?.status ?? (failure.value === null ? 'connecting' : 'closed'),
    ),
    isOutdated: computed(() => opened.value?.isOutdated ?? false),
    error: computed(() => opened.value?.error ?? failure.value),
  };
}

async function connectRemote(options: ConnectOptions): Promise<Client> {
  const connect = await imported(
    import('../services/access/client/index.ts').then(({ connect }) => connect),
  );
  return connect(options);
}

/** Callbacks are not compared. */
function isSame(a: ClientOptions, b: ClientOptions): boolean {
  const split = ({ gateway, keys, ...plain }: ClientOptions & { gateway?: unknown }): unknown[] => [
    gateway,
    keys?.privateKey,
    JSON.stringify(plain),
  ];
  const others = split(b);
  return split(a).every((part, at) => part === others[at]);
}
