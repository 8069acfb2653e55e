import type { LinkOutbox, PeerId } from '../../kernel/machine.ts';
import { HOPS_MAX } from '../../kernel/schema.ts';
import type { LinkMessage } from '../../ring/link-message.ts';
import type { LinkEvent } from '../../ring/link-table.ts';
import type { RingTerms } from '../../ring/ring-message.ts';
import { roleOf } from '../../ring/traits.ts';
import { AlwaysOnMark } from './always-on-mark.ts';
import { lineOf, supersedes } from './ancestry.ts';
import { withEndNotice } from './end-notices.ts';
import { ForeignPeers, READY_MS } from './foreign-peers.ts';
import { Histories, mayStepAside, type Rollback } from './histories.ts';
import { KinFinder } from './kin-finder.ts';
import type { LineageEvent, LineageParts } from './lineage-contract.ts';
import type { LineageHost } from './lineage-host.ts';
import type {
  Exchanged,
  Heir,
  LineageAsk,
  LineageAskOk,
  LineageAway,
  LineageExchange,
  LineageKin,
  LineageMessage,
  LineageMet,
  LineageSettle,
  SettleOutcome,
} from './lineage-message.ts';
import { hasBases, lineageOf, replacedKey } from './lineage-tag.ts';
import type { Gate } from './put-back.ts';
import { isRecovery } from './recovery.ts';
import type { ReplicaEvent } from '../replica-contract.ts';
import type { ReplicaKeeper } from '../replica-keeper.ts';
import { rulingFor, Steadiness } from './ruling.ts';
import { SettlePost, type OnDone, type Request } from './settle-post.ts';
import { browserCount, hasAlwaysOn, isLarger } from './two-founders.ts';
import { compareLineages, isSameLineage, type Lineage } from '../views/view.ts';

type Out = LinkOutbox<LineageMessage | LinkMessage, LineageEvent | LinkEvent | ReplicaEvent>;

/** Interval at which work in progress is checked. */
const TICK_MS = 250;

/** Interval between questions to the other network. */
const ASK_MS = 1_000;

/** Interval at which a peer without a link to the other network looks for one. */
const SEEK_MS = 3_000;

/** Interval at which the successor is reminded of the network to merge into. */
const REMIND_MS = 5_000;

/** How long a refused peer looks for other peers of its own network. */
const REFUSED_MS = 4_000;

/** How long a network that has closed no slot yet looks for the one that it was to merge into. */
const HEIR_MS = 30_000;

/** How long new peers are sent to the other network after it has asked this one, which could not decide. */
const SEND_AWAY_MS = 5_000;

/** The copies of tabs that were cut off together differ by up to this time. That is no reason for the older to give way. */
const COPY_LEAD_MS = 5_000;

/** A question of another network, and the network in which this peer had its place when it arrived. */
type Question = {
  readonly from: PeerId;
  readonly ask: Pick<LineageAsk, 'of'>;
  readonly own: Lineage;
};

/** A question, and the parts of a peer with replicas that decide it. */
type Hearing = Question & {
  readonly ask: LineageAsk;
  readonly keeper: ReplicaKeeper;
  readonly host: LineageHost;
};

type Answer = Pick<LineageAskOk, 'isOver' | 'isStaying' | 'isReplaced'> & End;

/** How a network has ended. */
type End = Pick<LineageMet, 'isRetired' | 'isWhole'>;

/** State of a peer without a place: the member that refused it, and until when it looks for its own network. */
type Refused = { readonly contact: PeerId; readonly untilMs: number; kin: PeerId | null };

/**
 * Merges networks of one name that were founded independently. Of two networks the older one decides which stays:
 * itself, unless it has never had an always-on peer and the other is much larger and not new. It writes that down
 * before anything else, and never changes it. The peers of the other one learn of it at first contacts and pass it on
 * from neighbour to neighbour; each of them looks for a link to the network that stays, and puts back the data that it
 * owns (`Dissolver`). When all data is there, they restart as new peers of that network.
 *
 * A peer whose store belongs to another network than those that it can join does not join them before that: it is a
 * ring of one until it meets peers of its own network. A network that lacks its majority waits for its peers, as it
 * would without the other one.
 */
export class Lineages {
  readonly #parts: LineageParts;
  readonly #foreign: ForeignPeers;
  readonly #steadiness = new Steadiness();
  readonly #post = new SettlePost();
  readonly #kin: KinFinder;
  readonly #mark: AlwaysOnMark;
  readonly #histories: Histories;
  /** The network into which ours merges, and a peer of it. */
  #heir: Heir | null = null;
  /** The peer of another network to which a link is being made. */
  #dialed: PeerId | null = null;
  #refused: Refused | null = null;
  /** When the heir was found, or last had a contact here. */
  #heirMs = 0;
  #soughtMs = 0;
  #remindedMs = 0;
  /** The network that has continued ours for good. */
  #replacement: Lineage | null = null;
  #nextNoticeMs = 0;
  #firstLinkMs: number | null = null;
  #isTicking = false;
  #isOver = false;

