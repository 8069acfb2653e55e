import { Alarm } from '../kernel/alarm.ts';
import { distance, inOpenClosed, inOpenOpen, type Id } from '../kernel/identifier.ts';
import {
  RELAXED_MS,
  remember,
  type Hold,
  type Outbox,
  type PeerId,
  type PeerRef,
} from '../kernel/machine.ts';
import { HOPS_MAX } from '../kernel/schema.ts';
import { UsualTime } from '../kernel/usual-time.ts';
import type { FailureDetector } from '../ring/failure-detector.ts';
import type { LinkTable } from '../ring/link-table.ts';
import type { RingState } from '../ring/ring-state.ts';
import { FINGER_CONFIG } from './finger-table.ts';
import type { BadFinger } from './finger-message.ts';
import { levelWidths } from './ideals.ts';
import { chooseHop } from './next-hop.ts';
import {
  MOVING_MS,
  type Answer,
  type Forward,
  type RouteMessage,
  type RoutingMoving,
} from './routing-message.ts';

/** A routed message has arrived at the peer responsible for its key. */
export type Delivery<Payload> = {
  readonly key: Id;
  readonly payload: Payload;
  /** The way the message came, the origin first: `answer` sends back along it. */
  readonly trail: readonly PeerId[];
  readonly request: number | null;
  /** The run of the peer that sent it. */
  readonly incarnation: number;
};

export type RouterConfig = {
  /** Initial answer timeout, before round trips have been measured. */
  readonly answerMs: number;
  readonly answerMsMin: number;
  readonly answerMsMax: number;
  /** First pause before a repetition when a peer reported that the message got lost. */
  readonly retryMs: number;
  /** Maximum number of messages kept while this peer is joining and does not know its range yet. */
  readonly deferredCountMax: number;
  /** Whether round trips decide between peers that are equally good otherwise. */
  readonly prefersNear: boolean;
};

const ROUTER_CONFIG: RouterConfig = {
  answerMs: 600,
  answerMsMin: 250,
  answerMsMax: 3_000,
  retryMs: 60,
  deferredCountMax: 256,
  prefersNear: true,
};

/** What a payload of this peer waits for before it is sent; `isAnswer`: it is an answer, not a message to a key. */
export type HoldOf<Payload> = (payload: Payload, isAnswer: boolean) => Hold;

/** Peers to route by besides the neighbours. */
export interface Shortcuts {
  /** Distant peers that links are kept to. */
  known(): Iterable<PeerRef>;
  /** The ideal identifier that the peer is a finger for; null when it is none. */
  idealOf(peer: PeerId): Id | null;
  /** `from` sent a message to this peer as its finger for `ideal`. */
  onUsed(from: PeerId, ideal: Id, out: Outbox<BadFinger, never>): void;
}

/**
 * Maximum number of peers that a message passes: some ten on the way to a key among ten thousand peers with
 * arity 2, and as many again behind it. A key that no peer claims for the moment must not be searched for at
 * every peer; the search is repeated instead.
 */
const WALK_MAX = 24;

/**
 * Maximum number of peers that a message for one peer only passes behind the place where that peer should be. A
 * peer that is not met there soon is gone, or far from it, and is then looked up by its id.
 */
const ONLY_WALK_MAX = 5;

/** Called once: with the answer and the peer it came from, or null when the deadline has passed. */
export type OnAnswer<Payload> = (payload: Payload | null) => void;

/**
 * A request found no target: no peer claims the key, or the one peer that it is for is not there. One request
 * at a time goes on searching, ever less often, on behalf of all requests for that target. So a peer that is
 * gone costs no more messages, however many requests there are.
 */
type Miss = {
  count: number;
  dueMs: number;
  /** The number of the request that is searching; null while all wait. */
  by: number | null;
};

const MISS_COUNT_MAX = 1_024;

/** Maximum numbers of peers whose answer times are remembered, and of expired requests that may still be answered. */
const USUAL_COUNT_MAX = 256;
const GIVEN_UP_COUNT_MAX = 256;

/** Maximum answer timeout for a slow peer. */
const PATIENCE_MS_MAX = 10_000;

/** The longest pause between two searches, as a multiple of the first. */
const MISS_GROWTH_MAX = 16;

