import type { LinkNegotiation } from '../../../src/runtime/link/link.ts';
import {
  negotiateSimplePeer,
  type SimplePeerOptions,
} from '../../../src/runtime/link/simple-peer-link.ts';

/** What was made of `RTCPeerConnection` while recording. */
export interface Recording {
  readonly connections: RTCPeerConnection[];
  readonly channels: RTCDataChannel[];
  stop(): void;
}

/** Notes every peer connection of this page that makes a data channel, with its first one. */
export function recordConnections(): Recording {
  const connections: RTCPeerConnection[] = [];
  const channels: RTCDataChannel[] = [];
  const original = RTCPeerConnection.prototype.createDataChannel;
  RTCPeerConnection.prototype.createDataChannel = function (label, options) {
    const channel = original.call(this, label, options);
    if (connections.includes(this)) return channel; // Its second one, for what may get lost.
    connections.push(this);
    channels.push(channel);
    return channel;
  };
  const stop = (): void => void (RTCPeerConnection.prototype.createDataChannel = original);
  return { connections, channels, stop };
}

/** Makes a connection look as it does half a minute after the other side vanished. */
export function failConnection(connection: RTCPeerConnection): void {
  setConnectionState(connection, 'failed');
}

export function setConnectionState(
  connection: RTCPeerConnection,
  state: RTCPeerConnectionState & RTCIceConnectionState,
): void {
  for (const name of ['connectionState', 'iceConnectionState']) {
    Object.defineProperty(connection, name, { value: state, configurable: true });
    connection.dispatchEvent(new Event(`${name.toLowerCase()}change`));
  }
}

export const TIMEOUT_MS = 20_000;

type Wire = (deliver: (data: string) => void, data: string) => void;
export const DIRECT: Wire = (deliver, data) => queueMicrotask(() => deliver(data));

/** Two negotiations with each other, whose signals cross `wire`. */
export function negotiatePair(wire: Wire = DIRECT, options: Partial<SimplePeerOptions> = {}) {
  const base = { iceServers: [], timeoutMs: TIMEOUT_MS };
  const initiator: LinkNegotiation = negotiateSimplePeer({
    ...base,
    isInitiator: true,
    onSignal: data => wire(text => responder.signal(text), data),
    ...options,
  });
  const responder: LinkNegotiation = negotiateSimplePeer({
    ...base,
    isInitiator: false,
    onSignal: data => wire(text => initiator.signal(text), data),
    ...options,
  });
  return { initiator, responder };
}
