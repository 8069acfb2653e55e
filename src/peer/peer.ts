import { decode } from '../kernel/codec.ts';
import type { Id } from '../kernel/identifier.ts';
import { unreachable, type PeerId, type PeerRef } from '../kernel/machine.ts';
import { Directory } from '../messaging/directory.ts';
import { Messaging } from '../messaging/messaging.ts';
import type {
  DirectoryRecords,
  DirectoryRouted,
  MessagingMessage,
  MessagingRouted,
  SurveyVisit,
} from '../messaging/messaging-message.ts';
import { Survey } from '../messaging/survey.ts';
import type { LineageMessage } from '../replication/lineage/lineage-message.ts';
import { Lineages } from '../replication/lineage/lineages.ts';
import { SETTLED_MS } from '../replication/lineage/two-founders.ts';
import type { ReplicaKeeper } from '../replication/replica-keeper.ts';
import type { ReplicaRouted } from '../replication/replica-message.ts';
import type { LastWordsMessage } from '../replication/views/last-words-message.ts';
import { FailureDetector } from '../ring/failure-detector.ts';
import type { DetectorMessage, LinkMessage } from '../ring/link-message.ts';
import { LinkTable, type WayFinder } from '../ring/link-table.ts';
import { Probation } from '../ring/probation.ts';
import type { RingMessage, RingPlacing } from '../ring/ring-message.ts';
import { Ring } from '../ring/ring.ts';
import { Roster } from '../ring/roster.ts';
import { memberProfile, type RosterTell } from '../ring/traits.ts';
import type { FingerMessage } from '../routing/finger-message.ts';
import { FingerTable } from '../routing/finger-table.ts';
import { LinkKeeper, type LinkKeeperMessage } from '../routing/link-keeper.ts';
import { answerOnPlace, isPlaceQuestion } from '../routing/place-answers.ts';
import { Router, type Delivery } from '../routing/router.ts';
import type { Forward, RouteMessage } from '../routing/routing-message.ts';
import { isAnsweredLazily, type TransactionRouted } from '../transaction/transaction-message.ts';
import type { Transactions } from '../transaction/transactions.ts';
import { PeerCalls } from './peer-calls.ts';
import type { PeerCommand, PeerEffect, PeerEnvironment, PeerEvent, PeerInput } from './contract.ts';
import { Holdings } from './holdings.ts';
import { LostLinks } from './lost-links.ts';
import { movingNotices } from './moving-notices.ts';
import { PeerOutbox } from './outbox.ts';
import { parsePlace, PLACE_KEY, type PeerPlace } from './place.ts';
import {
  decodeMessage,
  holdOf,
  isOfLaterRelease,
  isStrange,
  moduleOf,
  type PeerMessage,
  type RoutedPayload,
} from './protocol.ts';
import { lookUp, moduleRouterOf, ringRouterOf } from './routers.ts';
import { Tunable, type Tuning } from './tuning.ts';
import { VersionWatch } from './version-watch.ts';

/** After this long without any step this tab was frozen, and other peers may have suspected it. */
const FROZEN_MS = 3_000;

/** Messages that need no answer, so a peer that receives one may stay silent. */
const LAST_WORDS: ReadonlySet<string> = new Set([
  'detector.pong',
  'ring.fixOk',
  'ring.successors',
  'route.answer',
  'route.fingerOk',
  'directory.records',
  'roster.tell',
]);

/** Messages that peers repeat periodically while nothing happens; no caller waits for the answers. */
const UPKEEP: ReadonlySet<string> = new Set([
  'ring.fix',
  'route.useFinger',
  'directory.publish',
  'replica.pull',
]);

/**
 * One peer: all core modules wired together. The only place that knows them all. Pure and synchronous: a step
 * takes one input and returns its effects.
 */