  constructor(parts: LineageParts) {
    this.#parts = parts;
    this.#foreign = new ForeignPeers(parts);
    this.#kin = new KinFinder(parts);
    this.#mark = new AlwaysOnMark(parts);
    this.#histories = new Histories(parts);
  }

  /** The network into which ours merges; null if there is none. */
  get heir(): Lineage | null {
    return this.#heir?.lineage ?? null;
  }

  /** The network in which this peer has a place. */
  get own(): Lineage | null {
    const { terms, standing } = this.#parts.ring;
    return terms && standing === 'member' ? lineageOf(terms) : null;
  }

  /** See `ForeignPeers.isMeeting`. */
  get isMeeting(): boolean {
    return this.#foreign.isMeeting;
  }

  /** Whether a merge is under way or about to begin. The networks that ours continues count only once they can decide. */
  get expectsMerge(): boolean {
    const continued = this.#parts.ring.terms?.continues?.map(lineageOf) ?? [];
    const isOther = ([peer, { lineage }]: [PeerId, { readonly lineage: Lineage }]): boolean =>
      this.#foreign.isUsable(peer) && !continued.some(one => isSameLineage(one, lineage));
    return this.#heir !== null || [...this.#foreign].some(isOther);
  }

  get #isBlocked(): boolean {
    return (this.#parts.keeper()?.awaited().share ?? 0) > 0;
  }

  /** Whether the link to this peer is wanted. */
  needs(peer: PeerId): boolean {
    return peer === this.#dialed || (this.#heir !== null && this.#foreign.has(peer));
  }

  /** A member of another network said hello. */
  onHello(peer: PeerId, terms: RingTerms, out: Out): void {
    this.#foreign.meetWith(peer, terms, out.now);
    this.#wake(out);
  }

  /** The member that was asked for a place is of another network than our store. */
  onRefused(contact: PeerId, terms: RingTerms, out: Out): void {
    this.#foreign.meetWith(contact, terms, out.now);
    this.#refused = { contact, untilMs: out.now + REFUSED_MS, kin: null };
    this.#wake(out);
  }

