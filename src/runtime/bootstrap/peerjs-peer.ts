import { Peer, util } from 'peerjs';

/**
 * The one class of peerjs that is needed, in a module of its own: imported lazily by name, the rest
 * of the library (its serializers above all) can be left out of the bundle.
 */
export function peerClass(): typeof Peer {
  // In a page without WebRTC, peerjs would refuse to open its websocket, which the rendezvous and the tunnels need.
  Object.assign(util.supports, { data: true });
  return Peer;
}
