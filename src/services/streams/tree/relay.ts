import { packetBytes, type Packet } from '../frame.ts';
import { isBlank } from '../tracks.ts';
import { Cache } from './cache.ts';
import { Edge, type Caller, type Upload } from './edge.ts';
import {
  copyKbps,
  EXTRA_MS_MAX,
  KBPS_FLOOR,
  PATH_LENGTH_MAX,
  PLACES_MAX,
  placesFor,
  RAISE_FACTOR,
} from './limits.ts';
import { Lobby, type LobbyHost } from './lobby.ts';
import type {
  Address,
  Description,
  Message,
  MessageOf,
  Offer,
  Profile,
  Totals,
} from './messages.ts';
import type { Link, Network } from './network.ts';
import type { PlaceLoop } from './place-loop.ts';
import { isOnPath, type Position } from './position.ts';
import { RateMeter } from './rate-meter.ts';
import { addTotals, bestOffers, betterClimber, emptyTotals, suits } from './subtree.ts';

/** A child that has not reported for this long is dropped. */
const CHILD_TIMEOUT_MS = 4_000;
const INVITE_PERIOD_MS = 2_000;
const RELAYS_PERIOD_MS = 5_000;
/** Viewers that probe a full node together are sent to different places, up to this many hops lower. */
const PROBE_SPREAD = 3;
const UNCLES_MAX = 8;

export interface RelayOptions {
  readonly epoch: number;
  readonly position: Position;
  readonly placeLoop: PlaceLoop;
}

/**
 * The downstream half of a source or viewer: it admits children, feeds them and asks them to move.
 *
 * 1. It admits no node that is on its own path.
 * 2. It admits at most one child beyond its places: an orphan, or a relay that is stronger than one
 *    of its children. It then asks the weakest child to move, and dismisses it after `EXTRA_MS_MAX`.
 *    While that place is in use, an orphan replaces a failed child, or a weaker one without children.
 * 3. It invites the strongest viewer of its subtree into a free place, or that of a weaker child.
 * 4. Its packets of any 5 s fit the upload budget, plus one copy if the extra place was in use.
 */
export class Relay implements LobbyHost {
  readonly epoch: number;
  readonly position: Position;
  readonly upload: Upload;
  /** Whether the offers of this subtree have changed. The owner clears it. */
  hasNews = false;
  readonly #network: Network;
  readonly #placeLoop: PlaceLoop;
  readonly #lobby: Lobby;
  readonly #cache = new Cache();
  #children: readonly Edge[] = [];
  /** The children in other browsers, which take places. */
  #remote: readonly Edge[] = [];
  #knownPlaces = 0;
  #wasBlank = false;
  /** The upload budget. A lowered one takes effect when the surplus children have gone. */
  #budgetKbps = 0;
  #overBudgetSinceMs: number | null = null;
  #updatedAtMs: number;
  #invitedAtMs = -Infinity;
  #relaysToldAtMs = -Infinity;

  constructor(network: Network, { epoch, position, placeLoop }: RelayOptions) {
    this.epoch = epoch;
    this.position = position;
    this.#network = network;
    this.#placeLoop = placeLoop;
    this.#lobby = new Lobby(network, this);
    this.#updatedAtMs = network.now();
    this.upload = { window: placeLoop.sent, meter: new RateMeter(network.now()) };
  }

  get children(): readonly Edge[] {
    return this.#children;
  }

  get places(): number {
    // A slow tab is a leaf. A tab that is fed within its browser leaves the uplink to the first tab.
    const { isBehind, isLocal, kbps } = this.position;
    return isBehind || isLocal ? 0 : this.#placeLoop.placesAt(kbps);
  }

  accept(link: Link): void {
    this.#lobby.accept(link);
  }

