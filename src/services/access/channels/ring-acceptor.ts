import type { Tabring } from '../../../index.ts';
import { TabringError } from '../../../kit/errors.ts';
import type { Acceptor } from './channel.ts';
import { memberAcceptor } from './member-acceptor.ts';
import { webRtcAcceptor } from './webrtc-acceptor.ts';

/**
 * All ways in which clients reach a gateway on this ring: WebRTC through the ring's signaling server, and the
 * WebSockets of an always-on peer. `onError` is told if there is none, and when the signaling server is lost.
 */
export function ringAcceptor(
  ring: Pick<Tabring, 'contactOptions'>,
  address: string,
  onError: (error: unknown) => void,
): Acceptor {
  const { signaling, iceServers } = ring.contactOptions;
  const acceptors = [
    signaling === null ? null : webRtcAcceptor({ signaling, iceServers, address, onError }),
    memberAcceptor(),
  ].filter(acceptor => acceptor !== null);
  return onChannel => {
    if (acceptors.length === 0) {
      const text =
        'only gateway.connect() can reach this gateway: pass signaling to Tabring.join, so that clients in other pages can find it';
      onError(new TabringError('unreachable', text));
    }
    const stops = acceptors.map(acceptor => acceptor(onChannel));
    return () => {
      for (const stop of stops) stop();
    };
  };
}
