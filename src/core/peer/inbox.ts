import type { PeerId } from '../kernel/machine.ts';
import type { Delivery } from '../routing/router.ts';
import { countStrange, HANDLERS, type OnDelivery, type OnMessage } from './message-handlers.ts';
import type { PeerModules } from './modules.ts';
import {
  isOfLaterRelease,
  isStrange,
  LINKED,
  ROUTED,
  type PeerMessage,
  type RoutedPayload,
} from './protocol.ts';

/** Passes a message that came over a link to the module that has registered its type. */
export function receive(modules: PeerModules, from: PeerId, message: PeerMessage): void {
  const { ring, links, detector, linkKeeper, out } = modules;
  const isOwn = from === ring.state.self.peer;
  // Only the driver hands a peer its own messages: answers that waited for the disk.
  if (!isOwn && !links.isOpen(from)) return out.count('message.stray');
  if (!isOwn) detector.onHeard(from, out);
  const registration = LINKED.get(message.type);
  if (!registration) return countStrange(modules, message);
  if (!registration.family.isLinkUpkeep) linkKeeper.onUsed(from, out.now);
  const { onMessage } = HANDLERS[registration.name] as { onMessage: OnMessage<PeerMessage> };
  onMessage(modules, from, message);
}

/** Passes a routed payload that has reached this peer to the module that has registered its type. */
export function deliver(modules: PeerModules, delivery: Delivery<RoutedPayload>): void {
  const { payload, trail, request } = delivery;
  const registration = ROUTED.get(payload.type);
  if (!registration || isStrange(payload)) {
    countStrange(modules, payload);
    if (request === null || !isOfLaterRelease(payload)) return;
    const { router, out } = modules;
    return router.answer({ trail, request, payload: { type: 'routing.unknown' } }, out);
  }
  const { onDelivery } = HANDLERS[registration.name] as { onDelivery: OnDelivery<RoutedPayload> };
  onDelivery(modules, delivery);
}