type Request<Payload> = {
  readonly key: Id;
  readonly payload: Payload;
  readonly only: PeerId | null;
  readonly via: PeerId | null;
  deadlineMs: number;
  /** It or its answer is bulk, so its duration says nothing about round trips. */
  isBulky: boolean;
  readonly onMoving: RequestOptions['onMoving'];
  readonly onAnswer: OnAnswer<Payload>;
  readonly hasRetries: boolean;
  sentMs: number;
  /** When it was first sent on its current way; null once that way has failed. */
  firstMs: number | null;
  dueMs: number;
  tries: number;
  /** First hops that it was sent to, the latest last: the earlier ones brought no answer, and may have crashed. */
  hops: readonly PeerId[];
};

export type RequestOptions = {
  readonly timeoutMs: number;
  /** Deliver to this peer only, wherever else the key may lead. */
  readonly only?: PeerId | null;
  /** The first hop of a peer that has no place on the ring yet. */
  readonly via?: PeerId;
  readonly hasRetries?: boolean;
  /** The request or its answer is on its way: a repetition is useless for this long. */
  readonly onMoving?: (forMs: number) => void;
  /** For modules: called before the null answer if the receiver's release does not know the request. */
  readonly onUnknown?: () => void;
};

/** Where the answer to a delivered message goes. */
export type From = Pick<Delivery<unknown>, 'trail' | 'request'>;

/** An answer to the origin of a delivered message. */
export type Reply<Payload> = From & { readonly payload: Payload };

/** Routing for a module: with its own messages, and without an outbox to pass. */
export interface ModuleRouter<Request, Routed = Request> {
  request(key: Id, payload: Request, options: RequestOptions, onAnswer: OnAnswer<Routed>): void;
  /** Sends once, to this peer only; the message may get lost. */
  send(key: Id, payload: Request, only: PeerId): void;
  answer(to: Reply<Routed>): void;
  handOn(to: PeerId, delivery: Delivery<Routed>): boolean;
}

/** The next hop of a message, with the fields that it is sent with. */
type Step = { readonly peer: PeerId; readonly root: PeerId | null; readonly ideal: Id | null };

type Out<Payload> = Outbox<RouteMessage<Payload> | BadFinger, never>;

/**
 * Recursive greedy routing with a step back. A message goes to ever nearer peers before its key. The last of
 * them, the root, sends it to its successor. If the successor's range begins after the key, the message goes
 * back along the branch until it meets the owner of the key. Where a branch ends without the owner, the message
 * returns the way it came, one peer at a time, and tries what is left there; when it is back at the root, the
 * next successor's branches are tried. Answers return along the trail, without new links. (Mejías and Van Roy
 * 2008.)
 *
 * The trail lists the whole walk, so every peer in it has been tried, and the peer before this one's first
 * mention is the one that the message first came from. Each step leads to a peer never visited or back to that
 * one, so every search ends; `WALK_MAX` bounds it.
 *
 * Only the owner of a key ever says that the key is its own: a wrong finger makes a way longer, but no answer
 * wrong. Requests are repeated, by another first hop, until they are answered or expire: receivers must handle
 * them idempotently.
 */
export class Router<Payload> {
  readonly #ring: RingState;
  readonly #links: LinkTable;
  readonly #detector: FailureDetector;
  readonly #config: RouterConfig;
  readonly #deliver: (delivery: Delivery<Payload>) => void;
  readonly #holdOf: HoldOf<Payload>;
  readonly #isAnsweredLazily: (payload: Payload) => boolean;
  readonly #isHidden: (peer: PeerId) => boolean;
  readonly #shortcuts: Shortcuts;
  readonly #arity: number;
  readonly #widths: readonly number[];
  readonly #requests = new Map<number, Request<Payload>>();
  readonly #misses = new Map<string, Miss>();
  #deferred: Forward<Payload>[] = [];
  /** Drawn at random at the first request: a late answer must not match a request of this peer's next run. */
  #nextRequest = 0;
  #answerMs: number;
  /** How long single peers take to answer requests that are for them only. */
  readonly #usual = new Map<PeerId, UsualTime>();
  /** Requests that expired without an answer: a late answer still tells how long it took. */
  readonly #givenUp = new Map<number, Request<Payload>>();
  readonly #alarm = new Alarm('router.requests');

