import type { PeerId } from '../kernel/machine.ts';
import type { LinkedOf, RoutedOf } from '../kernel/message-family.ts';
import { answerOnPlace, isPlaceQuestion, type PlaceQuestion } from '../routing/place-answers.ts';
import type { Delivery } from '../routing/router.ts';
import type { Forward } from '../routing/routing-message.ts';
import type { RingPlacing } from '../ring/ring-message.ts';
import type { PeerModules } from './modules.ts';
import { isOfLaterRelease, isStrange, type Families, type RoutedPayload } from './protocol.ts';

export type OnMessage<Message> = (modules: PeerModules, from: PeerId, message: Message) => void;
export type OnDelivery<Payload> = (modules: PeerModules, delivery: Delivery<Payload>) => void;

/** `onMessage` is required for a family with messages over links, `onDelivery` for one with routed payloads. */
type Handlers<Linked, Routed> = ([Linked] extends [never]
  ? unknown
  : { readonly onMessage: OnMessage<Linked> }) &
  ([Routed] extends [never] ? unknown : { readonly onDelivery: OnDelivery<Routed> });

/** Which module handles each family of messages. A module distinguishes its own types. */
export const HANDLERS: {
  readonly [Name in keyof Families]: Handlers<LinkedOf<Families[Name]>, RoutedOf<Families[Name]>>;
} = {
  link: {
    onMessage: ({ links, out }, from, message) => links.onMessage(from, message, out),
  },
  relay: {
    onMessage: ({ relays }, from, message) => relays.onMessage(from, message),
  },
  detector: {
    onMessage: ({ detector, out }, from, message) => detector.onMessage(from, message, out),
  },
  ring: {
    onMessage: ({ ring, out }, from, message) => ring.onMessage(from, message, out),
    onDelivery(modules, delivery) {
      const { payload, trail } = delivery;
      if (isPlaceQuestion(payload)) return answerPlace(modules, { ...delivery, payload });
      modules.ring.onRouted(payload as RingPlacing, trail, modules.out);
    },
  },
  roster: {
    onMessage: ({ roster, out }, from, message) => roster.onMessage(from, message, out),
  },
  route: {
    onMessage(modules, from, message) {
      const { ring, router, out } = modules;
      if (message.type === 'route.forward') onPassingBy(modules, message);
      const isForMe = message.trail[0] === ring.state.self.peer;
      if (message.type === 'route.answer' && isForMe && isStrange(message.payload)) {
        return countStrange(modules, message.payload);
      }
      router.onMessage(from, message, out);
    },
  },
  routing: {
    onDelivery(modules, delivery) {
      const { ring, router, messaging, holdings, out } = modules;
      const { payload } = delivery;
      if (payload.type === 'routing.moving') {
        holdings.transactions?.manager.onMoving(payload, out);
        return router.onMoving(payload, out);
      }
      // Anything else is an answer without a request.
      if (payload.type !== 'routing.lookup') return out.count('route.strangeDelivery');
      // The successor gets the key when this peer has left.
      const isForSucc = payload.needsHandlers === true && !messaging.isAttended;
      if (isForSucc && router.handOn(ring.state.succ.peer, delivery, out)) return;
      answerPlace(modules, { ...delivery, payload });
    },
  },
  finger: {
    onMessage: ({ fingers, out }, from, message) => fingers.onMessage(from, message, out),
  },
  linkKeeper: {
    onMessage({ linkKeeper, messaging, detector, out }, from, message) {
      if (!linkKeeper.onMessage(from, message, out)) return;
      messaging.onLost(from, out);
      detector.forget(from);
    },
  },
  directory: {
    onMessage: ({ directory, out }, _, message) => directory.onRecords(message, out),
    onDelivery: ({ directory, out }, delivery) => directory.onDelivery(delivery, out),
  },
  survey: {
    onMessage: ({ survey, out }, from, message) => survey.onMessage(from, message, out),
  },
  messaging: {
    onMessage: ({ messaging, out }, from, message) => messaging.onMessage(from, message, out),
    onDelivery: ({ messaging, out }, delivery) => messaging.onDelivery(delivery, out),
  },
  replica: {
    onMessage: ({ holdings, out }, from, message) => holdings.keeper?.onMessage(from, message, out),
    onDelivery({ holdings: { keeper }, out }, delivery) {
      if (keeper) keeper.onDelivery(delivery, out);
      else out.count('replica.tooEarly');
    },
  },
  lineage: {
    onMessage: ({ lineages, out }, from, message) => lineages.onMessage(from, message, out),
  },
  transaction: {
    onDelivery({ holdings: { transactions }, out }, delivery) {
      if (transactions) transactions.onDelivery(delivery);
      else out.count('transaction.tooEarly');
    },
  },
};

/** Counts a received value that is malformed, or of a later release. */
export function countStrange({ out }: PeerModules, received: unknown): void {
  out.count(isOfLaterRelease(received) ? 'message.unknown' : 'message.malformed');
}

function answerPlace({ ring, router, out }: PeerModules, delivery: Delivery<PlaceQuestion>): void {
  const { payload, trail, request } = delivery;
  router.answer({ trail, request, payload: answerOnPlace(payload, ring.state, trail.length) }, out);
}

/**
 * Handles a message of a later run of a peer than the known one, or of a peer that joins again. Peers that
 * forward the message then need not wait for the silence of the former run, and send no answer to it.
 */
function onPassingBy({ ring, links, out }: PeerModules, message: Forward<RoutedPayload>): void {
  const { payload, trail, incarnation } = message;
  const [origin] = trail;
  if (origin === undefined) return;
  const isLinkOld = (links.incarnation(origin) ?? Infinity) < incarnation;
  if (!isLinkOld && payload.type !== 'ring.join') return;
  ring.onNewRun(origin, incarnation, [...trail].reverse(), out);
}
