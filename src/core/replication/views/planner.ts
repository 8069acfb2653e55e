import { distance, SPACE } from '../../kernel/identifier.ts';
import { isSameList, type PeerId } from '../../kernel/machine.ts';
import { isVaultPeer } from '../../kernel/vault-peer.ts';
import type { Roster } from '../../ring/roster.ts';
import { eldestCandidates } from '../../ring/shortlist.ts';
import { isEligible, type Card, type Traits } from '../../ring/traits.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ViewOffer } from '../replica-message.ts';
import { viewKey, type ReplicaParts } from '../replica-parts.ts';
import { improvers, isSameSituation, nextMove } from './balance.ts';
import type { Candidate, Move, Situation } from './balance.ts';
import { Census } from './census.ts';
import { Departures } from './departures.ts';
import { loadOf } from './load.ts';
import { Quiet } from './quiet.ts';
import { compareSeniors, type CellOwner } from './slot-cost.ts';
import { SlotGroups, slotsOf, toRuns } from './slot-runs.ts';
import { learningReplicas } from './slot-table.ts';
import { isSameEpoch, type View } from './view.ts';

/** An offer that is not repeated within this time is void. Its sender repeats it at least twice as often. */
const OFFER_MS = 8_000;

/** Maximum number of situations whose moves are remembered. */
const SITUATION_COUNT_MAX = 32;

/** Cells that this peer should take in the slot's next view, and cells that get a new `since` there. */
export type Wish = Pick<Move, 'replicas' | 'renewed' | 'priority'> & { readonly isPlanned?: true };

/** What the planner has concluded about a slot. Neighbouring slots mostly share one verdict. */
type Verdict = {
  readonly view: View;
  readonly hosted: readonly number[];
  readonly slot: number;
  /** The verdict holds for slots up to this one: the candidates' nearest replicas change after it. */
  readonly lastSlot: number;
  readonly move: Move | null;
  /** Owners that are not known to be present. */
  readonly doubted: readonly PeerId[];
  readonly isUnsure: boolean;
  /** The view is about to be changed by another peer. */
  readonly isImprovable: boolean;
};

type Moves = { readonly move: Move | null; readonly rivals: readonly PeerId[] };

type Offer = { readonly view: View } & Wish;

/**
 * Decides which peers should own the cells of this peer's range, by the rules of `balance.ts`. Each cell has one such
 * host, which need not own it, and may be a guest. The host offers the cell to the chosen peer, whose `Steward` has the
 * view changed. Wire: a peer of a release before 0.3.0 takes every cell of its own range, and is never asked to give
 * one up.
 */
export class Planner {
  readonly census: Census;
  readonly quiet: Quiet;
  readonly departures: Departures;
  readonly #parts: ReplicaParts;
  readonly #roster: Roster;
  /** Offers of other hosts, by slot. */
  readonly #offered = new Map<number, Offer & { readonly untilMs: number }>();
  /** The epochs of the hosted slots in the last plan. */
  #planned = new Map<number, number>();
  /** The offers of the last plan, each as a text. */
  #made = new Set<string>();
  /** A host that waits plans the same situations at every tick. */
  readonly #moves: (Moves & { readonly situation: Situation })[] = [];
  #hosted: ReadonlyMap<number, readonly number[]> = new Map();
  #isSteady = false;

  constructor(parts: ReplicaParts, roster: Roster) {
    this.#parts = parts;
    this.#roster = roster;
    this.census = new Census(parts, roster);
    this.quiet = new Quiet(parts.config);
    this.departures = new Departures(parts, roster, this.census);
  }

  /** Whether the last plan found no hosted cell whose owner is in doubt, or whose move cannot wait. */
  get isSteady(): boolean {
    return this.#isSteady;
  }

  /** Whether the last plan found background moves, whether or not they are due. */
  get hasBackground(): boolean {
    return this.quiet.isAwaited;
  }

  /** Peers that are likely to know the views of the hosted slots. */
  get hints(): PeerId[] {
    return this.#roster.candidates.slice(0, 2).map(({ ref }) => ref.peer);
  }

  get isCompact(): boolean {
    return this.#roster.placement === 'compact';
  }

