import type { IceServersOption } from '../../../index.ts';
import { checkIceServers, iceServersOf } from '../../../api/platform/ice-servers.ts';
import { TabringError } from '../../../kit/errors.ts';
import { IceCache } from '../../../runtime/bootstrap/ice-cache.ts';
import { newPageId } from '../../../runtime/bootstrap/page-id.ts';
import { RendezvousClient } from '../../../runtime/bootstrap/rendezvous-client.ts';
import { newShardSecret } from '../../../runtime/bootstrap/shard.ts';
import { parseSignalingAddress } from '../../../runtime/bootstrap/signaling-address.ts';
import { NotConnected } from '../../../runtime/bootstrap/signaling-answer.ts';
import { pageClock } from '../../../runtime/clock.ts';
import { hasWebRtc } from '../../../runtime/platform.ts';
import type { IncomingCall } from '../../../runtime/tunnel/frames.ts';
import { PageTunnels } from '../../../runtime/tunnel/page-tunnels.ts';
import { Deferred, onAbort, unlessAborted } from '../../../kit/waiting.ts';
import { parseServerMessage, type Signal } from './signal.ts';

const REQUEST_TIMEOUT_MS = 5_000;
/** How long a link waits for fresh TURN credentials. */
const ICE_WAIT_MS = 3_000;
/** The server answers each heartbeat. A websocket that misses two in a row is closed. */
const HEARTBEAT_MS = 5_000;
const MISSED_COUNT_MAX = 2;

export type SignalingOptions = {
  /** The address of the signaling server. */
  readonly signaling: string;
  /** Default: those that the signaling server provides, if any. */
  readonly iceServers?: IceServersOption | null | undefined;
  /** The address under which gateways register. */
  readonly address: string;
  /** Takes failures that no call reports, once for each series. */
  readonly onError: (error: unknown) => void;
};

/** One websocket to the signaling server. */
export type SignalingSession = {
  /** Resolves when the websocket has closed. */
  readonly closed: Promise<void>;
  send(to: string, signal: Signal): void;
  /** Lists this page as a gateway, until the websocket closes. `onCall` takes the calls for tunnels. */
  register(onCall: (call: IncomingCall) => void): Promise<void>;
  /** Up to four gateways. The server ranks those lower that are reported in `failed`. */
  find(failed: readonly string[]): Promise<readonly string[]>;
  close(): void;
};

/**
 * The signaling server as gateways and clients use it. The gateways of an address are the members of a network with
 * a derived name, so the server needs no knowledge of them.
 */
export class SignalingServer {
  readonly tunnels: PageTunnels;
  readonly #url: string;
  readonly #network: string;
  readonly #rendezvous: RendezvousClient;
  readonly #offered: IceCache;
  readonly #ice: readonly RTCIceServer[] | IceCache;

