import { remember, type PeerId } from '../../kernel/machine.ts';
import type { RingState } from '../../ring/ring-state.ts';
import {
  LAST_WORDS_KEY,
  NOTE_COUNT_MAX,
  type LastWordsMessage,
  type LastWordsRecord,
} from './last-words-message.ts';
import { lineageOf } from '../lineage/lineage-tag.ts';
import type { Placement } from './placement.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import { SlotGroups, slotsOf } from './slot-runs.ts';
import type { SlotTable } from './slot-table.ts';
import { higher, isSameLineage, type Ballot, type View } from './view.ts';

type Note = Omit<LastWordsRecord[number], 'epochs'> & {
  readonly epochs: ReadonlyMap<number, number>;
};

/** The cells of a view whose owners have not said goodbye. */
export type Remaining = {
  readonly replicas: readonly number[];
  /** The highest ballot that the departed owners had promised. */
  readonly above: Ballot | null;
};

/**
 * Peers that ended on purpose, and told this one. Their promises are known, and they make no new ones before they come
 * back. So the remaining owners may go on without a majority: `ViewChanger` has the next view chosen by all of them.
 *
 * Two peers that remember each other's goodbye would both go on alone. Invariants: 1. last words count only for the run
 * of the receiver that the link was made with; 2. when a later run of a peer is linked, its former last words are
 * forgotten, and this peer sends it none before that is durable; 3. last words of runs before the latest linked one are
 * refused.
 */
export class LastWords {
  readonly #ring: RingState;
  readonly #slots: SlotTable;
  readonly #placement: Placement;
  readonly #whenKept: (go: () => void) => void;
  readonly #notes = new Map<PeerId, Note>();
  /** The latest run of each peer that this one has met. */
  readonly #met = new Map<PeerId, number>();
  /** Peers whose former last words are forgotten, but may still be on disk; each with its newly linked run. */
  readonly #fading = new Map<PeerId, number>();