  get isEligible(): boolean {
    return isEligible(this.#roster.own.traits);
  }

  isAnyHidden({ owners }: View): boolean {
    return owners.some(owner => this.#roster.isHidden(owner));
  }

  /** Whether any of these slots is hosted, and has another view than in the last plan. */
  isOutdated(changed: readonly number[]): boolean {
    return changed.some(slot => {
      const epoch = this.#planned.get(slot);
      return epoch !== undefined && epoch !== this.#parts.slots.view(slot)?.epoch;
    });
  }

  onRosterChanged(dropped: readonly PeerId[], nowMs: number): void {
    const { post, config } = this.#parts;
    this.quiet.onChange(nowMs);
    for (const peer of dropped) {
      if (post.isGone(peer)) this.census.doubt(peer, config.takeoverMs, nowMs);
    }
    this.refresh();
  }

  /**
   * Has the owners asked again about which this peer may have missed news: a host without a cell hears of no view
   * changes, and an owner without a link tells no changes of its traits.
   */
  refresh(): void {
    const { slots, post } = this.#parts;
    const owners = new Set<PeerId>();
    for (const [slot, hosted] of this.#hosted) {
      const known = slots.get(slot);
      known?.view.owners.forEach((owner, replica) => {
        const isFar = post.isGone(owner);
        const mayChange = isFar && this.#roster.cardOf(owner)?.traits.role !== 'member';
        const isUnheard = hosted.includes(replica) && (isFar || known.cells.size === 0);
        if (mayChange || isUnheard) owners.add(owner);
      });
    }
    this.census.refresh(owners);
  }

  /** Tells the roster what placement needs to know of this peer. Returns the time until that changes by itself, if any. */
  report(nowMs: number): number | null {
    this.#roster.setLoad(loadOf(this.#parts), nowMs);
    return this.departures.advance(nowMs);
  }

  onOffer({ groups }: ViewOffer, out: ReplicaOut): void {
    const { slots, placement } = this.#parts;
    for (const { slots: runs, priority = 'urgent', ...offer } of groups) {
      const isFit = [...offer.replicas, ...offer.renewed].every(one => one < placement.degree);
      if (!isFit || offer.view.owners.length !== placement.degree) continue;
      for (const slot of slotsOf(runs)) {
        if (slot >= placement.slotCount) break;
        slots.adopt(slot, offer.view, null);
        if (!mayReplace(this.#validOffer(slot, out.now), priority)) continue;
        this.#offered.set(slot, {
          ...offer,
          priority,
          isPlanned: true,
          untilMs: out.now + OFFER_MS,
        });
      }
    }
    slots.flush(out);
    this.#parts.wake(out);
  }

  /**
   * Plans the next move of each hosted slot, and makes the offers and asks the questions that are due. Returns what
   * this peer should take itself, and whether to plan again soon.
   */
  plan(
    hostedBySlot: ReadonlyMap<number, readonly number[]>,
    out: ReplicaOut,
  ): { readonly wishes: Map<number, Wish>; readonly isBusy: boolean } {
    const { slots, ring } = this.#parts;
    const wishes = this.#validOffers(out.now);
    const questions = new Map<PeerId, number[]>();
    const offers = new Map<PeerId, SlotGroups<Offer>>();
    const addQuestion = (peer: PeerId, slot: number): void => {
      const asked = questions.get(peer);
      if (!asked) questions.set(peer, [slot]);
      else if (asked.at(-1) !== slot) asked.push(slot);
    };
    const madeBefore = this.#made;
    this.#made = new Set();
    let verdict: Verdict | null = null;
    let toAsk: readonly PeerId[] = [];
    const isQuiet = this.quiet.hasCome(out.now);
    let hasBackground = false;
    this.#isSteady = true;
    this.#hosted = hostedBySlot;
    const plannedBefore = this.#planned;
    this.#planned = new Map();
    for (const [slot, hosted] of this.#withVacancies(hostedBySlot)) {
      const view = slots.view(slot);
      this.#planned.set(slot, view?.epoch ?? 0);
      if (!view || view.isClosed) continue; // The owners of a closed view stay until the slot is dissolved.
      if (!verdict || !fits(verdict, slot, view, hosted)) {
        verdict = this.#judge(slot, view, hosted, out.now);
        toAsk = this.#toAsk(slot, verdict, isQuiet);
      }
      const isBackground = verdict.move?.priority === 'background';
      // Another host's move may bring one of this host, and only owners are told of it.
      hasBackground ||= isBackground || (verdict.isImprovable && !this.#isOwner(slot));
      const move = isBackground && !isQuiet ? null : verdict.move;
      if ((move && !isBackground) || verdict.isUnsure) this.#isSteady = false;
      const awaited = move && move.priority !== 'urgent' ? this.#unready(slot, verdict) : [];
      for (const peer of awaited) addQuestion(peer, slot);
      for (const peer of toAsk) addQuestion(peer, slot);
      // The pause between questions has grown while this host waited for the previous change.
      if (plannedBefore.get(slot) !== view.epoch) {
        for (const peer of awaited) this.census.hurry(peer);
      }
      if (!move || awaited.length > 0 || this.#lacksVoters(slot, verdict)) continue;
      const { peer, replicas, renewed, priority } = move;
      if (peer === ring.self.peer) {
        if (!mayReplace(wishes.get(slot), priority)) continue;
        wishes.set(slot, { isPlanned: true, replicas, renewed, priority });
      } else {
        const groups = offers.get(peer) ?? new SlotGroups<Offer>();
        const key = `${viewKey(view)} ${replicas.join()} ${renewed.join()}`;
        groups.add(key, slot, { view, replicas, renewed, priority });
        offers.set(peer, groups);
        this.#made.add(`${peer} ${key}`);
        // The pause between questions has grown while this host waited for an absent owner.
        if (!madeBefore.has(`${peer} ${key}`)) this.census.hurry(peer);
        addQuestion(peer, slot);
      }
    }
    this.quiet.isAwaited = hasBackground;
    // A candidate in doubt is offered nothing until it has answered.
    for (const { ref } of this.#roster.candidates) {
      const isInDoubt = this.census.presenceOf(ref.peer, out.now) !== 'present';
      if (isInDoubt && !questions.has(ref.peer)) questions.set(ref.peer, []);
    }
    questions.delete(ring.self.peer);
    this.census.keepStale(questions);
    for (const [peer, asked] of questions) this.#send(peer, asked, offers.get(peer), out);
    return { wishes, isBusy: !this.#isSteady || hasBackground || questions.size > 0 };
  }

  /** Adds the cells that this peer fills for their hosts, and keeps the order of slots. */
  #withVacancies(
    hosted: ReadonlyMap<number, readonly number[]>,
  ): Iterable<readonly [number, readonly number[]]> {
    if (!this.departures.hasAny) return hosted;
    const all = new Map(hosted);
    for (const { slots, view } of this.#parts.slots.alike()) {
      const vacant = this.departures.vacancies(view);
      if (vacant.length === 0) continue;
      for (const { slot } of slots) {
        const own = hosted.get(slot);
        all.set(slot, own ? [...own, ...vacant.filter(one => !own.includes(one))] : vacant);
      }
    }
    return [...all].sort((a, b) => a[0] - b[0]);
  }

  #validOffers(nowMs: number): Map<number, Wish> {
    const wishes = new Map<number, Wish>();
    const isWilling = this.isEligible && this.#parts.ring.standing === 'member';
    for (const [slot, offer] of this.#offered) {
      if (isWilling && this.#validOffer(slot, nowMs)) wishes.set(slot, offer);
      else this.#offered.delete(slot);
    }
    return wishes;
  }

  #validOffer(slot: number, nowMs: number): Offer | undefined {
    const offer = this.#offered.get(slot);
    const isCurrent = offer && isSameEpoch(offer.view, this.#parts.slots.view(slot));
    return isCurrent && offer.untilMs > nowMs ? offer : undefined;
  }

  #send(peer: PeerId, asked: number[], offers: SlotGroups<Offer> | undefined, out: ReplicaOut) {
    if (!offers) return this.census.ask(peer, asked, out);
    const message = (): ViewOffer => ({
      type: 'view.offer',
      slots: toRuns(asked),
      groups: offers.map(({ view, replicas, renewed, priority }, slots) => ({
        slots,
        view,
        replicas: [...replicas],
        renewed: [...renewed],
        ...(priority !== 'urgent' && { priority }),
      })),
    });
    this.census.request(peer, asked, message, out);
  }

  /**
   * The owners that a move waits for, unless it is urgent: those in doubt, and those that still lack their data. Two
   * learning cells leave the slot without a majority. And a learning member that a second change overtakes may have
   * only visitors to learn from, who can vanish.
   */
  #unready(slot: number, { view, doubted, isUnsure }: Verdict): readonly PeerId[] {
    if (isUnsure) return doubted;
    return view.owners.filter(
      (owner, replica) => !doubted.includes(owner) && !this.census.isHolding(slot, replica),
    );
  }

  /**
   * Whether no view can be chosen until this peer's cells have learned their data. An attempt would only keep the
   * remaining owners from sending it.
   */
  #lacksVoters(slot: number, { doubted }: Verdict): boolean {
    const { slots, placement } = this.#parts;
    const known = doubted.length > 0 ? slots.get(slot) : null;
    const learningCount = known ? learningReplicas(known).length : 0;
    const voterCount = placement.degree - doubted.length - learningCount;
    return learningCount > 0 && voterCount < placement.majority;
  }

  /** An owner hears of every change of its slot. Any other host asks the owners of its cells when it has a reason. */
  #toAsk(slot: number, verdict: Verdict, isQuiet: boolean): PeerId[] {
    const { view, hosted, doubted, isUnsure, isImprovable, move } = verdict;
    const isCurious = !this.#isOwner(slot) && ((isImprovable && isQuiet) || doubted.length > 0);
    return view.owners.filter((owner, replica) => {
      if (doubted.includes(owner)) return isUnsure || move !== null || hosted.includes(replica);
      return this.census.isStale(owner) || isCurious;
    });
  }

