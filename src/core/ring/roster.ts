import { distance, type Id } from '../kernel/identifier.ts';
import { remember, type Outbox, type PeerId } from '../kernel/machine.ts';
import type { LinkTable } from './link-table.ts';
import type { Probation, TenureEvent } from './probation.ts';
import type { RingState } from './ring-state.ts';
import { isEligible, isSameCard, type Card, type Profile, type RosterTell } from './traits.ts';

/** Maximum number of peers whose cards and positions are remembered. */
const KNOWN_COUNT_MAX = 1_024;

export type RosterEvent =
  | TenureEvent
  /** Cards or candidates have changed. `dropped`: former candidates, which may have left. */
  | { readonly type: 'roster.changed'; readonly dropped: readonly PeerId[] }
  /** The peer has just described itself over its link. */
  | { readonly type: 'roster.heard'; readonly peer: PeerId };

type Out = Outbox<RosterTell, RosterEvent>;

/** What a linked peer was last told. */
type Told = { readonly card: Card; readonly candidates: readonly Card[] | null };

/**
 * Knows the traits of other peers, and the candidates for replicas: the next peers clockwise that take any. Like a
 * successor list, the candidates are the successor's own list with the successor in front. The list keeps only peers
 * that could be the best owner of a cell, so it stays short in a ring of any size, and it reaches across any number
 * of guests. An entry for a departed peer ends at that peer's predecessor.
 *
 * All of this is a hint for placement: views alone decide which peer owns a cell.
 */
export class Roster {
  /** Grows whenever cards, candidates or links may have changed. */
  revision = 0;
  readonly #ring: RingState;
  readonly #links: LinkTable;
  readonly #probation: Probation;
  /** `'older'`: the peer runs a release without traits. */
  readonly #cards = new Map<PeerId, Card | 'older'>();
  /** Positions of peers without a card, as the directory gave them. */
  readonly #positions = new Map<PeerId, Id>();
  /** The last candidates of each linked peer that sent any. */
  readonly #lists = new Map<PeerId, readonly Card[]>();
  readonly #told = new Map<PeerId, Told>();
  #own: Card | null = null;
  #candidates: readonly Card[] = [];
  /** The successor that the candidates were derived from. */
  #succ: PeerId | null = null;
  #isStale = true;

  constructor(ring: RingState, links: LinkTable, probation: Probation) {
    this.#ring = ring;
    this.#links = links;
    this.#probation = probation;
  }

  /** This peer's own card. */
  get own(): Card {
    return this.#own ?? this.#ownCard();
  }

  /** Other peers that take replicas, in clockwise order. */
  get candidates(): readonly Card[] {
    return this.#candidates;
  }

  /** Whether the successor has sent its candidates, or there is none that could. */
  get hasCandidates(): boolean {
    const { isAlone, succ } = this.#ring;
    return isAlone || this.#lists.has(succ.peer) || this.isOlder(succ.peer);
  }

