import type { Environment, IceServersOption } from '../../../index.ts';
import { checkBuiltIns } from '../../../kit/built-ins.ts';
import { imported } from '../../../kit/errors.ts';
import { RunningClock } from '../../../kit/running-clock.ts';
import { testHook } from '../../../kit/test-hook.ts';
import { environmentOf } from '../../collections/remote/client-side.ts';
import type { Dialer } from '../channels/channel.ts';
import { webSocketDialer, type WebSocketClass } from '../channels/websocket-dialer.ts';
import { AccessError, checks } from '../errors.ts';
import { openClient, type Client, type DeviceOptions } from './client.ts';

/** Options of `connect`. Give `signaling`, `url` or both. */
export interface ConnectOptions extends DeviceOptions {
  /** The name of the network. The browser keeps a key and an outbox under it. */
  readonly network: string;
  /** The result of `gateway.create`. The client trusts only gateways that have its key. */
  readonly address: string;
  /** The `version` of the rules that this page was written for. Default 0. */
  readonly version?: number | undefined;
  /** The signaling server of the peers. The client then reaches gateways over WebRTC. */
  readonly signaling?: string | undefined;
  /** STUN and TURN servers. Default: those that the signaling server provides, if any. */
  readonly iceServers?: IceServersOption | undefined;
  /** The WebSocket URL of an always-on peer. With `signaling` too, the client tries both in turn. */
  readonly url?: string | undefined;
  /** The class for `url`. Default: the global one. */
  readonly WebSocket?: WebSocketClass | undefined;
}

/** Node has no `reportError`. */
function logError(error: unknown): void {
  // oxlint-disable-next-line no-console -- It is what `reportError` does in a browser.
  console.error(error);
}

/**
 * Opens a client. It also resolves if no gateway is online, and keeps trying: see `status`. A device that has been
 * online before does not wait for a gateway at all.
 */
export async function connect(options: ConnectOptions): Promise<Client> {
  return testHook()?.connect(options, open) ?? open(options);
}

async function open(options: ConnectOptions): Promise<Client> {
  checkBuiltIns(AccessError);
  const { network, address, version } = checkTarget(options);
  const { signaling, iceServers, url, WebSocket } = options;
  if (signaling === undefined && url === undefined) {
    throw new AccessError('invalid-argument', 'connect needs signaling or url to find a gateway');
  }
  const dialer = async (onError: (error: unknown) => void): Promise<Dialer> => {
    const dialers = url === undefined ? [] : [webSocketDialer({ url, WebSocket })];
    if (signaling !== undefined) {
      const { webRtcDialer } = await imported(import('../channels/webrtc-dialer.ts'));
      dialers.push(webRtcDialer({ signaling, iceServers, address, onError }));
    }
    let count = 0;
    return {
      dial: signal => (dialers[count++ % dialers.length] as Dialer).dial(signal),
      close: () => dialers.forEach(each => each.close()),
    };
  };
  return openClient(options, {
    network,
    version,
    address: () => address,
    environment: clientEnvironment(),
    dialer,
    onDue: whenBack,
  });
}

/** Calls back when the device is online again, or the page is shown again. */
function whenBack(retry: () => void): () => void {
  if (!('document' in globalThis)) return () => {};
  const stop = new AbortController();
  addEventListener('online', retry, { signal: stop.signal });
  document.addEventListener(
    'visibilitychange',
    () => {
      if (!document.hidden) retry();
    },
    {
      signal: stop.signal,
    },
  );
  return () => stop.abort();
}

function clientEnvironment(): Environment {
  const globals = environmentOf();
  return {
    ...globals,
    ...('document' in globalThis && { running: new RunningClock(globals) }),
    ...(!('reportError' in globalThis) && { reportError: logError }),
  };
}

/** Checks the options that say which gateways a client is for. */
export function checkTarget(options: Pick<ConnectOptions, 'network' | 'address' | 'version'>): {
  network: string;
  address: string;
  version: number;
} {
  const { network, address, version = 0 } = checks.object('options', options);
  checks.text('network', network, 256);
  checks.integer('version', version, [0, Number.MAX_SAFE_INTEGER]);
  if (typeof address !== 'string' || !/^[0-9a-f]{40}$/.test(address)) {
    throw checks.refusal(
      'address',
      'the 40 hexadecimal digits that gateway.create returns',
      address,
    );
  }
  return { network, address, version };
}