  #isOwner(slot: number): boolean {
    return (this.#parts.slots.get(slot)?.cells.size ?? 0) > 0;
  }

  #judge(slot: number, view: View, hosted: readonly number[], nowMs: number): Verdict {
    const { ring, placement } = this.#parts;
    const { isCompact } = this;
    const vacant = this.departures.vacancies(view);
    const presences = view.owners.map((owner, replica) =>
      vacant.includes(replica) ? 'absent' : this.census.presenceOf(owner, nowMs),
    );
    const isInVault = isCompact && this.#isInVault(view, presences);
    const seats = view.owners.map((owner, replica): CellOwner => {
      const since = view.since[replica] ?? view.epoch;
      // By its own rule such a peer has no cell in another peer's range, and it never says that it is leaving.
      if (
        this.#roster.runsBefore(owner, '0.3.0') &&
        hosted.includes(replica) &&
        presences[replica] !== 'unsure'
      ) {
        return { owner, since, traits: null, openTo: 'all' };
      }
      const { traits, openTo } = this.#standingOf(owner, presences[replica] === 'absent');
      return { owner, since, traits: isInVault && traits ? besideVault(traits) : traits, openTo };
    });
    const cards = [this.#roster.own, ...this.#roster.candidates];
    for (const owner of view.owners) {
      const card = this.#roster.cardOf(owner);
      if (card && !cards.some(({ ref }) => ref.peer === owner)) cards.push(card);
    }
    const away = ({ ref }: Card): number => distance(ring.self.position, ref.position);
    const present = cards
      .map(card => this.#roster.cardOf(card.ref.peer) ?? card)
      .filter(({ ref }) => this.census.presenceOf(ref.peer, nowMs) === 'present')
      .filter(({ traits }) => isEligible(traits))
      .filter(({ traits }) => !isInVault || traits.role === 'always-on')
      .sort((a, b) => away(a) - away(b));
    const { candidates, lastSlot } = isCompact
      ? withoutHomes(
          this.#heirOfHidden(view, present) ??
            eldestCandidates(present, placement.degree, view.owners),
        )
      : this.#homes(slot, present);
    const { move, rivals } = this.#movesIn({
      seats,
      nextEpoch: view.epoch + 1,
      hosted,
      candidates,
      rules: { isCompact, allowsHosts: !this.#roster.hasEarlierRelease },
    });
    return {
      view,
      hosted,
      slot,
      lastSlot,
      move,
      doubted: view.owners.filter((_, replica) => presences[replica] !== 'present'),
      isUnsure: presences.includes('unsure'),
      isImprovable: rivals.some(peer => peer !== move?.peer),
    };
  }