  constructor(parts: {
    ring: RingState;
    links: LinkTable;
    detector: FailureDetector;
    shortcuts: Shortcuts;
    deliver: (delivery: Delivery<Payload>) => void;
    /** Without it no payload waits for anything. */
    holdOf?: HoldOf<Payload>;
    /** Whether the answer to a request waits for a group commit: the request is not repeated meanwhile. */
    isAnsweredLazily?: (payload: Payload) => boolean;
    /** Whether the peer may stop at any moment. */
    isHidden?: (peer: PeerId) => boolean;
    config?: RouterConfig;
    /** The arity of the fingers. */
    arity?: number;
  }) {
    this.#ring = parts.ring;
    this.#links = parts.links;
    this.#detector = parts.detector;
    this.#shortcuts = parts.shortcuts;
    this.#deliver = parts.deliver;
    this.#holdOf = parts.holdOf ?? (() => 'none');
    this.#isAnsweredLazily = parts.isAnsweredLazily ?? (() => false);
    this.#isHidden = parts.isHidden ?? (() => false);
    this.#config = parts.config ?? ROUTER_CONFIG;
    this.#arity = parts.arity ?? FINGER_CONFIG.arity;
    this.#widths = levelWidths(this.#arity);
    this.#answerMs = this.#config.answerMs;
  }

  /** Sends once, without an answer. `only`: deliver to this peer, wherever the key may lead. */
  send(
    key: Id,
    payload: Payload,
    options: { via?: PeerId | null; only?: PeerId },
    out: Out<Payload>,
  ): void {
    const message = this.#newForward({ key, payload, request: null, only: options.only ?? null });
    if (options.via) this.#sendOn(options.via, message, out);
    else this.#route(message, null, out);
  }

