/** How long an older network must keep its size before it gives way: tabs that return together need time to link. */
const STEADY_MS = 5_000;

/** What a peer knows when another network asks which of the two stays. */
export type Situation = {
  readonly isAskerOlder: boolean;
  /** This peer has closed a slot, and has no contact in a network that takes the data. */
  readonly hasBegunToMerge: boolean;
  /** Ours has begun to merge, and the asker's network has another root and is not much larger. */
  readonly awaitsKin: boolean;
  /** A slot of this peer lacks its majority. */
  readonly isBlocked: boolean;
  /**
   * The asker's network is much larger and not new, or continues an older one, and ours has no always-on peer. Or both
   * continue one network, and the asker's copy of it is later: inherited values do not travel, so that copy has to stay.
   */
  readonly isOutnumbered: boolean;
};

/** What becomes of our network. `record-…` proposes the outcome; one that is already recorded wins. */
export type Ruling = 'stays' | 'yields' | 'unknown' | 'record-stays' | 'record-yields';

/** The first row whose condition holds decides. */
const RULINGS: readonly (readonly [keyof Situation, Ruling])[] = [
  // The older network decides. It asks a younger one only after its decision.
  ['isAskerOlder', 'stays'],
  // A stranger would later merge into our heir key by key, which drops deletions. A continuation of ours takes it in.
  ['awaitsKin', 'unknown'],
  // The record of the decision may be in a closed slot. Slots are only closed in a network that does not stay.
  ['hasBegunToMerge', 'yields'],
  // Slots closed there could not be put back here now, so their data would be served nowhere.
  ['isBlocked', 'unknown'],
  ['isOutnumbered', 'record-yields'],
];

export function rulingFor(situation: Situation): Ruling {
  return RULINGS.find(([condition]) => situation[condition])?.[1] ?? 'record-stays';
}

/** Whether an outnumbered network has kept its size for long enough to give way. */
export class Steadiness {
  #last: { readonly count: number; readonly sinceMs: number } | null = null;

  holds(count: number, nowMs: number): boolean {
    if (this.#last?.count !== count) this.#last = { count, sinceMs: nowMs };
    return nowMs - this.#last.sinceMs >= STEADY_MS;
  }

  reset(): void {
    this.#last = null;
  }
}
