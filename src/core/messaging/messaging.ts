import { unreachable, type PeerId, type PeerRef } from '../kernel/machine.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { Delivery } from '../routing/router.ts';
import { Broadcast, BROADCAST_CONFIG, type BroadcastConfig } from './broadcast.ts';
import { Budgets, isLibraryName } from './budgets.ts';
import { Courier, COURIER_CONFIG, type CourierConfig } from './courier.ts';
import { GroupKeeper, GROUP_KEEPER_CONFIG, type GroupKeeperConfig } from './group-keeper.ts';
import { Groups, GROUPS_CONFIG, type GroupsConfig } from './groups.ts';
import { Mailbox } from './mailbox.ts';
import type {
  MessagingOp,
  MessagingOut,
  MessagingRouter,
  OnResult,
  MessagingParts,
} from './messaging-contract.ts';
import type { MessagingMessage, MessagingRouted } from './messaging-message.ts';
import { originOf } from './origin.ts';
import type { OnQuestion } from './own-answers.ts';
import { Recall, RECALL_HANDLER, recalledPoints } from './recall.ts';
import { REPEATS_CONFIG, type RepeatsConfig } from './repeats.ts';
import { RequestClient } from './request-client.ts';
import {
  RequestServer,
  REQUEST_SERVER_CONFIG,
  type RequestServerConfig,
} from './request-server.ts';

export type MessagingConfig = {
  readonly courier?: Partial<CourierConfig>;
  readonly requests?: Partial<RequestServerConfig>;
  readonly broadcast?: Partial<BroadcastConfig>;
  readonly groups?: Partial<GroupsConfig>;
  readonly groupKeeper?: Partial<GroupKeeperConfig>;
  readonly repeats?: Partial<RepeatsConfig>;
  /** False: this peer has no application to receive messages, and senders are told so. */
  readonly isAttended?: boolean;
};

/** How often a keeper of groups removes members that have not refreshed their membership. */
const EXPIRE_MS = 15_000;

/**
 * Messaging between applications: to one peer by its id, to all peers, to groups. None of it is durable, so no
 * message waits for the disk.
 */
export class Messaging {
  readonly budgets = new Budgets();
  readonly courier: Courier;
  readonly requestServer: RequestServer;
  readonly broadcast: Broadcast;
  readonly groupKeeper: GroupKeeper;
  readonly #ring: RingState;
  readonly #router: MessagingRouter;
  readonly #mailbox: Mailbox;
  readonly #requestClient: RequestClient;
  readonly #groups: Groups;
  /** False for an adopted peer, which has no application. */
  readonly isAttended: boolean;
  /** Numbers all messages of this run of the peer, so that receivers can recognize repetitions. */
  #nextNumber = 1;
  #hasExpiry = false;