  /** Sends a request to the peer responsible for `key`, and repeats it until it is answered or expires. */
  request(
    key: Id,
    payload: Payload,
    options: RequestOptions,
    onAnswer: OnAnswer<Payload>,
    out: Out<Payload>,
  ): void {
    if (this.#nextRequest === 0) this.#nextRequest = 1 + Math.floor(out.random() * 2 ** 48);
    const number = this.#nextRequest++;
    const request: Request<Payload> = {
      key,
      payload,
      only: options.only ?? null,
      via: options.via ?? null,
      deadlineMs: out.now + options.timeoutMs,
      isBulky: false,
      onMoving: options.onMoving,
      onAnswer,
      hasRetries: options.hasRetries ?? true,
      sentMs: out.now,
      firstMs: out.now,
      dueMs: 0,
      tries: 0,
      hops: [],
    };
    this.#requests.set(number, request);
    this.#try(number, request, out);
    this.#setTimer(out);
  }

  /** Answers a delivered message, back along its trail. */
  answer({ payload, request, trail }: Reply<Payload>, out: Out<Payload>): void {
    const hold = this.#holdOf(payload, true);
    this.#sendBack({ type: 'route.answer', request, trail: [...trail], payload }, out, hold);
  }

  /** Forwards a delivered message to a peer that answers in this one's place. */
  handOn(to: PeerId, delivery: Delivery<Payload>, out: Out<Payload>): boolean {
    if (!this.#isUsable(to) || delivery.trail.length >= HOPS_MAX) return false;
    const { key, payload, request, incarnation } = delivery;
    const self = this.#ring.self.peer;
    const trail = [...delivery.trail, self];
    const rest = { request, only: to, root: self, ideal: null, trail, incarnation };
    out.send(to, { type: 'route.forward', key, payload, ...rest });
    return true;
  }

  onMessage(from: PeerId, message: RouteMessage<Payload>, out: Out<Payload>): void {
    if (message.type !== 'route.forward') return this.#onReturn(message, out);
    if (message.trail.at(-1) !== from) return out.count('route.forgedTrail');
    if (message.ideal !== null) this.#shortcuts.onUsed(from, message.ideal, out);
    this.#route(message, from, out);
  }

  onTimer(out: Out<Payload>): void {
    this.#alarm.reset();
    for (const [number, request] of [...this.#requests]) {
      if (request.deadlineMs <= out.now) {
        remember(this.#givenUp, number, request, GIVEN_UP_COUNT_MAX);
        this.#finish(number, request, null);
      } else if (request.dueMs <= out.now) this.#try(number, request, out);
    }
    this.#setTimer(out);
  }

  /** Postpones the repetitions and timeouts of requests that are on their way over a slow link. */
  onMoving({ requests, hasArrived }: RoutingMoving, out: Out<Payload>): void {
    const forMs = hasArrived ? this.#answerMs : MOVING_MS;
    for (const number of requests) {
      const request = this.#requests.get(number);
      if (!request) continue;
      request.isBulky = true;
      request.dueMs = out.now + forMs;
      request.deadlineMs = Math.max(request.deadlineMs, out.now + MOVING_MS);
      request.onMoving?.(forMs);
    }
    this.#setTimer(out);
  }

  /** This peer has its place: routes the messages that waited for that. */
  onJoined(out: Out<Payload>): void {
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const message of deferred) this.#route(message, message.trail.at(-1) ?? null, out);
  }

  /** A link is gone: unanswered requests that were sent over it take another way at once. */
  onLost(peer: PeerId, out: Out<Payload>): void {
    for (const request of this.#requests.values()) {
      if (request.hops.at(-1) !== peer) continue;
      request.firstMs = null;
      request.dueMs = Math.min(request.dueMs, out.now);
    }
    this.#setTimer(out);
  }

  /** Requests for this peer only that had not found it are sent over the new link. */
  onLinkUp(peer: PeerId, out: Out<Payload>): void {
    for (const request of this.#requests.values()) {
      if (request.only === peer) this.#onMet(placeOf(request), out);
    }
  }

  /** The best linked peer towards `key`, leaving out those that were tried; null if there is none. Hidden peers come last. */
  nextHop(key: Id, tried: readonly PeerId[]): PeerId | null {
    const { self, succ } = this.#ring;
    const { prefersNear } = this.#config;
    const hop = chooseHop(this.#known(), {
      self,
      key,
      widths: this.#widths,
      arity: this.#arity,
      reach: distance(self.position, succ.position),
      isUsable: ({ peer }) => this.#isUsable(peer) && !tried.includes(peer),
      roundTripMs: ({ peer }) => (prefersNear ? this.#detector.roundTripMs(peer) : null),
    });
    if (!hop) return null;
    const isAvoided = this.#isHidden(hop.peer) && hop.position !== key;
    const other = isAvoided ? this.nextHop(key, [...tried, hop.peer]) : null;
    return other === null || this.#isHidden(other) ? hop.peer : other;
  }

  /** The current answer timeout, adapted to the answers that came. */
  get answerMs(): number {
    return this.#answerMs;
  }

  /** The time after which a peer can be taken not to answer a request addressed to it. */
  patienceMs(peer: PeerId): number {
    return Math.min(this.#usual.get(peer)?.longMs ?? 0, PATIENCE_MS_MAX);
  }

  get pendingCount(): number {
    return this.#requests.size;
  }

  #newForward(
    fields: Pick<Forward<Payload>, 'key' | 'payload' | 'request' | 'only'>,
  ): Forward<Payload> {
    const { incarnation } = this.#ring.self;
    return { type: 'route.forward', ...fields, root: null, ideal: null, trail: [], incarnation };
  }

  #try(number: number, request: Request<Payload>, out: Out<Payload>): void {
    if (request.tries > 0 && !request.hasRetries) {
      request.dueMs = request.deadlineMs;
      return;
    }
    if (this.#isSoughtByOther(number, request, out)) return;
    request.tries += 1;
    request.sentMs = out.now;
    const { key, payload, only } = request;
    const answerMs = Math.max(this.#answerMs, only === null ? 0 : this.patienceMs(only));
    const heldMs = this.#isAnsweredLazily(payload) ? RELAXED_MS : 0;
    request.dueMs = out.now + heldMs + answerMs * Math.min(request.tries, 4);
    const message = this.#newForward({ key, payload, request: number, only });
    if (request.via !== null) return this.#sendOn(request.via, message, out);
    this.#route(message, null, out, request);
  }

  /**
   * Whether the request has to wait, for another request that is searching for the same target, or for the next
   * search.
   */
  #isSoughtByOther(number: number, request: Request<Payload>, out: Out<Payload>): boolean {
    const miss = this.#misses.get(placeOf(request));
    const { only, via } = request;
    if (!miss || via !== null || (only !== null && this.#isUsable(only))) return false;
    if (miss.dueMs > out.now && miss.by !== number) {
      request.dueMs = miss.dueMs;
      return true;
    }
    miss.by = number;
    miss.dueMs = out.now + this.#answerMs;
    return false;
  }

  /** The target answered: wake the requests that wait for it. */
  #onMet(place: string, out: Out<Payload>): void {
    if (!this.#misses.delete(place)) return;
    for (const request of this.#requests.values()) {
      if (placeOf(request) === place) request.dueMs = Math.min(request.dueMs, out.now);
    }
    this.#setTimer(out);
  }

  #finish(number: number, request: Request<Payload>, payload: Payload | null): void {
    this.#requests.delete(number);
    request.onAnswer(payload);
  }

  #onReturn(message: Exclude<RouteMessage<Payload>, { type: 'route.forward' }>, out: Out<Payload>) {
    if (message.trail.at(0) !== this.#ring.self.peer) return this.#sendBack(message, out);
    const number = message.request;
    if (number === null) {
      // An answer to a message without a request number: the joiner matches it by its nonce.
      if (message.type === 'route.answer') this.#deliverAnswer(message);
      return;
    }
    const request = this.#requests.get(number);
    if (!request) {
      const late = this.#givenUp.get(number);
      if (late && message.type === 'route.answer') this.#measure(late, out);
      this.#givenUp.delete(number);
      return out.count('route.answerLate'); // It was answered or had expired before.
    }
    if (message.type === 'route.answer') {
      this.#measure(request, out);
      this.#finish(number, request, message.payload);
      return this.#onMet(placeOf(request), out);
    }
    this.#repeatSoon(request, out);
    this.#setTimer(out);
  }

  /**
   * Schedules the repetition of a lost request. A key that no peer claims for the moment is soon claimed again.
   * A peer that was not found is mostly gone, and searching for it takes time of all peers.
   */
  #repeatSoon(request: Request<Payload>, out: Out<Payload>): void {
    const place = placeOf(request);
    const miss = this.#misses.get(place) ?? { count: 0, dueMs: 0, by: null };
    miss.count += 1;
    miss.by = null;
    const growth = request.only === null ? miss.count : 2 ** miss.count;
    miss.dueMs = out.now + this.#config.retryMs * Math.min(growth, MISS_GROWTH_MAX);
    remember(this.#misses, place, miss, MISS_COUNT_MAX);
    request.firstMs = null;
    request.dueMs = miss.dueMs;
  }

  #deliverAnswer(message: Answer<Payload>): void {
    this.#deliver({
      key: this.#ring.self.position,
      payload: message.payload,
      trail: [],
      request: null,
      incarnation: this.#ring.self.incarnation,
    });
  }

  #measure(request: Request<Payload>, out: Out<Payload>): void {
    const { answerMsMin, answerMsMax } = this.#config;
    if (request.isBulky || (request.tries > 1 && request.firstMs === null)) return;
    if (request.only !== null) {
      const usual = this.#usual.get(request.only) ?? new UsualTime();
      remember(this.#usual, request.only, usual, USUAL_COUNT_MAX);
      usual.measure(out.now - (request.firstMs ?? request.sentMs));
    }
    // Which of several tries was answered cannot be told (Karn). But if all answers come late and none is
    // measured, every request is sent twice for as long as the peers are busy.
    const sampleMs =
      request.tries > 1 ? out.now - (request.firstMs ?? out.now) : 4 * (out.now - request.sentMs);
    if (request.tries > 1 && sampleMs < this.#answerMs) return;
    const smoothed = this.#answerMs + (sampleMs - this.#answerMs) / 8;
    this.#answerMs = Math.min(Math.max(smoothed, answerMsMin), answerMsMax);
  }

  #route(
    message: Forward<Payload>,
    from: PeerId | null,
    out: Out<Payload>,
    request?: Request<Payload>,
  ): void {
    const ring = this.#ring;
    if (ring.standing === 'joining') return this.#defer(message, out);
    const isForMe = message.only === null || message.only === ring.self.peer;
    const isMine = message.only === ring.self.peer || ring.isResponsible(message.key);
    if (isForMe && isMine) {
      const { key, payload, trail, incarnation } = message;
      return this.#deliver({
        key,
        payload,
        trail: from === null ? [] : trail,
        request: message.request,
        incarnation,
      });
    }
    if (isTooFar(message)) return this.#fail(message, 'route.tooFar', out);
    const avoid = request?.hops ?? [];
    const next = this.#choose(message, avoid) ?? this.#fromOutside(message, avoid);
    if (!next) return this.#fail(message, 'route.noWay', out);
    if (request) request.hops = avoid.includes(next.peer) ? [next.peer] : [...avoid, next.peer];
    this.#sendOn(next.peer, { ...message, root: next.root, ideal: next.ideal }, out);
  }

  #choose(message: Forward<Payload>, avoid: readonly PeerId[]): Step | null {
    const { only, key, root, trail } = message;
    if (only !== null && this.#isUsable(only)) return { peer: only, root, ideal: null };
    const { self, succ } = this.#ring;
    if (root !== null && root !== self.peer) {
      // Peers that the message passed on its way forward may be tried again: they have not been asked yet which
      // peers follow them.
      const walk = trail.slice(Math.max(0, trail.lastIndexOf(root)));
      const onward = only === null ? null : this.#onward(walk);
      return this.#step(this.#stepBack(key, walk) ?? onward ?? this.#parent(walk), root);
    }
    // The message is not yet behind the key, or has come back from there without finding the owner.
    const isBack = root !== null;
    if (!isBack && inOpenClosed(key, self.position, succ.position)) {
      const next = this.#beyond(key, trail, avoid);
      if (next !== null) return this.#step(next, self.peer);
    }
    const other = avoid.length === 0 ? null : this.nextHop(key, [...trail, ...avoid]);
    const ahead = other ?? this.nextHop(key, trail);
    if (ahead !== null) {
      return { peer: ahead, root: null, ideal: this.#shortcuts.idealOf(ahead) };
    }
    // No peer that we reach is nearer to the key: a peer behind it may reach its owner.
    const beyond = this.#beyond(key, trail, avoid);
    if (beyond !== null || isBack) return this.#step(beyond, self.peer);
    const back = this.#stepBack(key, trail);
    return back !== null ? this.#step(back, self.peer) : this.#step(this.#parent(trail), null);
  }

  /**
   * For messages of a peer that has left the ring, and no longer knows its neighbours: any peer that it still
   * has a link to finds the way.
   */
  #fromOutside({ trail }: Forward<Payload>, avoid: readonly PeerId[]): Step | null {
    if (this.#ring.standing !== 'handedOver' || trail.length > 0) return null;
    const peers = [...this.#links.openLinks.keys()].filter(peer => this.#isUsable(peer));
    return this.#step(peers.find(peer => !avoid.includes(peer)) ?? peers[0] ?? null, null);
  }

  #step(peer: PeerId | null, root: PeerId | null): Step | null {
    return peer === null ? null : { peer, root, ideal: null };
  }

  /**
   * The successor, if it was not tried: the peer searched for may follow a peer further on, and have a link to
   * that one only.
   */
  #onward(tried: readonly PeerId[]): PeerId | null {
    const { peer } = this.#ring.succ;
    return tried.includes(peer) || !this.#isUsable(peer) ? null : peer;
  }

  /** Where the message came from first: the peer before this one's first mention, or the last. */
  #parent(trail: readonly PeerId[]): PeerId | null {
    const first = trail.indexOf(this.#ring.self.peer);
    const parent = trail.at(first < 0 ? -1 : first - 1);
    return first === 0 || parent === undefined || !this.#isUsable(parent) ? null : parent;
  }

  /**
   * The first successor at or after the key that was not tried, and one of `avoid` only if there is no other.
   * If the successor does not answer, or reaches no other peer, the one after it is most likely to know.
   */
  #beyond(key: Id, tried: readonly PeerId[], avoid: readonly PeerId[]): PeerId | null {
    const { self, successors } = this.#ring;
    const keyDistance = distance(self.position, key);
    let avoided: PeerId | null = null;
    for (const { peer, position } of successors) {
      if (distance(self.position, position) < keyDistance) continue;
      if (tried.includes(peer) || !this.#isUsable(peer)) continue;
      if (!avoid.includes(peer)) return peer;
      avoided ??= peer;
    }
    return avoided;
  }

  /** The nearest peer at or after the key among those before this one: the owner is behind one of them. */
  #stepBack(key: Id, tried: readonly PeerId[]): PeerId | null {
    const { self, pred, predList } = this.#ring;
    let nearest: PeerRef | null = null;
    for (const ref of [pred, ...predList.values()]) {
      if (ref.peer === self.peer || tried.includes(ref.peer) || !this.#isUsable(ref.peer)) continue;
      if (ref.position !== key && !inOpenOpen(ref.position, key, self.position)) continue;
      if (!nearest || distance(key, ref.position) < distance(key, nearest.position)) nearest = ref;
    }
    return nearest?.peer ?? null;
  }

  *#known(): Iterable<PeerRef> {
    yield* this.#ring.successors;
    yield* this.#ring.predList.values();
    yield* this.#shortcuts.known();
  }

  #isUsable(peer: PeerId): boolean {
    return this.#links.isOpen(peer) && !this.#detector.isSuspected(peer);
  }

  #sendOn(to: PeerId, message: Forward<Payload>, out: Out<Payload>): void {
    // Only the origin's payload can depend on what is not durable yet, not a forwarded one.
    const hold = message.trail.length === 0 ? this.#holdOf(message.payload, false) : 'none';
    out.send(to, { ...message, trail: [...message.trail, this.#ring.self.peer] }, hold);
  }

  #defer(message: Forward<Payload>, out: Out<Payload>): void {
    if (this.#deferred.length < this.#config.deferredCountMax) this.#deferred.push(message);
    else this.#fail(message, 'route.deferredOverflow', out);
  }

  #fail(message: Forward<Payload>, reason: string, out: Out<Payload>): void {
    out.count(reason);
    if (message.request === null) return;
    const failed = {
      type: 'route.failed',
      request: message.request,
      trail: message.trail,
    } as const;
    if (message.trail.length > 0) return this.#sendBack(failed, out);
    const request = this.#requests.get(message.request);
    if (request) this.#repeatSoon(request, out);
  }

  /** Sends to the earliest peer of the trail that has a link to this one: the shortest way back. */
  #sendBack(
    message: Exclude<RouteMessage<Payload>, { type: 'route.forward' }>,
    out: Out<Payload>,
    hold: Hold = 'none',
  ): void {
    const { self } = this.#ring;
    if (message.trail.length === 0 || message.trail[0] === self.peer) {
      // Sent through the driver like any other message: it must be held until its data is durable, even when it
      // is for this peer.
      return out.send(self.peer, { ...message, trail: [self.peer] }, hold);
    }
    const index = message.trail.findIndex(peer => this.#isUsable(peer));
    const next = message.trail[index];
    if (next === undefined) return out.count('route.noWayBack');
    out.send(next, { ...message, trail: message.trail.slice(0, index + 1) }, hold);
  }

  #setTimer(out: Out<Payload>): void {
    let dueMs = Infinity;
    for (const { dueMs: ownMs, deadlineMs } of this.#requests.values()) {
      dueMs = Math.min(dueMs, ownMs, deadlineMs);
    }
    // A timer that fires too early does no harm: most requests are answered long before they are due.
    this.#alarm.setAt(dueMs, out);
  }
}

/** The target of a request: the owner of the key, or one peer that is searched for there. */
function placeOf({ only, key }: Pick<Request<unknown>, 'only' | 'key'>): string {
  return `${key} ${only}`;
}

function isTooFar({ trail, root, only }: Forward<unknown>): boolean {
  if (trail.length >= WALK_MAX) return true;
  if (only === null || root === null) return false;
  return trail.length - 1 - trail.indexOf(root) > ONLY_WALK_MAX;
}