export class Peer {
  readonly ring: Ring;
  readonly links: LinkTable;
  readonly roster: Roster;
  readonly detector: FailureDetector;
  readonly router: Router<RoutedPayload>;
  readonly fingers: FingerTable;
  readonly linkKeeper: LinkKeeper;
  readonly directory: Directory;
  readonly messaging: Messaging;
  readonly counters = new Map<string, number>();
  /** Other networks of the same name. */
  readonly lineages: Lineages;
  /** The peer's former place, as recorded in its store; null for a new one. */
  readonly formerPlace: PeerPlace | null;
  readonly calls: PeerCalls;
  readonly #survey: Survey;
  readonly #versions: VersionWatch;
  readonly #out: PeerOutbox;
  readonly #holdings: Holdings;
  readonly #lostLinks: LostLinks;
  readonly #tunable: Tunable;
  /** The time of this peer's last step. */
  #awakeMs = Infinity;
  readonly #hasReplicas: boolean;
  /** Whether its place has been written to the store. */
  #isPlaced = false;
  /** Whether its network has ended: then its store is empty, and must stay so. */
  #isOver = false;
  /** Whether it has said goodbye: other peers rely on its last messages, so it must do nothing more. */
  #hasSaidGoodbye = false;

  constructor(environment: PeerEnvironment) {
    const { peer, incarnation, config = {} } = environment;
    const isPlace = ({ table, key }: { table: string; key: string }): boolean =>
      table === 'meta' && key === PLACE_KEY;
    const place = parsePlace(environment.records.find(isPlace)?.value);
    this.formerPlace = place;
    this.#hasReplicas = config.hasReplicas !== false;
    const self: PeerRef = { peer, incarnation, position: place?.position ?? (0 as Id) };
    const out = new PeerOutbox(environment, this.counters);
    this.#out = out;
    const routing = { router: () => this.router, out };
    const tunable = new Tunable(config);
    this.#tunable = tunable;
    this.detector = new FailureDetector(tunable.detector);
    const way: WayFinder = {
      nextHop: (position, tried) => this.router.nextHop(position, tried),
      isSuspected: peer => this.detector.isSuspected(peer),
      silenceMs: (peer, nowMs) => this.detector.silenceMs(peer, nowMs),
      isHeld: peer => this.detector.isHeld(peer),
    };
    this.links = new LinkTable(() => this.ring.state.self, way, config.links);
    const ways = { way, shortcuts: () => this.fingers.refs() };
    this.ring = new Ring(self, this.links, ringRouterOf(routing), ways, tunable.ring);
    const { state } = this.ring;
    state.former = place?.terms ?? null;
    const { links } = this;
    const { profile = memberProfile(peer) } = environment;
    const probation = new Probation(profile, place !== null, config.probationMs);
    this.roster = new Roster(state, links, probation);
    this.lineages = this.#makeLineages(environment);
    const lookup = lookUp.bind(null, routing);
    this.fingers = new FingerTable({ ring: state, links, lookup }, config.fingers);
    const isNeeded = (peer: PeerId) =>
      this.fingers.needs(peer) ||
      this.lineages.needs(peer) ||
      this.keeper?.needsLink(peer) === true;
    this.linkKeeper = new LinkKeeper({ ring: state, links, isNeeded }, tunable.linkKeeper);
    this.router = new Router<RoutedPayload>({
      ring: state,
      links: this.links,
      detector: this.detector,
      shortcuts: this.fingers,
      deliver: delivery => this.#onDelivery(delivery),
      holdOf,
      isAnsweredLazily,
      ...(config.router && { config: config.router }),
      ...(config.fingers && { arity: config.fingers.arity }),
    });
    this.directory = new Directory(state, moduleRouterOf<DirectoryRouted>(routing));
    this.messaging = new Messaging(
      {
        ring: state,
        links: this.links,
        detector: this.detector,
        directory: this.directory,
        router: moduleRouterOf<MessagingRouted>(routing),
        shortcuts: () => this.fingers.refs(),
        questions: () => environment.keeping(),
      },
      config.messaging,
      tunable.courier,
    );
    const { version = null } = environment;
    this.#versions = new VersionWatch(version);
    this.#survey = new Survey(state, this.links, {
      version,
      itemCount: () => this.keeper?.items.size ?? 0,
    });
    this.calls = new PeerCalls(
      {
        replicas: () => {
          const { keeper, transactions } = this;
          return keeper && transactions ? { keeper, transactions } : null;
        },
        directory: this.directory,
        messaging: this.messaging,
        survey: this.#survey,
        lookup,
      },
      out,
      config.pace,
    );
    const { ring, detector, fingers, linkKeeper, router, messaging } = this;
    this.#lostLinks = new LostLinks(
      { ring, links, detector, fingers, linkKeeper, router, messaging },
      out,
    );
    this.#holdings = new Holdings(
      environment,
      {
        ring,
        links,
        whereabouts: {
          isSuspected: peer => detector.isSuspected(peer),
          isGone: peer => !links.isOpen(peer) || detector.isSuspected(peer),
          positionOf: peer => this.roster.positionOf(peer),
          locate: (peer, onFound) => this.#locate(peer, onFound),
        },
        placing: {
          roster: this.roster,
          connect: ({ peer, ...where }) => links.connect(peer, { path: [], ...where }, out),
        },
        labelOf: other => this.roster.cardOf(other)?.traits.label ?? null,
        replicaRouter: moduleRouterOf<ReplicaRouted>(routing),
        transactionRouter: moduleRouterOf<TransactionRouted>(routing),
      },
      out,
    );
    out.onSend = (to, message) => {
      const { type } = message.type === 'route.forward' ? message.payload : message;
      if (!LAST_WORDS.has(type)) this.detector.onAsked(to, UPKEEP.has(type), out);
    };
    this.detector.start(out);
    this.linkKeeper.start(out);
  }

  /** The current values of the settings that may change while the peer runs. */
  get tuning(): Tuning {
    return this.#tunable.tuning;
  }

  /** Null until the peer has a place and knows the terms of its ring. */
  get keeper(): ReplicaKeeper | null {
    return this.#holdings.keeper;
  }

  /** Null as long as `keeper` is: transactions depend on the replicas. */
  get transactions(): Transactions | null {
    return this.#holdings.transactions;
  }

  /** Handles one input completely, and returns its effects. */
  step(input: PeerInput): readonly PeerEffect[] {
    this.#out.begin();
    const sleptMs = this.#out.now - this.#awakeMs;
    this.#awakeMs = this.#out.now;
    if (sleptMs > FROZEN_MS) this.messaging.onAlive(this.#out);
    this.detector.onStep(this.#out);
    this.#handle(input);
    this.#hearEvents();
    if (this.#hasReplicas && !this.#isOver) this.roster.afterStep(this.#out);
    this.#hearEvents();
    return this.#out.take();
  }

  /** Passes the modules' events to each other, before the next input is handled. */
  #hearEvents(): void {
    for (let event = this.#out.nextEvent(); event; event = this.#out.nextEvent()) {
      this.#onEvent(event);
    }
  }

  /** Returns the effects of the constructor: the driver carries them out before the first step. */
  start(): readonly PeerEffect[] {
    return this.#out.take();
  }

  #handle(input: PeerInput): void {
    const out = this.#out;
    const isGoodbye = input.type === 'command' && input.command.type === 'goodbye';
    if (this.#hasSaidGoodbye || (this.#isOver && !isGoodbye)) return;
    switch (input.type) {
      case 'message':
        return this.#onBytes(input.from, input.bytes);
      case 'messages':
        return input.parts.forEach(part => this.#onBytes(input.from, part));
      case 'plainMessage':
        return this.#onMessage(input.from, input.message);
      case 'plainMessages':
        return input.messages.forEach(message => this.#onMessage(input.from, message));
      case 'timer':
        return this.#onTimer(input.name);
      case 'command':
        return this.#onCommand(input.command);
      case 'linkUp':
        return this.links.onUp(input.peer, input.session, input, out);
      case 'linkDown':
        return this.links.onDown(input.peer, out);
      case 'linkHeard':
        if (!this.links.isOpen(input.peer)) return;
        this.linkKeeper.onUsed(input.peer, out.now);
        return this.detector.onHeard(input.peer, out);
      case 'bulk':
        return movingNotices(input, this.ring.state.self.peer).forEach(notice =>
          this.router.answer(notice, out),
        );
      case 'evidence':
        if (this.links.incarnation(input.peer) !== input.incarnation) {
          return out.count('detector.evidenceOfOtherRun');
        }
        return this.detector.onEvidence(input.peer, input.evidence, out);
      case 'linkFailed':
        return this.links.onFailed(input.peer, input.session, out);
      case 'linkSignal':
        return this.links.onSignal(input.peer, input.session, input.data, out);
      default:
        return unreachable(input);
    }
  }

  #onBytes(from: PeerId, bytes: Uint8Array): void {
    const message = decodeMessage(bytes);
    if (!message) return this.#countStrange(decode(bytes)?.value);
    this.#onMessage(from, message);
  }

  #onMessage(from: PeerId, message: PeerMessage): void {
    this.#hearEvents(); // Events of the previous message in the same frame.
    if (this.#isOver) return;
    const out = this.#out;
    const isOwn = from === this.ring.state.self.peer;
    // Only the driver hands a peer its own messages: answers that waited for the disk.
    if (!isOwn && !this.links.isOpen(from)) return out.count('message.stray');
    if (!isOwn) this.detector.onHeard(from, out);
    switch (moduleOf(message.type)) {
      case 'link':
        return this.links.onMessage(from, message as LinkMessage, out);
      case 'detector':
        return this.detector.onMessage(from, message as DetectorMessage, out);
      case 'linkKeeper':
        if (!this.linkKeeper.onMessage(from, message as LinkKeeperMessage, out)) return;
        this.messaging.onLost(from, out);
        return this.detector.forget(from);
      default:
        this.linkKeeper.onUsed(from, out.now);
        return this.#onModuleMessage(from, message);
    }
  }

  /** Passes a message that does not concern links to the module that its name begins with. */
  #onModuleMessage(from: PeerId, message: PeerMessage): void {
    const out = this.#out;
    switch (moduleOf(message.type)) {
      case 'roster':
        return this.roster.onMessage(from, message as RosterTell, out);
      case 'finger':
        return this.fingers.onMessage(from, message as FingerMessage, out);
      case 'route':
        return this.#onRouteMessage(from, message as RouteMessage<RoutedPayload>);
      case 'directory':
        return this.directory.onRecords(message as DirectoryRecords, out);
      case 'survey':
        return this.#survey.onMessage(from, message as SurveyVisit, out);
      case 'broadcast':
      case 'group':
        return this.messaging.onMessage(from, message as MessagingMessage, out);
      case 'view':
        return this.keeper?.onLastWords(from, message as LastWordsMessage, out);
      case 'lineage':
        return this.lineages.onMessage(from, message as LineageMessage, out);
      default:
        return this.ring.onMessage(from, message as RingMessage, out);
    }
  }

  #onRouteMessage(from: PeerId, message: RouteMessage<RoutedPayload>): void {
    if (message.type === 'route.forward') this.#onPassingBy(message);
    const isForMe = message.trail[0] === this.ring.state.self.peer;
    if (message.type === 'route.answer' && isForMe && isStrange(message.payload)) {
      return this.#countStrange(message.payload);
    }
    this.router.onMessage(from, message, this.#out);
  }

  #countStrange(said: unknown): void {
    this.#out.count(isOfLaterRelease(said) ? 'message.unknown' : 'message.malformed');
  }

  #onTimer(name: string): void {
    const out = this.#out;
    const module = name.slice(0, name.indexOf('.'));
    switch (module) {
      case 'link':
        return this.links.onTimer(out);
      case 'detector':
        if (name === 'detector.doubt') return this.detector.onDoubt(out);
        this.detector.setNear(
          new Set([...this.ring.nearPeers(), ...(this.keeper?.nearPeers ?? [])]),
          out,
        );
        this.#lostLinks.hangUpOnSilent();
        return this.detector.onTick(out);
      case 'ring':
        return this.ring.onTimer(name, out);
      case 'roster':
        return this.roster.onTimer(out);
      case 'router':
        return this.router.onTimer(out);
      case 'fingers':
        return this.fingers.onTimer(name, out);
      case 'linkKeeper':
        return this.linkKeeper.onTimer(out);
      case 'directory':
        return this.directory.publish(out);
      case 'survey':
        return this.#survey.onTimer(out);
      case 'version':
        return this.#versions.look(this.links.openLinks.values(), out);
      case 'calls':
        return this.calls.onTimer();
      case 'replica':
      case 'register':
      case 'observe':
        return this.keeper?.onTimer(name, out);
      case 'transaction':
        return this.transactions?.onTimer();
      case 'lineage':
        return this.lineages.onTimer(out);
      case 'mail':
      case 'broadcast':
      case 'groups':
        return this.messaging.onTimer(name, out);
      default:
        return out.count('peer.strangeTimer');
    }
  }

  #onCommand(command: PeerCommand): void {
    const out = this.#out;
    switch (command.type) {
      case 'found':
        this.ring.state.self = { ...this.ring.state.self, position: command.position };
        return this.ring.found(command.terms, out);
      case 'join':
        return this.ring.join({ position: command.position }, out);
      case 'actAlone':
        return this.ring.actAlone(out);
      case 'merge':
        return this.ring.merge(command.ref, out);
      case 'leave':
        return this.ring.leave(out);
      case 'goodbye':
        return this.#sayGoodbye();
      case 'call':
        return this.calls.start(command.call, command.timeoutMs, command.op);
      case 'withdraw':
        return this.calls.withdraw(command.call);
      case 'profile':
        return this.roster.setProfile(command.profile);
      case 'tune':
        this.#tunable.tuning = command.tuning;
        return;
      default:
        return unreachable(command);
    }
  }

  #sayGoodbye(): void {
    for (const [peer, { incarnation }] of this.links.openLinks) {
      const words = this.#isOver ? null : this.keeper?.parts.lastWords.to(peer, incarnation);
      if (words) this.#out.send(peer, words);
      this.#out.send(peer, { type: 'link.goodbye' });
    }
    this.ring.state.standing = 'gone';
    this.#hasSaidGoodbye = true;
  }

  /**
   * Handles a message of a later run of a peer than the known one, or of a peer that joins again. Peers that
   * forward the message then need not wait for the silence of the former run, and send no answer to it.
   */
  #onPassingBy({ payload, trail, incarnation }: Forward<RoutedPayload>): void {
    const [origin] = trail;
    if (origin === undefined) return;
    const isLinkOld = (this.links.incarnation(origin) ?? Infinity) < incarnation;
    if (!isLinkOld && payload.type !== 'ring.join') return;
    this.ring.onNewRun(origin, incarnation, [...trail].reverse(), this.#out);
  }

  #onDelivery(delivery: Delivery<RoutedPayload>): void {
    const out = this.#out;
    const { payload, trail, request } = delivery;
    if (isStrange(payload)) {
      this.#countStrange(payload);
      if (request === null || !isOfLaterRelease(payload)) return;
      return this.router.answer({ trail, request, payload: { type: 'routing.unknown' } }, out);
    }
    if (payload.type === 'routing.lookup' && payload.needsHandlers && !this.messaging.isAttended) {
      // The successor gets the key when this peer has left.
      if (this.router.handOn(this.ring.state.succ.peer, delivery, out)) return;
    }
    if (payload.type === 'routing.moving') {
      this.transactions?.manager.onMoving(payload, out);
      return this.router.onMoving(payload, out);
    }
    if (isPlaceQuestion(payload)) {
      const answer = answerOnPlace(payload, this.ring.state, trail.length);
      return this.router.answer({ trail, request, payload: answer }, out);
    }
    // A message is for the module that its name begins with; each module distinguishes its own types.
    switch (moduleOf(payload.type)) {
      case 'ring':
        return this.ring.onRouted(payload as RingPlacing, trail, out);
      case 'routing':
        return out.count('route.strangeDelivery'); // An answer without a request.
      case 'directory':
        return this.directory.onDelivery({ ...delivery, payload: payload as DirectoryRouted }, out);
      case 'mail':
      case 'broadcast':
      case 'group':
        return this.messaging.onDelivery({ ...delivery, payload: payload as MessagingRouted }, out);
      case 'transaction':
        if (!this.transactions) return out.count('transaction.tooEarly');
        return this.transactions.onDelivery({ ...delivery, payload: payload as TransactionRouted });
      default:
        if (!this.keeper) return out.count('replica.tooEarly');
        return this.keeper.onDelivery({ ...delivery, payload: payload as ReplicaRouted }, out);
    }
  }

  /** Passes events of one module to the others; upward only, and in one place. */
  #onEvent(event: PeerEvent): void {
    const out = this.#out;
    switch (event.type) {
      case 'link.up':
        this.roster.onLinkChanged(event.peer);
        this.#versions.onLinksChanged(out);
        this.detector.watch(event.peer, out);
        this.#lostLinks.onAlive(event.peer);
        this.linkKeeper.onUsed(event.peer, out.now);
        this.ring.onLinkUp(event.peer, event.incarnation, event.isFirstContact, out);
        this.lineages.onLinkUp(event.peer, out);
        this.keeper?.onLinkUp(event.peer, event.incarnation, out);
        this.transactions?.onLinkUp(event.peer, event.incarnation);
        this.router.onLinkUp(event.peer, out);
        return this.fingers.onLinkUp(event.peer, event.incarnation, out);
      case 'link.down':
        this.roster.onLinkChanged(event.peer);
        this.#versions.onLinksChanged(out);
        this.lineages.onLinkDown(event.peer);
        this.keeper?.onPeerLost(event.peer, event.isCertain, out);
        this.keeper?.absences.onLost(event.peer, out);
        return this.#lostLinks.onDown(event.peer, event.incarnation, event.isCertain);
      case 'link.failed':
        this.fingers.onLinkFailed(event.peer, out);
        return this.ring.onLinkFailed(event.peer, out);
      case 'roster.changed':
        return this.keeper?.onRosterChanged(event.dropped, out);
      case 'roster.heard':
        return this.keeper?.onPeerHeard(event.peer, out);
      case 'detector.suspect':
        this.keeper?.onPeerLost(event.peer, event.isCertain, out);
        this.keeper?.absences.onLost(event.peer, out);
        return this.#lostLinks.onSuspect(event.peer, event.isCertain);
      case 'detector.alive':
        this.keeper?.onPeerHeard(event.peer, out);
        this.#lostLinks.onAlive(event.peer);
        this.messaging.onAlive(out);
        return this.ring.onAlive(event.peer, out);
      case 'ring.joined':
        return this.#onJoined();
      case 'ring.refused':
        return this.lineages.onRefused(event.contact, event.terms, out);
      case 'ring.otherLineage':
        return this.lineages.onHello(event.with.peer, event.terms, out);
      case 'ring.predChanged':
        this.ring.onChanged(out);
        this.fingers.onRangeChanged(out);
        if (!event.isGained) this.directory.onRangeLost(event.pred, event.from, out);
        this.messaging.onRangeChanged(event, out);
        this.keeper?.absences.onChanged(out);
        return this.keeper?.onRangeChanged(event, out);
      case 'ring.succChanged':
        this.ring.onChanged(out);
        return this.fingers.wake(out);
      case 'ring.merged':
        this.directory.publish(out);
        return this.messaging.onMerged(out);
      case 'replica.changed':
        return this.transactions?.onReplicasChanged();
      case 'replica.slotsChanged':
        this.keeper?.absences.onChanged(out);
        return this.keeper?.onSlotsChanged(event.slots, out);
      case 'transaction.traced':
        return this.calls.onTraced(event.trace);
      case 'ring.handedOver':
        if (this.keeper) return this.keeper.handOverAll(out);
        // The data that a former run has left in the store was not loaded yet: it stays there.
        return out.emit({ type: 'replica.drained', isComplete: !this.#holdings.isAny });
      default:
        return; // For the driver only.
    }
  }

  #onJoined(): void {
    const out = this.#out;
    const { state } = this.ring;
    this.roster.onJoined(out);
    if (!this.#isPlaced && state.terms) {
      this.#isPlaced = true;
      const place: PeerPlace = { position: state.self.position, terms: state.terms };
      out.persist([{ table: 'meta', key: 'place', value: place }], 'strict');
      if (this.#hasReplicas) this.#holdings.start(this.formerPlace === null);
    }
    this.fingers.wake(out);
    this.directory.publish(out);
    this.messaging.onJoined(out);
    this.router.onJoined(out);
    this.lineages.onJoined(out);
    this.keeper?.absences.onChanged(out);
  }

  /** Looks a peer up in the directory, and remembers its position for later requests. */
  #locate(peer: PeerId, onFound: (position: Id | null) => void): void {
    const onAnswer = (ref: PeerRef | null): void => {
      if (ref) this.roster.onLocated(peer, ref.position);
      onFound(ref?.position ?? null);
    };
    this.directory.locate(peer, onAnswer, this.#out);
  }

  #makeLineages(environment: PeerEnvironment): Lineages {
    const out = this.#out;
    return new Lineages({
      ring: this.ring.state,
      links: this.links,
      roster: this.roster,
      isSettled: ({ foundedAtMs }) =>
        (environment.wallMs?.() ?? out.now) - foundedAtMs >=
        (environment.config?.settledMs ?? SETTLED_MS),
      keeper: () => this.keeper,
      isSuspected: peer => this.detector.isSuspected(peer),
      shortcuts: () => this.fingers.refs(),
      greet: peer => this.ring.greet(peer, out),
      join: () => this.ring.join({ position: this.formerPlace?.position ?? null }, out),
      foundAgain: terms => this.ring.found(terms, out),
      wipe: () => {
        this.#holdings.wipe();
        this.#isOver = true;
      },
    });
  }
}