  /** Sends a new packet to the children, and keeps it for later ones. */
  forward(packet: Packet, bytes: number, nowMs: number): void {
    for (const child of this.#children) child.forward(packet, bytes, nowMs);
    this.#cache.add(packet, bytes);
    if (packet.video?.config) this.upload.window.onKeyFrame(bytes, nowMs);
  }

  tick(nowMs: number): void {
    for (const child of this.#children) child.tick(this.position, nowMs);
    this.upload.meter.tick(nowMs);
    if (this.places !== this.#knownPlaces) this.#rebalance(nowMs);
    if (nowMs - this.#updatedAtMs >= 1_000) this.#update(nowMs);
  }

  /** Tells the children at once that the position has changed. */
  announce(): void {
    const nowMs = this.#network.now();
    // A child that comes before the first black key frame must not get the track's last pictures.
    const isNowBlank = isBlank(this.position.tracks?.video);
    if (isNowBlank && !this.#wasBlank) this.#cache.dropPictures();
    this.#wasBlank = isNowBlank;
    for (const child of this.#children) child.tellStatus(this.position, nowMs);
    if (this.places !== this.#knownPlaces) this.#rebalance(nowMs);
  }

  /** Passes an invitation on towards the viewer that it is for. */
  passDown(invite: MessageOf<'invite'>): void {
    const leads = ({ address, report }: Edge): boolean =>
      address === invite.to || report?.climber?.address === invite.to;
    this.#children.find(leads)?.tell(invite);
  }

  /** This node's own offer, and the best ones of each child's subtree. */
  offers(): Offer[] {
    const nowMs = this.#network.now();
    if (!this.position.isFed(nowMs)) return [];
    const offers = [this.#ownOffer()];
    for (const child of this.#children) {
      if (child.isSilent(nowMs) || child.level > 0) continue;
      if (child.report) offers.push(...child.report.offers);
      else if (!child.isLocal) {
        const depth = this.position.depth + 1;
        const free = child.places;
        offers.push({ address: child.address, depth, free, weakest: PLACES_MAX });
      }
    }
    return offers;
  }

  /** The totals of the viewers below this node, and the room that includes its own places. */
  totals(): Totals {
    const totals = emptyTotals();
    const { kbps } = this.position;
    const roomAt = (rate: number): number =>
      (this.position.isLocal ? 0 : this.#placeLoop.placesAt(rate)) - this.#remote.length;
    totals.room = this.places - this.#remote.length;
    totals.roomIfRaised = roomAt(kbps * RAISE_FACTOR);
    totals.roomAtFloor = roomAt(Math.min(kbps, KBPS_FLOOR));
    for (const { report } of this.#children) if (report) addTotals(totals, report.totals);
    return totals;
  }

  describe(profile: Profile): Description {
    const { address } = this.#network;
    const { isLocal } = this.position;
    const children = this.#children.flatMap(({ address, isLocal, report }) =>
      report
        ? { address, isLocal, profile: report.profile, viewers: report.totals.viewers - 1 }
        : [],
    );
    return { self: { address, isLocal, profile, viewers: this.totals().viewers }, children };
  }

  /** Closes all links. With `isEnd` the children do not look for another parent. */
  close(isEnd: boolean): void {
    for (const { link } of this.#children) {
      if (isEnd) link.send({ type: 'end' });
      link.close();
    }
    this.#children = this.#remote = [];
    this.#lobby.close();
  }

  rescueCount(): number {
    const { places } = this;
    return places === 0 ? 0 : 1 + Math.floor(Math.max(0, places - this.#remote.length) / 2);
  }

  info(caller: Caller): MessageOf<'info'> {
    const { path, delayMs } = this.position;
    return {
      type: 'info',
      path,
      offer: this.#ownOffer(),
      isFed: this.position.isFed(this.#network.now()),
      isLocal: caller.isLocal && this.#hasLocalRoom,
      delayMs,
      below: bestOffers(this.offers().slice(1), () => PROBE_SPREAD * this.#network.random()),
      relays: this.#relaysBut(null),
    };
  }

  admit(caller: Caller, attach: MessageOf<'attach'>): boolean {
    const nowMs = this.#network.now();
    for (const child of this.#children) child.isSuspected ||= child.address === attach.failed;
    const earlier = this.#children.find(({ address }) => address === caller.address);
    if (earlier) this.#drop(earlier);
    if (!this.#canAdmit(caller, attach, nowMs)) return false;
    const isOver = !caller.isLocal && this.#remote.length > this.places;
    const evicted = isOver ? this.#evictableBy(attach) : undefined;
    if (evicted) this.#dismiss(evicted);
    const child = new Edge(caller, attach, this.upload, nowMs);
    child.link.listener = {
      onMessage: message => this.#onMessage(child, message),
      onClose: () => this.#drop(child),
    };
    // The status admits the child, so it must precede a request to move.
    child.tellStatus(this.position, nowMs);
    this.#setChildren([...this.#children, child]);
    this.#tellRelays(child);
    for (const packet of this.#cache.since(attach.after, attach.level > 0)) {
      child.forward(packet, packetBytes(packet), nowMs);
    }
    return true;
  }

  get #hasLocalRoom(): boolean {
    return this.#children.length - this.#remote.length < PLACES_MAX;
  }

  #canAdmit(caller: Caller, attach: MessageOf<'attach'>, nowMs: number): boolean {
    const { path } = this.position;
    if (isOnPath(path, caller.address) || path.length >= PATH_LENGTH_MAX) return false;
    if (!this.position.isFed(nowMs)) return false;
    if (caller.isLocal) return this.#hasLocalRoom;
    if (!attach.isOrphan) return suits(this.#ownOffer(), attach.strength);
    const living = this.#remote.filter(child => !child.isSuspected).length;
    if (this.places === 0) return false;
    const isOverByOne = this.#remote.length === this.places + 1;
    return living <= this.places || (isOverByOne && this.#evictableBy(attach) !== undefined);
  }

  /**
   * The child whose place an orphan gets while the extra place is in use: a failed one, or a weaker
   * one without children. When many relays fail together, leaves would otherwise keep the places
   * that the rest of the tree must grow from, and find no others to move to.
   */
  #evictableBy({ strength }: MessageOf<'attach'>): Edge | undefined {
    const isWeakLeaf = ({ places, report }: Edge): boolean =>
      places < strength && (places === 0 || report?.totals.viewers === 1);
    const [weakest] = this.#remote.filter(isWeakLeaf).sort((a, b) => a.places - b.places);
    return this.#remote.find(child => child.isSuspected) ?? weakest;
  }

  #ownOffer(): Offer {
    const { depth, level } = this.position;
    const free = level > 0 ? -1 : this.places - this.#remote.length;
    // With the extra place in use, no child can be displaced.
    let weakest = PLACES_MAX;
    if (free === 0) for (const { places } of this.#remote) weakest = Math.min(weakest, places);
    return { address: this.#network.address, depth, free: Math.max(0, free), weakest };
  }

  #onMessage(child: Edge, message: Message): void {
    if (message.type !== 'report') return this.#drop(child);
    child.report = message;
    child.places = message.profile.places;
    child.heardAtMs = this.#network.now();
    child.isSuspected = false;
    this.hasNews ||= message.isNews;
  }

  /** Without notice, the child would report this node as failed, and it could lose its own place. */
  #dismiss(child: Edge): void {
    child.tell({ type: 'refused' });
    this.#drop(child);
  }

  #drop(child: Edge): void {
    child.link.close();
    this.#setChildren(this.#children.filter(other => other !== child));
  }

  #setChildren(children: readonly Edge[]): void {
    this.#children = children;
    this.#remote = children.filter(({ isLocal }) => !isLocal);
    this.#rebalance(this.#network.now());
  }

  #rebalance(nowMs: number): void {
    this.#knownPlaces = this.places;
    this.hasNews = true;
    this.#share(nowMs);
    this.#shed(nowMs);
  }

  /** Divides the budget. The extra place comes on top of it. */
  #share(nowMs: number): void {
    const { budgetKbps } = this.#placeLoop;
    const { kbps } = this.position;
    const count = Math.max(1, Math.min(this.#remote.length, placesFor(budgetKbps, kbps)));
    const shareKbps = Math.max(budgetKbps / count, copyKbps(kbps));
    for (const child of this.#remote) child.shareKbps = shareKbps;
    this.#budgetKbps = Math.max(budgetKbps, this.#excessOverBudget() > 0 ? this.#budgetKbps : 0);
    const hasExtra = this.#remote.length > placesFor(this.#budgetKbps, kbps);
    this.upload.window.copies = this.#remote.length;
    this.upload.window.setLimit(this.#budgetKbps + (hasExtra ? copyKbps(kbps) : 0), nowMs);
  }

  /** Asks the children beyond the places to move, weakest first. Returns them. */
  #shed(nowMs: number): Edge[] {
    const excess = this.#remote.length - this.places;
    const isOverBudget = this.#excessOverBudget() > 0;
    this.#overBudgetSinceMs = isOverBudget ? (this.#overBudgetSinceMs ?? nowMs) : null;
    if (excess <= 0) {
      for (const child of this.#remote) child.isAskedToMove = false;
      return [];
    }
    const worth = (child: Edge): number => (child.isSilent(nowMs) ? -1 : child.places);
    // A child that is already looking for a place stays the choice, or two would move.
    const size = ({ report, isAskedToMove }: Edge): number =>
      isAskedToMove ? 0 : (report?.totals.viewers ?? Number.MAX_SAFE_INTEGER);
    const surplus = [...this.#remote]
      .sort((a, b) => worth(a) - worth(b) || size(a) - size(b))
      .slice(0, excess);
    const offers = this.places > 0 ? bestOffers(this.offers(), () => 0) : [];
    const isUrgent = this.position.isBehind;
    for (const child of surplus) {
      child.isAskedToMove = true;
      child.tell({ type: 'move', offers, isUrgent });
    }
    return surplus;
  }

  #excessOverBudget(): number {
    return this.#remote.length - placesFor(this.#placeLoop.budgetKbps, this.position.kbps);
  }

  #update(nowMs: number): void {
    // After a pause of this tab, the children's reports are still on their way.
    const wasPaused = nowMs - this.#updatedAtMs > 2_000;
    this.#updatedAtMs = nowMs;
    for (const child of this.#children) {
      if (wasPaused) child.heardAtMs = nowMs;
      else if (nowMs - child.heardAtMs > CHILD_TIMEOUT_MS) this.#drop(child);
    }
    this.#lobby.update(nowMs);
    this.#placeLoop.update(this.#remote, this.position.kbps, nowMs);
    this.#share(nowMs);
    const surplus = this.#shed(nowMs);
    // The next update would be too late.
    if (nowMs - (this.#overBudgetSinceMs ?? nowMs) > EXTRA_MS_MAX - 1_100) {
      for (const child of surplus.slice(0, this.#excessOverBudget())) this.#dismiss(child);
    }
    if (nowMs - this.#invitedAtMs >= INVITE_PERIOD_MS) this.#invite(nowMs);
    if (nowMs - this.#relaysToldAtMs < RELAYS_PERIOD_MS) return;
    this.#relaysToldAtMs = nowMs;
    for (const child of this.#children) this.#tellRelays(child);
  }

  #invite(nowMs: number): void {
    const climber = this.#children
      .map(child => (child.isSilent(nowMs) ? null : (child.report?.climber ?? null)))
      .reduce(betterClimber, null);
    const offer = this.#ownOffer();
    // Viewers near the goal will move anyway, and a promotion there would push others below it.
    const isHigh = offer.depth + 1 < this.position.depthGoal && this.position.isFed(nowMs);
    if (!climber || !suits(offer, climber.strength) || !isHigh) return;
    this.#invitedAtMs = nowMs;
    this.passDown({ type: 'invite', to: climber.address, offer });
  }

  #tellRelays(child: Edge): void {
    const { parent, siblings, uncles } = this.position;
    const outside = [...(parent === null ? [] : [parent]), ...siblings, ...uncles];
    const relays = { siblings: this.#relaysBut(child), uncles: outside.slice(0, UNCLES_MAX) };
    child.tell({ type: 'relays', ...relays });
  }

  #relaysBut(child: Edge | null): Address[] {
    const relays = this.#remote.filter(other => other !== child && other.places > 0);
    return relays.map(({ address }) => address);
  }
}