  /** Throws `invalid-argument` or `unsupported`. */
  constructor({ signaling, iceServers, address, onError }: SignalingOptions) {
    if (!hasWebRtc() && typeof document === 'undefined') {
      const text =
        'WebRTC is not available here. In Node and in workers, connect with the url of an always-on peer';
      throw new TabringError('unsupported', text);
    }
    checkIceServers(iceServers ?? undefined);
    const server = parseSignalingAddress(signaling);
    const clock = pageClock();
    this.#url = server.url;
    const network = `tabring/gateways/${address}`;
    this.#network = network;
    this.tunnels = new PageTunnels({ url: server.url, network, clock });
    this.#rendezvous = new RendezvousClient({
      address: server,
      network,
      clock,
      timeoutMs: REQUEST_TIMEOUT_MS,
    });
    const load = () => this.#rendezvous.hello(new AbortController().signal, { isThorough: false });
    this.#offered = new IceCache({ load, clock, waitMs: ICE_WAIT_MS });
    this.#ice = iceServersOf(iceServers ?? null, onError) ?? this.#offered;
  }

  /** The STUN and TURN servers for a link that is opened now. Never rejects. */
  async iceServers(): Promise<readonly RTCIceServer[]> {
    return this.#ice instanceof IceCache ? this.#ice.get() : this.#ice;
  }

  /**
   * Opens a websocket, which closes when the signal fires. Rejects with `signaling-unreachable`, `signaling-invalid`
   * or `aborted`, as its requests do.
   */
  async open(
    onSignal: (from: string, signal: Signal) => void,
    signal: AbortSignal,
  ): Promise<SignalingSession> {
    const hello = await this.#rendezvous.hello(signal, { isThorough: true });
    this.#offered.set(hello);
    this.tunnels.isOffered = hello.hasTunnels;
    if (hello.isShared) this.tunnels.release(); // Their websocket may be at another process.
    const page = { id: newPageId(), token: newShardSecret(this.#network) };
    const query = `key=peerjs&id=${page.id}&token=${page.token}`;
    const socket = new WebSocket(`${this.#url.replace(/^http/, 'ws')}/peerjs?${query}`);
    const opened = new Deferred<void>();
    const closed = new Deferred<void>();
    const lost = (why: string): TabringError =>
      new TabringError('signaling-unreachable', `The signaling server at ${this.#url} ${why}.`);
    const write = (message: object): void => {
      if (socket.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
    };
    let onCall: ((call: IncomingCall) => void) | undefined;
    let missedCount = 0;
    const beat = (): void => {
      if (missedCount++ >= MISSED_COUNT_MAX) return close();
      write({ type: 'HEARTBEAT' });
      if (onCall && hello.isShared) this.#checkRoute(page, close, signal);
      cancelBeat = pageClock().after(HEARTBEAT_MS, beat);
    };
    let cancelBeat = pageClock().after(HEARTBEAT_MS, beat);
    const close = (): void => {
      cancelBeat();
      socket.close(1000);
      opened.fail(lost('did not accept a websocket'));
      closed.reach();
    };
    socket.addEventListener('close', close);
    socket.addEventListener('message', ({ data }) => {
      const message = parseServerMessage(data);
      missedCount = 0;
      if (message?.type === 'OPEN') opened.reach();
      else if (message?.type === 'CALL') onCall?.(message.payload);
      else if (message && 'src' in message) onSignal(message.src, message);
    });
    const ready = unlessAborted(opened.reached, signal);
    void closed.reached.then(onAbort(signal, close));
    await ready;

    // An address has no data. Without this claim, the server would take the gateway for a tab of 0.9.0, and set a mark.
    const mark = { keeper: page.id, lineage: '-', isOnDisk: false, data: 'none' } as const;
    const ask = (action: 'register' | 'find', failed: readonly string[]) =>
      this.#rendezvous
        .ask({ action, failed, ...(action === 'register' && { mark }) }, page, signal)
        .catch((error: unknown) => {
          throw error instanceof NotConnected ? lost('has closed the websocket') : error;
        });
    return {
      closed: closed.reached,
      send: (dst, message) => write({ ...message, dst }),
      register: async listener => {
        onCall = listener;
        const payload = { network: this.#network, peers: [] };
        if (hello.hasTunnels) write({ type: 'LISTEN', payload });
        const answer = await ask('register', []);
        if (answer.type !== 'registered' || !answer.isListed) {
          throw lost('has no room to list this gateway');
        }
      },
      async find(failed) {
        const answer = await ask('find', failed);
        return answer.type === 'members' ? answer.members : [];
      },
      close,
    };
  }

  /** When a process has returned, the proxy sends clients to it. A gateway on its substitute must follow them. */
  #checkRoute(page: { id: string; token: string }, close: () => void, signal: AbortSignal): void {
    this.#rendezvous.ask({ action: 'find' }, page, signal).catch(error => {
      if (error instanceof NotConnected) close(); // After any other failure, the next check asks again.
    });
  }
}