  onJoined(out: Out): void {
    this.#refused = null;
    this.#histories.start(out);
    for (const peer of this.#foreign.keys()) {
      if (this.#foreign.isUsable(peer)) this.#parts.greet(peer);
    }
    this.#wake(out);
  }

  /** This peer's role may have changed. */
  onRosterChanged(out: Out): void {
    this.#histories.start(out);
    if (this.#mark.isDue) this.#wake(out);
  }

  onLinkUp(peer: PeerId, out: Out): void {
    this.#histories.onLinkUp(peer, out);
    const isNew = !this.own && !this.#parts.ring.former;
    if (isNew) this.#sendEndNotices(peer, out);
    if (peer === this.#refused?.kin && this.#parts.ring.standing === 'idle') {
      this.#refused = null;
      return this.#parts.join();
    }
    this.#kin.onLinkUp(peer);
    const { terms } = this.#parts.ring;
    if (peer !== this.#dialed || !terms) return;
    this.#dialed = null;
    this.#sendAsk(peer, lineageOf(terms), out);
  }

  /** The heir may vanish right after the merge, so this peer looks for it only for a short time. */
  #sendEndNotices(peer: PeerId, out: Out): void {
    const { destination, endNotices } = this.#parts;
    this.#firstLinkMs ??= out.now;
    const sought = out.now - this.#firstLinkMs < SEND_AWAY_MS ? destination : null;
    for (const notice of endNotices) {
      const seeksHeir = sought !== null && isSameLineage(notice.heir.lineage, sought);
      out.send(peer, { ...notice, ...(seeksHeir && { seeksHeir }) });
    }
  }

  onLinkDown(peer: PeerId): void {
    this.#foreign.delete(peer);
    if (this.#dialed === peer) this.#dialed = null;
    this.#post.onLost(peer);
  }

  onMessage(from: PeerId, message: LineageMessage, out: Out): void {
    switch (message.type) {
      case 'lineage.history':
        return this.#onRollback(this.#histories.onMessage(from, message, out), out);
      case 'lineage.met':
        return this.#onMet(message, out);
      case 'lineage.away':
        return this.#onAway(message, out);
      case 'lineage.kin':
        return this.#onKin(message, out);
      case 'lineage.ask':
        return this.#onAsk(from, message, out);
      case 'lineage.askOk':
        return this.#onAskOk(from, message, out);
      case 'lineage.settle':
      case 'lineage.exchange':
        return this.#onSettle(from, message, out);
      case 'lineage.settleOk':
      case 'lineage.exchangeOk':
        if (!this.#post.onAnswer(from, message)) out.count('lineage.strangeAnswer');
    }
  }

  onTimer(name: string, out: Out): void {
    if (name === 'lineage.history') return this.#histories.onTimer(out);
    this.#isTicking = false;
    if (this.#isOver) return;
    this.#post.expire(out.now);
    if (this.#refused) {
      this.#onWaiting(this.#refused, out);
      return this.#wake(out);
    }
    const { own } = this;
    if (!own) return;
    if (this.#mark.isDue) {
      this.#mark.advance(out);
      this.#wake(out);
    }
    if (this.#considerAll(own, out)) this.#wake(out);
    if (!this.#heir) return;
    this.#giveWay(own, this.#heir, out);
    this.#wake(out);
  }

  /** The always-on peer's majority would overwrite this peer's data, so the peer leaves its store as it is. */
  #onRollback(rollback: Rollback | null, out: Out): void {
    const { ring, roster, canSetAside } = this.#parts;
    const terms = ring.terms ?? ring.former;
    const views = rollback && this.#parts.viewsOfData();
    if (!rollback || !views || !terms) return;
    const isSetAside =
      canSetAside &&
      roster.own.traits.role !== 'always-on' &&
      mayStepAside(views, { self: ring.self.peer, alwaysOn: rollback.peer });
    out.emit({ type: 'lineage.rolledBack', ...rollback, isSetAside });
    if (isSetAside) this.#restart(lineageOf(terms), out, { mayLoseData: true });
  }

  #wake(out: Out): void {
    if (this.#isTicking || this.#isOver) return;
    this.#isTicking = true;
    out.setTimer('lineage.tick', TICK_MS);
  }

  /** A peer without a place: asks for peers of its own network, or whether it may restart as a new peer. */
  #onWaiting({ contact, untilMs }: Refused, out: Out): void {
    const { ring } = this.#parts;
    const former = ring.former;
    if (!former) return; // Only peers with a former network are refused.
    const isHopeless = !this.#foreign.isUsable(contact) || untilMs <= out.now;
    if (!isHopeless) return this.#ask(contact, lineageOf(former), out);
    this.#refused = null;
    if (ring.standing === 'idle') this.#parts.foundAgain(former);
  }

  #ask(peer: PeerId, of: Lineage, out: Out): void {
    const foreign = this.#foreign.get(peer);
    if (!foreign || out.now - foreign.askedMs < ASK_MS) return;
    foreign.askedMs = out.now;
    this.#sendAsk(peer, of, out);
  }

  #sendAsk(peer: PeerId, of: Lineage, out: Out): void {
    const { ring, roster } = this.#parts;
    const terms = ring.terms ?? ring.former;
    const asked = this.#foreign.get(peer)?.lineage;
    const isContinued =
      asked && terms?.continues?.some(one => isSameLineage(lineageOf(one), asked));
    // A network that ours continues has lost no data if it can decide again, so it stays, however large ours is.
    // The age is checked here, too, because earlier releases decide by the size alone.
    const isYielding = isContinued || !this.#parts.isSettled(of);
    const size = browserCount(ring, roster);
    const isReplaced = asked && this.#replacement && isSameLineage(asked, this.#replacement);
    const copy = terms && copyOf(terms);
    out.send(peer, {
      type: 'lineage.ask',
      of,
      size: isYielding ? 1 : size,
      ...(!this.own && { isUnplaced: true }),
      ...(this.#isBlocked && { isBlocked: true }),
      ...(isReplaced && { isReplaced }),
      ...(copy && { copy: { ...copy, size } }),
      ...(terms && { terms }),
    });
  }

  /** Checks all linked peers of other networks. Returns whether some still have to say which network stays. */
  #considerAll(own: Lineage, out: Out): boolean {
    let isOpen = false;
    for (const [peer, { lineage, isStaying }] of this.#foreign) {
      if (this.#foreign.isUsable(peer) && this.#endsByRestore(peer, own, out)) {
        isOpen = true;
        continue;
      }
      // Peers of a younger network ask us.
      if (!this.#foreign.isUsable(peer) || compareLineages(lineage, own) >= 0) continue;
      if (isStaying) this.#consider(own, { lineage, contact: { peer, way: [peer] } }, out);
      if (isStaying !== null) continue;
      isOpen = true;
      this.#ask(peer, own, out);
    }
    return isOpen;
  }

  /**
   * Whether a restore has replaced the peer's network or ours, so that the two must not merge. The one that stays records
   * the end of the other before it says so, because outboxes and services wait for that record.
   */
  #endsByRestore(peer: PeerId, own: Lineage, out: Out): boolean {
    const [ours, foreign] = [this.#parts.ring.terms, this.#foreign.get(peer)];
    if (!ours || !foreign?.terms) return false;
    const { lineage: of, terms: theirs } = foreign;
    const hasWon = supersedes(ours, theirs);
    if (!hasWon && !supersedes(theirs, ours)) return false;
    if (this.#heir && isSameLineage(this.#heir.lineage, of)) this.#heir = null;
    if (!hasWon) this.#ask(peer, own, out);
    if (!hasWon || out.now - foreign.askedMs < ASK_MS) return true;
    foreign.askedMs = out.now;
    this.#parts.keeper()?.upkeep.run(({ host }) => {
      const tell = (): void => this.#answerAsStaying({ from: peer, ask: { of }, own, host }, out);
      host.retire(lineOf(theirs).map(lineageOf), tell, out);
    });
    return true;
  }

  /** Another network was found: decides whether to merge into it, or notes a contact in it. */
  #consider(own: Lineage, found: Heir, out: Out): void {
    // A third network may name one that has given way to ours. Each of the two would then wait for the other.
    const hasYielded = [...this.#foreign.values()].some(
      ({ lineage, isStaying }) => isStaying === false && isSameLineage(lineage, found.lineage),
    );
    if (hasYielded || isSameLineage(found.lineage, own)) return;
    const known = this.#heir;
    const order = known ? compareLineages(found.lineage, known.lineage) : -1;
    if (order === 0 && !known?.contact) this.#heir = found;
    if (order >= 0) return;
    this.#goTo(own, found, out);
  }

  #goTo(own: Lineage, found: Heir, out: Out): void {
    this.#heir = found;
    this.#heirMs = out.now;
    out.emit({ type: 'lineage.heir', lineage: found.lineage });
    this.#spread(own, found, this.#neighbours(), null, out);
    this.#wake(out);
  }

  /** Tells peers of this network about the heir. */
  #spread(
    own: Lineage,
    { lineage, contact }: Heir,
    peers: Iterable<PeerId>,
    end: End | null,
    out: Out,
  ): void {
    const heir = { lineage, contact: prepend(this.#parts.ring.self.peer, contact) };
    for (const peer of peers) {
      out.send(peer, { type: 'lineage.met', of: own, heir, isOver: end !== null, ...end });
    }
  }

  #neighbours(): Set<PeerId> {
    const { succ, pred, predList, successors, self } = this.#parts.ring;
    const peers = new Set<PeerId>([succ.peer, pred.peer, ...predList.keys()]);
    for (const { peer } of successors) peers.add(peer);
    for (const { peer } of this.#parts.shortcuts()) peers.add(peer);
    peers.delete(self.peer);
    for (const peer of peers) {
      if (!this.#parts.links.isOpen(peer) || this.#foreign.has(peer)) peers.delete(peer);
    }
    return peers;
  }

  #giveWay(own: Lineage, heir: Heir, out: Out): void {
    const { ring } = this.#parts;
    const keeper = this.#parts.keeper();
    const contact = this.#foreign.contactOf(heir.lineage, out.now);
    const isReady =
      contact !== null && out.now - (this.#foreign.get(contact)?.readyMs ?? -Infinity) < READY_MS;
    keeper?.absences.onMerging(contact ?? heir.contact?.peer ?? null, isReady, out);
    // A new peer could not write here, because the slots are being closed.
    if (isReady) ring.sendsAwayUntilMs = out.now + SEND_AWAY_MS;
    const isBound = contact !== null || keeper?.isClosing === true;
    if (isBound) this.#heirMs = out.now;
    if (isBound && out.now - this.#remindedMs >= REMIND_MS) {
      this.#remindedMs = out.now;
      // The successor may have joined meanwhile, or have been away.
      const next = [ring.succ.peer].filter(peer => this.#neighbours().has(peer));
      this.#spread(own, heir, next, null, out);
    }
    // A network with an heir takes in no other one, so it must not wait for it for ever.
    if (out.now - this.#heirMs >= HEIR_MS) this.#heir = null;
    const isReplaced = this.#replacement && isSameLineage(this.#replacement, heir.lineage);
    // A blocked continuation cannot merge. Its tab has chosen not to wait, so it delivers the changes through another one.
    const isStranded = isReady && hasBases(own);
    if ((isReplaced || isStranded) && this.#isBlocked) this.#onReplaced(own, isReady, out);
    if (this.#isOver) return;
    if (contact === null) return this.#seek(own, heir, out);
    this.#ask(contact, own, out);
    const dissolver = keeper?.upkeep.value?.dissolver;
    if (isReady) dissolver?.advance(this.#gate(contact, [own, heir.lineage], out), out);
  }

  /** Our network is blocked, and another one takes its place. New peers go there, and so does this tab if it can. */
  #onReplaced(own: Lineage, isReachable: boolean, out: Out): void {
    if (out.now < this.#nextNoticeMs) return;
    this.#nextNoticeMs = out.now + ASK_MS;
    this.#sendAway(own, out);
    if (!isReachable) return;
    if (this.#hasPart()) out.emit({ type: 'lineage.replaced' });
    else this.#restart(own, out);
  }

  /** Refuses new peers for a while. A new peer asks whoever is next to its future place, so the neighbours are told. */
  #sendAway(of: Lineage, out: Out): void {
    this.#parts.ring.sendsAwayUntilMs = out.now + SEND_AWAY_MS;
    for (const peer of this.#neighbours()) {
      out.send(peer, { type: 'lineage.away', of, isChecked: true });
    }
  }

  /** Whether this peer keeps data of any slot. */
  #hasPart(): boolean {
    const keeper = this.#parts.keeper();
    return Boolean(keeper?.standby?.table) || [...(keeper?.parts.slots.parts() ?? [])].length > 0;
  }

  /** No peer of the other network answers: looks for one through the peer that reported it, or by a first contact. */
  #seek(own: Lineage, { lineage, contact }: Heir, out: Out): void {
    if (out.now - this.#soughtMs < SEEK_MS) return;
    this.#soughtMs = out.now;
    if (contact && !this.#parts.links.isOpen(contact.peer)) {
      this.#dialed = contact.peer;
      const whereabouts = { path: contact.way, position: null, incarnation: null };
      this.#parts.links.connect(contact.peer, whereabouts, out);
    } else if (contact && !this.#foreign.has(contact.peer)) {
      // The link is older than the peer's place there, so no hellos were exchanged.
      this.#foreign.meet(contact.peer, lineage, out.now);
    }
    for (const [peer, foreign] of this.#foreign) {
      const isOfIt = isSameLineage(foreign.lineage, lineage);
      if (isOfIt && this.#foreign.isUsable(peer)) this.#ask(peer, own, out);
    }
    out.emit({ type: 'ring.probe', peers: [] });
  }

  #gate(contact: PeerId, [of, lineage]: readonly [Lineage, Lineage], out: Out): Gate {
    const { continues = [], shape = null } = this.#foreign.get(contact) ?? {};
    // A job outlasts this call, and a peer of an earlier release does not check `to`.
    const isThere = (): boolean =>
      isSameLineage(this.#foreign.get(contact)?.lineage ?? lineage, lineage);
    const send = (request: Request, onDone: OnDone): void =>
      this.#foreign.isUsable(contact) && isThere()
        ? this.#post.send(contact, request, onDone, out)
        : onDone(null);
    return {
      settle: (items, way, onDone) =>
        send({ type: 'lineage.settle', of, to: lineage, way, items: [...items] }, answer =>
          onDone(answer?.type === 'lineage.settleOk' ? answer.outcomes : null),
        ),
      exchange: (request, onDone) =>
        send({ type: 'lineage.exchange', of, to: lineage, ...request }, answer =>
          onDone(answer?.type === 'lineage.exchangeOk' ? answer : null),
        ),
      lineage,
      continues,
      shape,
      isReplacement: this.#replacement !== null && isSameLineage(this.#replacement, lineage),
    };
  }

  /** Whether one of the two networks has continued the other, or both have continued a third. */
  #isRelated(other: Lineage): boolean {
    const { terms, former } = this.#parts.ring;
    const isContinuation = [...this.#foreign.values()].some(
      ({ lineage, continues }) => isSameLineage(lineage, other) && continues.length > 0,
    );
    return (terms ?? former)?.continues !== undefined || isContinuation || isRecovery(other);
  }

  #onMet(message: LineageMet, out: Out): void {
    const { of, heir, isOver, seeksHeir } = message;
    const { own } = this;
    const isAstray = own && seeksHeir && !isSameLineage(heir.lineage, own);
    if (isAstray && this.#isBlocked) this.#sendAway(own, out);
    if (!own || !isSameLineage(of, own)) return out.count('lineage.strangeNews');
    this.#consider(own, heir, out);
    if (isOver) this.#end(heir.lineage, message, out);
  }

  /** Another network can serve new peers; a neighbour that it has asked cannot. */
  #onAway({ of, isChecked }: LineageAway, out: Out): void {
    const { own } = this;
    if (!own || !isSameLineage(of, own)) return out.count('lineage.strangeNews');
    if (isRecovery(own) && !isChecked) return;
    // This peer may have its majority all the same.
    if (!this.#isBlocked) return;
    this.#parts.ring.sendsAwayUntilMs = out.now + SEND_AWAY_MS;
    // A guest cannot continue by itself and has nothing to put back, so it becomes a new peer, too.
    const isGuest = roleOf(this.#parts.roster.own.traits) === 'guest';
    if (isGuest && !this.#hasPart()) this.#restart(own, out);
    else this.#leaveIfAstray(own, out);
  }

  /** After a merge, a third network that is blocked may admit this peer before it learns to send new peers away. */
  #leaveIfAstray(own: Lineage, out: Out): void {
    const { destination } = this.#parts;
    if (this.#isOver || !destination || isSameLineage(destination, own)) return;
    if (this.#isBlocked && !this.#hasPart()) this.#restart(destination, out);
  }

  #onKin(message: LineageKin, out: Out): void {
    const { own } = this;
    if (!own) return out.count('lineage.notMember');
    if (isSameLineage(message.of, own)) return this.#kin.onIntroduced(message, out);
    this.#kin.passOn(message, this.#foreign.kinOf(message.of, message.peer), out);
  }

  /** A question from a peer of another network, which may merge into this one. */
  #onAsk(from: PeerId, ask: LineageAsk, out: Out): void {
    const { of, isUnplaced } = ask;
    const { own } = this;
    if (!own) return out.count('lineage.notMember');
    if (isSameLineage(of, own)) return out.count('lineage.sameNetwork');
    if (ask.terms) this.#foreign.meetWith(from, ask.terms, out.now, !isUnplaced);
    else this.#foreign.meet(from, of, out.now, !isUnplaced);
    this.#wake(out);
    if (this.#endsByRestore(from, own, out)) return;
    if (!isUnplaced) {
      this.#kin.introduce(from, of, [...this.#foreign.kinOf(of, from), ...this.#neighbours()], out);
    }
    const question = { from, ask, own };
    const keeper = this.#parts.keeper();
    if (!keeper) return this.#answer(question, { isOver: null, isStaying: true }, out);
    const host = keeper.upkeep.value?.host;
    if (host) return this.#decide({ ...question, keeper, host }, out);
    keeper.upkeep.run(() => this.#parts.links.isOpen(from) && this.#onAsk(from, ask, out));
  }

  #decide(hearing: Hearing, out: Out): void {
    const { ask, own, keeper, host } = hearing;
    const { ring, roster } = this.#parts;
    const count = browserCount(ring, roster);
    const copy = ring.terms && copyOf(ring.terms);
    const isSibling = copy && ask.copy && isSameLineage(copy.of, ask.copy.of);
    const isStaler = isSibling ? (ask.copy?.atMs ?? 0) > copy.atMs + COPY_LEAD_MS : null;
    // A continuation is as old as its root. A later founder that took in its data could not pass deletions on to that root.
    const isOfOlderRoot =
      ask.copy !== undefined &&
      compareLineages(ask.copy.of, copy?.of ?? own) < 0 &&
      !isRecovery(copy?.of ?? own) &&
      !(isLarger(count, ask.copy.size) && this.#parts.isSettled(own));
    const isMuchLarger = isLarger(ask.size, count) && this.#parts.isSettled(ask.of);
    // In a stranger's lineage, the restored data would not be safe from the lineages that the restore has replaced.
    const isFixed = hasAlwaysOn(roster) || Boolean(ring.terms?.ancestry?.restoredAtMs);
    const ruling = rulingFor({
      isAskerOlder: compareLineages(ask.of, own) < 0,
      hasBegunToMerge: keeper.isClosing && this.#isFree(out.now),
      isBlocked: this.#isBlocked,
      isOutnumbered: isStaler ?? ((isOfOlderRoot || isMuchLarger) && !isFixed),
    });
    if (ruling === 'stays') return this.#answerAsStaying(hearing, out);
    if (ruling === 'yields') return this.#yield(hearing, out);
    if (ruling === 'unknown') {
      this.#steadiness.reset();
      return this.#answerAsBlocked(hearing, out);
    }
    // The decision is final, and the asker repeats its question.
    const isOutnumbered = ruling === 'record-yields' && !isStaler;
    if (isOutnumbered && !this.#heir && !this.#steadiness.holds(count, out.now)) return;
    const onRecorded = (isStaying: boolean | null): void => {
      if (isStaying === null) this.#answerAsBlocked(hearing, out);
      else if (isStaying) this.#answerAsStaying(hearing, out);
      else this.#yield(hearing, out);
    };
    host.stays([own, ask.of], isOutnumbered ? null : ruling === 'record-stays', onRecorded, out);
  }

  /** The network into which ours was to merge may have merged into another one, and be over. */
  #isFree(nowMs: number): boolean {
    return !this.#heir || this.#foreign.contactOf(this.#heir.lineage, nowMs) === null;
  }

  /**
   * Other slots of this network may lack their majority, even if none of this peer's does. A network that merged into
   * it would wait for those.
   */
  #answerAsStaying(hearing: Question & Pick<Hearing, 'host'>, out: Out): void {
    const { ask, host } = hearing;
    const onKnown = (isReplaced: boolean | null): void =>
      this.#answer(
        hearing,
        { isOver: false, isStaying: true, ...(isReplaced && { isReplaced }) },
        out,
      );
    host.isOver(
      ask.of,
      (isOver, end) => {
        if (isOver === false) host.hasReplaced(ask.of, onKnown, out);
        else this.#answer(hearing, { isOver, isStaying: isOver, ...end }, out);
      },
      out,
    );
  }

  /** A network with an heir takes in no other one, so the heir must be able to take the data. Until then it asks again. */
  #yield(question: Hearing, out: Out): void {
    const { from, ask, own } = question;
    if (ask.isBlocked) return;
    if (!ask.isUnplaced && this.#isFree(out.now) && this.own) {
      this.#goTo(own, { lineage: ask.of, contact: { peer: from, way: [from] } }, out);
    }
    this.#answer(question, { isOver: null, isStaying: false }, out);
    this.#parts.ring.sendsAwayUntilMs = 0;
  }

  #answerAsBlocked(hearing: Hearing, out: Out): void {
    const { from, ask, own, keeper } = hearing;
    const unknown = { isOver: null, isStaying: null };
    // A replaced network is no place for new peers, even while ours is blocked.
    if (ask.isReplaced || keeper.items.get(replacedKey(ask.of))?.value) {
      return this.#answer(hearing, { ...unknown, isReplaced: true }, out);
    }
    this.#answer(hearing, unknown, out);
    // After a recovery, the asker is most likely a store of the replaced network, which also sends new peers away.
    const isContinued = this.#foreign.get(from)?.continues.some(one => isSameLineage(one, own));
    if (!isRecovery(own) || isContinued) {
      this.#sendAway(own, out);
      this.#leaveIfAstray(own, out);
    }
    // Too few of our peers are present to know: the others may have merged into that network while we were gone.
    this.#ask(from, own, out);
  }

  #answer(
    { from, ask: { of }, own }: Question,
    { isOver, isStaying, ...more }: Answer,
    out: Out,
  ): void {
    const { self, terms } = this.#parts.ring;
    const next = this.#heir ?? (isStaying === null ? this.#foreign.another(of) : null);
    const heir = next && { lineage: next.lineage, contact: prepend(self.peer, next.contact) };
    const kin = this.#foreign.kinOf(of, from);
    const continues = terms?.continues?.map(lineageOf) ?? [];
    out.send(from, {
      type: 'lineage.askOk',
      of,
      own,
      isOver,
      isStaying,
      heir,
      kin,
      continues,
      ...(terms && { shape: { degree: terms.degree, slotCount: terms.slotCount } }),
      ...more,
    });
  }

  #onAskOk(from: PeerId, answer: LineageAskOk, out: Out): void {
    const { of, own: theirs, isOver, isStaying, heir, kin } = answer;
    const { terms, former } = this.#parts.ring;
    const ours = terms ?? former;
    const isOurs = ours !== null && isSameLineage(of, lineageOf(ours));
    if (!isOurs || isSameLineage(theirs, of)) return out.count('lineage.strangeAnswer');
    this.#foreign.meet(from, theirs, out.now);
    if (isOver) return this.#end(theirs, answer, out);
    if (this.#refused) return this.#seekKin(this.#refused, from, kin, out);
    if (!this.own) return;
    const foreign = this.#foreign.get(from);
    if (foreign) {
      foreign.isStaying = isStaying;
      foreign.continues = answer.continues ?? [];
      foreign.shape = answer.shape ?? null;
    }
    if (answer.isReplaced) this.#replacement = theirs;
    // The other network is blocked, too, so it is no heir yet.
    const isWaiting = answer.isReplaced && isStaying === null;
    if (isWaiting && this.#isBlocked) this.#onReplaced(of, false, out);
    if (isStaying === false && this.#heir && isSameLineage(this.#heir.lineage, theirs)) {
      this.#heir = null; // The other network merges into ours.
    }
    // A network younger than ours asks us first which of the two stays.
    if (isStaying && compareLineages(theirs, of) < 0) {
      this.#consider(of, { lineage: theirs, contact: { peer: from, way: [from] } }, out);
    }
    if (heir && compareLineages(heir.lineage, of) < 0) {
      // A blocked network may name another blocked one. As our heir, that one would stop every merge that can succeed.
      if (isStaying !== null) this.#consider(of, heir, out);
      else if (this.#foreign.contactOf(heir.lineage, out.now) === null) this.#seek(of, heir, out);
    }
    const isHeir = this.#heir !== null && isSameLineage(this.#heir.lineage, theirs);
    // A peer without data has nothing to put back.
    if (isHeir && !this.#parts.keeper()) return this.#end(theirs, { isRetired: false }, out);
    // A network that merges into another one itself takes no more data.
    if (foreign && isOver === false && isStaying && !heir) foreign.readyMs = out.now;
    this.#wake(out);
  }

  /** Other peers of the own network are reachable: a place among them is better than a ring of one. */
  #seekKin(refused: Refused, contact: PeerId, kin: readonly PeerId[], out: Out): void {
    const [first] = kin;
    if (first === undefined || refused.kin !== null) return;
    refused.kin = first;
    const whereabouts = { path: [contact], position: null, incarnation: null };
    this.#parts.links.connect(first, whereabouts, out);
  }

  #onSettle(from: PeerId, settle: LineageSettle | LineageExchange, out: Out): void {
    const keeper = this.#parts.keeper();
    const { own } = this;
    if (!keeper || !own) return out.count('lineage.notMember');
    if (isSameLineage(settle.of, own)) return out.count('lineage.sameNetwork');
    // This peer has moved to another network since the sender met it. The receipts would name the wrong one.
    if (settle.to && !isSameLineage(settle.to, own)) return out.count('lineage.otherLineage');
    const { batch } = settle;
    if (settle.type === 'lineage.exchange') {
      keeper.reports.tell({ of: settle.of, conflicts: settle.conflicts, isOver: false }, out);
      const onAnswer = (answer: Exchanged): void =>
        out.send(from, { type: 'lineage.exchangeOk', batch, ...answer });
      return keeper.upkeep.run(({ exchange }) => exchange.serve(settle, onAnswer, out));
    }
    const onDone = (outcomes: SettleOutcome[]): void => {
      out.send(from, { type: 'lineage.settleOk', batch, outcomes });
      keeper.reports.onSettled(settle, outcomes, out);
    };
    keeper.upkeep.run(({ host }) => host.settle(settle, onDone, out));
  }

  /** All data of our network is in `lineage`, or a restore has retired it: ends this peer, and tells the neighbours. */
  #end(lineage: Lineage, { isRetired, isWhole = false }: End, out: Out): void {
    if (this.#isOver) return;
    const { own } = this;
    const contact = this.#heir?.contact ?? null;
    const end = isRetired === undefined ? {} : { isRetired, isWhole };
    if (own) this.#spread(own, { lineage, contact }, this.#neighbours(), end, out);
    // If the merge of related networks may have dropped changes, this store may have their last copy.
    this.#restart(lineage, out, { end, mayLoseData: !isWhole && this.#isRelated(lineage) });
  }

  /** Empties the store, so that the peer starts again as a new one. */
  #restart(
    lineage: Lineage,
    out: Out,
    { end, mayLoseData = false }: { end?: End; mayLoseData?: boolean } = {},
  ): void {
    const { isRetired } = end ?? { isRetired: false };
    this.#isOver = true;
    this.#post.clear();
    const terms = this.#parts.ring.terms ?? this.#parts.ring.former;
    const of = terms && lineageOf(terms);
    const heir = { lineage, contact: null };
    const endNotice =
      end && of && ({ type: 'lineage.met', of, heir, isOver: true, ...end } as const);
    if (endNotice) out.persist([withEndNotice(this.#parts.endNotices, endNotice)], 'strict');
    // A peer of an earlier release does not say why the network is over. Only a merge closes its slots.
    const isWiped = this.#parts.wipe(
      mayLoseData || (isRetired ?? !this.#parts.keeper()?.isClosing),
    );
    out.emit({
      type: 'lineage.over',
      lineage,
      ...(isRetired && of && { retired: of }),
      ...(endNotice && { endNotice }),
      ...(!isWiped && { isSetAside: true }),
    });
  }
}

/** Of a continuation, the ordinary network and the time of its copy. */
function copyOf({ continues, copiedAtMs }: RingTerms): { of: Lineage; atMs: number } | undefined {
  const root = continues?.at(-1);
  return root && copiedAtMs !== undefined ? { of: lineageOf(root), atMs: copiedAtMs } : undefined;
}

/** The path to the contact through `peer`; null if it is too long. */
function prepend(peer: PeerId, contact: Heir['contact']): Heir['contact'] {
  if (!contact || contact.way.length >= HOPS_MAX) return null;
  return { peer: contact.peer, way: [peer, ...contact.way] };
}