  constructor(
    parts: { readonly ring: RingState; readonly slots: SlotTable; readonly placement: Placement },
    found: LastWordsRecord | null,
    whenKept: (go: () => void) => void,
  ) {
    this.#ring = parts.ring;
    this.#slots = parts.slots;
    this.#placement = parts.placement;
    this.#whenKept = whenKept;
    for (const one of found ?? []) if (this.#isOurs(one.lineage)) this.#note(one);
  }

  /** Whether no last words are known. */
  get isEmpty(): boolean {
    return this.#notes.size === 0;
  }

  /** Whether this run of the peer has ended on purpose, and told this peer. */
  hasEnded(peer: PeerId, incarnation: number): boolean {
    return (this.#notes.get(peer)?.incarnation ?? -1) >= incarnation;
  }

  /** Whether the latest run of the peer that this one has met has ended on purpose. */
  hasSaidGoodbye(peer: PeerId): boolean {
    return this.hasEnded(peer, this.runOf(peer) ?? Infinity);
  }

  /** The latest run of the peer that this one has met; null if none. */
  runOf(peer: PeerId): number | null {
    return this.#met.get(peer) ?? null;
  }

  /** The message to another peer when this one ends; null if it must not be sent. */
  to(peer: PeerId, incarnation: number): LastWordsMessage | null {
    const { terms, self } = this.#ring;
    if (!terms || this.#fading.has(peer)) return null;
    const epochs = new SlotGroups<number>();
    let promised: Ballot | null = null;
    // All slots: a view that is being chosen may give this peer cells that it does not know of yet.
    for (let slot = 0; slot < this.#placement.slotCount; slot++) {
      const epoch = this.#slots.votingEpoch(slot);
      if (epoch !== null) epochs.add(String(epoch), slot, epoch);
      promised = higher(promised, this.#slots.get(slot)?.promised ?? null);
    }
    return {
      type: 'view.lastWords',
      to: incarnation,
      incarnation: self.incarnation,
      lineage: lineageOf(terms),
      epochs: epochs.map((epoch, slots) => ({ slots, epoch })),
      promised,
    };
  }

  onHeard(peer: PeerId, words: LastWordsMessage, out: ReplicaOut): void {
    const { to, incarnation, lineage, epochs, promised } = words;
    const isForThisRun = to === this.#ring.self.incarnation;
    const isOfLatest = incarnation >= (this.#met.get(peer) ?? Infinity);
    if (!isForThisRun || !isOfLatest || !this.#isOurs(lineage)) {
      return out.count('view.strangeLastWords');
    }
    this.#note({ peer, incarnation, lineage, epochs, promised });
    this.#keep(out);
  }

  /** There is a link to this run of the peer, or an exchange of confirmations. */
  onMet(peer: PeerId, incarnation: number, out: ReplicaOut): void {
    this.#met.set(peer, Math.max(incarnation, this.#met.get(peer) ?? 0));
    const note = this.#notes.get(peer);
    if (!note || note.incarnation >= incarnation) return;
    this.#notes.delete(peer);
    this.#fading.set(peer, incarnation);
    this.#keep(out);
    this.#whenKept(() => {
      if (this.#fading.get(peer) === incarnation) this.#fading.delete(peer);
    });
  }

  /** Whether so many of these owners have said goodbye that the others may be no majority. */
  mayLackMajority({ owners }: View): boolean {
    return owners.filter(owner => !this.#notes.has(owner)).length < this.#placement.majority;
  }

  /**
   * The cells whose owners have not said goodbye, if they may choose the next view by themselves: they overlap with
   * every majority, and one of them is this peer's.
   */
  remaining(slot: number, view: View): Remaining | null {
    const { peer: self } = this.#ring.self;
    if (view.isClosed || this.#slots.isForgotten(slot) || !view.owners.includes(self)) return null;
    const replicas: number[] = [];
    let above: Ballot | null = null;
    view.owners.forEach((owner, replica) => {
      if (owner === self || !this.#hasLeft(owner, slot, view.epoch)) replicas.push(replica);
      else above = higher(above, this.#notes.get(owner)?.promised ?? null);
    });
    const isEnough = replicas.length >= this.#placement.recoveryQuorum;
    return isEnough && replicas.length < view.owners.length ? { replicas, above } : null;
  }

  /**
   * Whether the owner has said goodbye. If it knew of a newer view, it may have made promises there that are unknown
   * here.
   */
  #hasLeft(owner: PeerId, slot: number, epoch: number): boolean {
    const known = this.#notes.get(owner)?.epochs.get(slot);
    return known !== undefined && known <= epoch;
  }

  /** Forgets peers that share no slots with this one any more. */
  tidy(out: ReplicaOut): void {
    if (this.isEmpty) return;
    const owners = this.#slots.partners();
    const over = [...this.#notes.keys()].filter(peer => !owners.has(peer));
    for (const peer of over) this.#notes.delete(peer);
    if (over.length > 0) this.#keep(out);
  }

  #isOurs(of: View['lineage']): boolean {
    const { terms } = this.#ring;
    return terms !== null && isSameLineage(of, lineageOf(terms));
  }

  #note({ epochs: groups, ...rest }: LastWordsRecord[number]): void {
    const epochs = new Map<number, number>();
    for (const { slots, epoch } of groups) {
      for (const slot of slotsOf(slots)) epochs.set(slot, epoch);
    }
    remember(this.#notes, rest.peer, { ...rest, epochs }, NOTE_COUNT_MAX);
  }

  #keep(out: ReplicaOut): void {
    const value: LastWordsRecord = [...this.#notes.values()].map(({ epochs, ...rest }) => {
      const groups = new SlotGroups<number>();
      for (const [slot, epoch] of epochs) groups.add(String(epoch), slot, epoch);
      return { ...rest, epochs: groups.map((epoch, slots) => ({ slots, epoch })) };
    });
    const kept = value.length > 0 ? value : undefined;
    out.persist([{ table: 'meta', key: LAST_WORDS_KEY, value: kept }], 'strict');
  }
}