  constructor(
    parts: MessagingParts,
    config: MessagingConfig = {},
    courier: CourierConfig = { ...COURIER_CONFIG, ...config.courier },
  ) {
    const { ring, router } = parts;
    const { isAttended = true } = config;
    const repeats = { ...REPEATS_CONFIG, ...config.repeats };
    this.isAttended = isAttended;
    this.#ring = ring;
    this.#router = router;
    this.courier = new Courier(parts, courier);
    this.#mailbox = new Mailbox(ring, router, this.courier, repeats);
    this.#requestClient = new RequestClient(ring, this.courier);
    const serverConfig = { ...REQUEST_SERVER_CONFIG, ...config.requests };
    this.requestServer = new RequestServer(ring, router, serverConfig, repeats);
    const onQuestion: OnQuestion = (question, out) => {
      if (question.handler !== RECALL_HANDLER) return out.emit(question);
      this.#groups.renew(recalledPoints(question.payload), question.withinMs, () =>
        this.broadcast.reply(question.token, { type: 'reply', payload: new Uint8Array() }, out),
      );
    };
    const broadcastConfig = { ...BROADCAST_CONFIG, ...config.broadcast, isAttended, onQuestion };
    this.broadcast = new Broadcast(parts, this.budgets, broadcastConfig, repeats);
    this.#groups = new Groups(ring, router, { ...GROUPS_CONFIG, ...config.groups }, repeats);
    const keeperConfig = { ...GROUP_KEEPER_CONFIG, ...config.groupKeeper };
    const recall = new Recall(ring, (payload, ...rest) =>
      this.call({ type: 'ask', handler: RECALL_HANDLER, payload }, ...rest),
    );
    this.groupKeeper = new GroupKeeper({ ...parts, courier: this.courier, recall }, keeperConfig);
  }

  call(op: MessagingOp, timeoutMs: number, onResult: OnResult, out: MessagingOut): void {
    switch (op.type) {
      case 'send':
        return this.#mailbox.send(this.#numbered(op), timeoutMs, onResult, out);
      case 'request':
        return this.#requestClient.request(this.#numbered(op), timeoutMs, onResult, out);
      case 'reply':
        this.requestServer.reply(op.token, op.outcome, out);
        return onResult({ type: 'delivered' });
      case 'broadcast':
      case 'ask':
        return this.broadcast.start(this.#numbered(op), timeoutMs, onResult, out);
      case 'answer':
        this.broadcast.reply(op.token, op.outcome, out);
        return onResult({ type: 'delivered' });
      case 'groupJoin':
        return this.#groups.join(op.group, timeoutMs, onResult, out);
      case 'groupLeave':
        return this.#groups.leave(op.group, timeoutMs, onResult);
      case 'groupMembers':
        return this.#groups.members(op.group, timeoutMs, onResult);
      case 'groupPublish':
        return this.#groups.publish(this.#numbered(op), timeoutMs, onResult, out);
      default:
        return unreachable(op);
    }
  }

  onMessage(from: PeerId, message: MessagingMessage, out: MessagingOut): void {
    switch (message.type) {
      case 'broadcast.delegate':
        return this.broadcast.onDelegate(from, message, out);
      case 'broadcast.done':
        return this.broadcast.onDone(from, message, out);
      case 'group.records':
        return this.groupKeeper.onRecords(message, out);
      default:
        return unreachable(message);
    }
  }

  onDelivery(delivery: Delivery<MessagingRouted>, out: MessagingOut): void {
    const { payload } = delivery;
    if ('to' in payload && payload.to !== this.#ring.self.peer) {
      return this.#passOn(payload.to, delivery);
    }
    if (!this.#isWithinBudget(delivery, out)) return out.count('mail.overBudget');
    switch (payload.type) {
      case 'mail.send':
        if (!this.isAttended) return this.#notHere(delivery);
        return this.#mailbox.onDelivery({ ...delivery, payload }, out);
      case 'mail.request':
        // The outcome of a request to an earlier run is unknown: the request server answers that as usual.
        if (!this.isAttended && payload.toIncarnation === this.#ring.self.incarnation) {
          return this.#notHere(delivery);
        }
        return this.requestServer.onDelivery({ ...delivery, payload }, out);
      case 'group.deliver':
        return this.#groups.onDelivery({ ...delivery, payload }, out);
      case 'broadcast.delegate':
        return this.broadcast.onDelivery({ ...delivery, payload }, out);
      case 'group.join':
      case 'group.leave':
      case 'group.publish':
      case 'group.members':
        return this.groupKeeper.onDelivery({ ...delivery, payload }, out);
      default:
        return out.count('route.strangeDelivery'); // An answer without a request.
    }
  }

  onTimer(name: string, out: MessagingOut): void {
    switch (name) {
      case 'mail.courier':
        return this.courier.onTimer(out);
      case 'mail.requests':
        return this.requestServer.onTimer(out);
      case 'broadcast.jobs':
        return this.broadcast.onTimer(out);
      case 'groups.refresh':
        return this.#groups.refresh(out);
      case 'groups.expire':
        out.setTimer('groups.expire', EXPIRE_MS, 'periodic');
        return this.groupKeeper.onTimer(out);
      default:
        return out.count('peer.strangeTimer');
    }
  }

  /** Called when the peer has its place, for the first time or again. */
  onJoined(out: MessagingOut): void {
    if (!this.#hasExpiry) out.setTimer('groups.expire', EXPIRE_MS);
    this.#hasExpiry = true;
    // The successor hands over the members that it knows, but may have just lost some itself.
    if (!this.#ring.isAlone) this.groupKeeper.onRangeGained(out);
    this.#groups.refresh(out);
  }

  /** A peer that was suspected is back, or this one is: it may have been suspected itself. */
  onAlive(out: MessagingOut): void {
    this.#groups.hurry(out);
  }

  /** This ring has merged with another: keepers on either side know only members of their own. */
  onMerged(out: MessagingOut): void {
    this.groupKeeper.onRangeGained(out);
    this.#groups.refresh(out);
  }

  onRangeChanged(
    change: { readonly from: PeerRef; readonly isGained: boolean },
    out: MessagingOut,
  ): void {
    if (change.isGained) this.groupKeeper.onRangeGained(out);
    else this.groupKeeper.onRangeLost(change.from, out);
  }

  /** Called when a peer is suspected, or its link is gone. */
  onLost(peer: PeerId, out: MessagingOut): void {
    this.courier.onLost(peer, out);
    this.broadcast.onLost(peer, out);
  }

  /** A message over its budget is dropped like a lost one: a refusal of a repetition could deny that the first ran. */
  #isWithinBudget(delivery: Delivery<MessagingRouted>, out: MessagingOut): boolean {
    const { payload } = delivery;
    const origin = originOf(delivery, this.#ring);
    const isCharged =
      payload.type === 'mail.send' ||
      (payload.type === 'mail.request' && !isLibraryName(payload.handler)) ||
      (payload.type === 'group.publish' && !isLibraryName(payload.group));
    if (!isCharged || origin === this.#ring.self.peer) return true;
    return this.budgets.admit(origin, payload.payload.length, out.now);
  }

  /** The message is for another peer, which was expected at our position: we may still have a link to it. */
  #passOn(to: PeerId, delivery: Delivery<MessagingRouted>): void {
    if (!this.#router.handOn(to, delivery)) this.#notHere(delivery);
  }

  #notHere({ trail, request }: Delivery<MessagingRouted>): void {
    this.#router.answer({ trail, request, payload: { type: 'mail.notHere' } });
  }

  #numbered<Op extends object>(op: Op): Op & { readonly number: number } {
    return { ...op, number: this.#nextNumber++ };
  }
}