  /** The last known card of a peer, which may be gone by now; null if there is none. */
  cardOf(peer: PeerId): Card | null {
    if (peer === this.#ring.self.peer) return this.own;
    const known = this.#cards.get(peer);
    return known === undefined || known === 'older' ? null : known;
  }

  /** Whether the peer is known to run a release without traits. */
  isOlder(peer: PeerId): boolean {
    return this.#cards.get(peer) === 'older';
  }

  /** The last known position of a peer; null if there is none. */
  positionOf(peer: PeerId): Id | null {
    return this.#positions.get(peer) ?? this.cardOf(peer)?.ref.position ?? null;
  }

  onLocated(peer: PeerId, position: Id): void {
    remember(this.#positions, peer, position, KNOWN_COUNT_MAX);
  }

  /** Records a peer's card; null if it has answered without one. Returns whether that is news. */
  learn(peer: PeerId, card: Card | null): boolean {
    const known = this.#cards.get(peer);
    const isCard = known !== undefined && known !== 'older';
    if (card && isCard && known.ref.incarnation > card.ref.incarnation) return false;
    remember(this.#cards, peer, card ?? 'older', KNOWN_COUNT_MAX);
    if (card) this.#positions.delete(peer);
    const isSame = card ? isCard && isSameCard(known, card) : known === 'older';
    this.#isStale ||= !isSame;
    return !isSame;
  }

  setProfile(profile: Profile): void {
    this.#probation.setProfile(profile);
    this.#isStale = true;
  }

  onJoined(out: Out): void {
    const { self, terms } = this.#ring;
    if (terms) this.#probation.start(self.peer, terms.founder, out);
    this.#isStale = true;
  }

  onTimer(out: Out): void {
    this.#probation.onTimer(out);
    this.#isStale = true;
  }

  /** A link has opened or ended: messages on the former one may have been lost. */
  onLinkChanged(peer: PeerId): void {
    this.#told.delete(peer);
    this.#isStale = true;
  }

  onMessage(from: PeerId, { card, candidates }: RosterTell, out: Out): void {
    if (card.ref.peer !== from) return out.count('roster.forgedCard');
    if (candidates) this.#lists.set(from, candidates);
    this.#isStale = true;
    this.learn(from, card);
    out.emit({ type: 'roster.heard', peer: from });
  }

  /** Called after every step: follows changes of the ring, and tells linked peers what is new to them. */
  afterStep(out: Out): void {
    const { standing, terms, succ, predList } = this.#ring;
    if (!terms || standing === 'idle' || standing === 'joining' || standing === 'gone') return;
    const hasLeft = standing === 'handedOver' && !this.#own?.traits.isLeaving;
    if (this.#isStale || hasLeft || succ.peer !== this.#succ) this.#refresh(terms.degree, out);
    for (const follower of predList.keys()) this.#tell(follower, this.#candidates, out);
  }

  #ownCard(): Card {
    const { self, standing } = this.#ring;
    const { traits } = this.#probation;
    return {
      ref: self,
      traits: standing === 'handedOver' ? { ...traits, isLeaving: true } : traits,
    };
  }

  #refresh(degree: number, out: Out): void {
    const [former, formerOwn] = [this.#candidates, this.#own];
    const own = this.#ownCard();
    if (!formerOwn || !isSameCard(formerOwn, own)) this.#own = own;
    const found = shortlist(this.#ahead(), degree);
    const isNew = (card: Card): boolean => !former.some(old => isSameCard(old, card));
    if (found.length !== former.length || found.some(isNew)) this.#candidates = found;
    for (const card of found.filter(isNew)) {
      // A linked peer tells its own card, which is never older.
      const { peer } = card.ref;
      if (!this.#links.isOpen(peer) || !this.cardOf(peer)) this.learn(peer, card);
    }
    this.#succ = this.#ring.succ.peer;
    this.#isStale = false;
    this.revision += 1;
    for (const known of [this.#lists, this.#told]) {
      for (const peer of known.keys()) if (!this.#links.isOpen(peer)) known.delete(peer);
    }
    for (const peer of this.#links.openLinks.keys()) {
      if (!this.#ring.predList.has(peer)) this.#tell(peer, null, out);
    }
    if (this.#own === formerOwn && this.#candidates === former) return;
    const left = former.filter(({ ref }) => !found.some(card => card.ref.peer === ref.peer));
    out.emit({ type: 'roster.changed', dropped: left.map(({ ref }) => ref.peer) });
  }

  /** The successor and the peers that it lists, up to this peer. */
  #ahead(): Card[] {
    const { self, succ } = this.#ring;
    if (succ.peer === self.peer || this.#cards.get(succ.peer) === 'older') return [];
    // The former list bridges the time until a new successor has sent its own.
    const listed = this.#lists.get(succ.peer) ?? this.#candidates;
    const reach = distance(succ.position, self.position);
    const isAhead = ({ ref }: Card): boolean =>
      ref.peer !== self.peer &&
      ref.peer !== succ.peer &&
      distance(succ.position, ref.position) < reach;
    const first = this.cardOf(succ.peer);
    return [...(first ? [first] : []), ...listed.filter(isAhead)];
  }

  #tell(peer: PeerId, candidates: readonly Card[] | null, out: Out): void {
    const [card, told] = [this.own, this.#told.get(peer)];
    const isKnown = told?.card === card && (candidates === null || told.candidates === candidates);
    if (isKnown || !this.#links.isOpen(peer)) return;
    this.#told.set(peer, { card, candidates });
    out.send(peer, {
      type: 'roster.tell',
      card,
      ...(candidates && { candidates: [...candidates] }),
    });
  }
}

/**
 * Keeps the peers that could be the best owner of a cell: of each role the first `degree` browsers, with `degree` tabs
 * each. After `degree` browsers of members only always-on peers can be better, so a change travels no further back.
 */
export function shortlist(clockwise: readonly Card[], degree: number): Card[] {
  const tabCounts = new Map<string, Map<string, number>>();
  return clockwise.filter(({ traits }) => {
    const { role, browser } = traits;
    const hasEnough = (tabCounts.get('member')?.size ?? 0) >= degree;
    if (!isEligible(traits) || (hasEnough && role !== 'always-on')) return false;
    const browsers = tabCounts.get(role) ?? new Map<string, number>();
    const tabCount = browsers.get(browser) ?? 0;
    if (tabCount === 0 ? browsers.size >= degree : tabCount >= degree) return false;
    tabCounts.set(role, browsers.set(browser, tabCount + 1));
    return true;
  });
}