  /**
   * A hidden owner may stop before a newcomer has copied its cells, or before two proposers have taken turns. So one of
   * the other owners takes them all, and passes them on later. Null if no owner is hidden, or no other one is left.
   */
  #heirOfHidden(view: View, present: readonly Card[]): Card[] | null {
    if (!this.isAnyHidden(view)) return null;
    const [heir] = present
      .filter(({ ref, traits }) => view.owners.includes(ref.peer) && !traits.isHidden)
      .sort((a, b) => compareSeniors(a.traits, b.traits));
    return heir ? [heir] : null;
  }

  /** Whether a vault that stays has most cells. Browsers then take none, because they have its log. */
  #isInVault({ owners }: View, presences: readonly string[]): boolean {
    const staying = owners.filter((owner, replica) => {
      const traits = isVaultPeer(owner) && this.#roster.cardOf(owner)?.traits;
      return traits && isEligible(traits) && presences[replica] !== 'absent';
    });
    return staying.length >= this.#parts.placement.majority;
  }

  #movesIn(situation: Situation): Moves {
    const known = this.#moves.findLast(one => isSameSituation(one.situation, situation));
    if (known) return known;
    const move = nextMove(situation);
    const rivals = move?.priority === 'urgent' ? [] : improvers(situation);
    if (this.#moves.push({ situation, move, rivals }) > SITUATION_COUNT_MAX) this.#moves.shift();
    return { move, rivals };
  }

  #standingOf(owner: PeerId, isAbsent: boolean): Pick<CellOwner, 'traits' | 'openTo'> {
    if (this.#roster.runsBefore(owner, '0.3.0')) {
      return { traits: unknownTraits(owner), openTo: 'nobody' };
    }
    const traits = this.#roster.cardOf(owner)?.traits ?? unknownTraits(owner);
    if (!isAbsent && isEligible(traits)) return { traits, openTo: 'all' };
    // An always-on peer that stops keeps its data rather than leave it to a visitor.
    return { traits: null, openTo: !isAbsent && traits.role === 'always-on' ? 'members' : 'all' };
  }

  #homes(slot: number, cards: readonly Card[]): { candidates: Candidate[]; lastSlot: number } {
    const { placement } = this.#parts;
    const arc = SPACE / placement.degree;
    let lastSlot = placement.slotCount;
    const candidates = cards.map(({ ref, traits }) => {
      const offset = distance(placement.anchor(slot), ref.position);
      lastSlot = Math.min(
        lastSlot,
        slot + Math.floor((offset % arc) / (arc / placement.slotCount)),
      );
      return { peer: ref.peer, traits, home: Math.floor(offset / arc) };
    });
    return { candidates, lastSlot };
  }
}

