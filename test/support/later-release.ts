import type { PeerId } from '../../src/core/kernel/machine.ts';
import type { Value } from '../../src/core/kernel/value.ts';
import type { PeerMessage } from '../../src/core/peer/protocol.ts';
import type { SimulatedPeer } from '../../src/simulation/world/simulation.ts';

/**
 * A `tamper` function for simulations: every second peer sends messages like a later release, with additional fields
 * that this one does not know.
 */
export function likeLaterRelease(
  host: SimulatedPeer,
  _to: PeerId,
  message: PeerMessage,
): PeerMessage {
  return host.number % 2 === 1 ? (saidMore(message) as PeerMessage) : message;
}

function saidMore(value: Value): Value {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map(saidMore);
  const more: Record<string, Value> = {};
  for (const [name, each] of Object.entries(value)) more[name] = saidMore(each);
  more['later'] = { by: 'a release to come' };
  return more;
}
