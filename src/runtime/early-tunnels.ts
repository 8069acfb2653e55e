import type { PeerId } from '../core/kernel/machine.ts';
import type { Bootstrap } from './bootstrap/bootstrap.ts';
import type { PeerDriver } from './driver.ts';
import type { PeerTunnels } from './tunnel/tunnel-calls.ts';

/*
 * Where WebRTC gets no head start, the first link of a newcomer is a tunnel. Beside a vault, both pages know of each other
 * before the newcomer has the code of a peer. So they open their websockets meanwhile, and the newcomer asks for no members.
 * Direct links follow as after any tunnel.
 */

/** The page's tunnels, if its links try one at once. Null also if the server does not answer. */
export async function tunnelsWithoutHeadStart(bootstrap: Bootstrap): Promise<PeerTunnels | null> {
  try {
    await bootstrap.iceServers(); // The same answer of the server says whether it offers tunnels.
  } catch {
    return null; // The search for members reports that.
  }

  const tunnels = await bootstrap.tunnels;
  return tunnels?.isOffered && tunnels.headStartMs === 0 ? tunnels : null;
}

/** Calls all these peers. Resolves to true with the first link, and to false if none opens. */
export function callAny(
  tunnels: PeerTunnels,
  { own, peers }: { readonly own: PeerDriver; readonly peers: readonly PeerId[] },
  signal: AbortSignal,
): Promise<boolean> {
  const call = async (peer: PeerId): Promise<void> => {
    const link = await tunnels.callAtOnce(peer, signal);
    await own.addLink(link).catch((error: unknown) => {
      link.close();
      throw error;
    });
  };

  return Promise.any(peers.map(call)).then(
    () => true,
    () => false,
  );
}