/**
 * Several hosts can choose this peer for cells of one slot. An urgent wish goes first: the others need the senior's
 * turn, and the senior may be the absent owner that the urgent one replaces.
 */
function mayReplace(known: Wish | undefined, priority: Wish['priority']): boolean {
  return known?.priority !== 'urgent' || priority === 'urgent';
}

/** Positions do not matter in compact placement, so all slots get equal views, which share their messages. */
function withoutHomes(cards: readonly Card[]): { candidates: Candidate[]; lastSlot: number } {
  const candidates = cards.map(({ ref, traits }) => ({ peer: ref.peer, traits, home: 0 }));
  return { candidates, lastSlot: Infinity };
}

function fits(verdict: Verdict, slot: number, view: View, hosted: readonly number[]): boolean {
  return (
    slot >= verdict.slot &&
    slot <= verdict.lastSlot &&
    (view === verdict.view || viewKey(view) === viewKey(verdict.view)) &&
    isSameList(hosted, verdict.hosted)
  );
}

/** A browser keeps its cell until it has another copy. Then it counts as a visitor, whose cell goes to the vault. */
function besideVault(traits: Traits): Traits {
  if (traits.role !== 'member' || !traits.hasStandby) return traits;
  const { isHost: _, ...rest } = traits;
  return { ...rest, role: 'probation' };
}

/** An owner without a card counts as a member with a browser of its own. */
function unknownTraits(owner: PeerId): Traits {
  return { browser: owner, sinceMs: 0, role: 'member', isReliable: true };
}
