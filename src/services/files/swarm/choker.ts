/** Three places go by merit, and one by lot. */
const PLACE_COUNT_MIN = 4;

export const CHOKE_ROUND_MS = 2_000;

/**
 * The lot is drawn again, and readers of equal merit take turns, after this many rounds or this many bytes for each
 * place. A reader that gets many pieces from a seed in one turn needs long to pass them on.
 */
const TURN_ROUNDS = 3;
const TURN_BYTES = 512 * 1024;

/** All readers are served for one round in this many, which measures the uplink again. */
const MEASURE_ROUNDS = 30;

/** Places are added below the first share of the measured capacity, and removed above the second. */
const UNDERUSED_RATIO = 0.8;
const FULL_RATIO = 0.9;

/** A peer that asks for blocks. */
export interface Applicant<K> {
  readonly key: K;
  /** The bytes that its disk has sent to this tab lately. */
  readonly merit: number;
  /** Whether it fetches only to make further copies. */
  readonly isRepair: boolean;
}

/** What the uplink did since the last decision. */
export interface Round<K> {
  readonly applicants: readonly Applicant<K>[];
  readonly bytesPerMs: number;
  /** Whether blocks had to wait for most of the round. */
  readonly wasBacklogged: boolean;
}

/** Decides which peers get no blocks in the next round. */
export interface ChokePolicy<K> {
  decide(round: Round<K>): ReadonlySet<K>;
}

/**
 * Tit-for-tat (Cohen, "Incentives Build Robustness in BitTorrent", 2003), applied only while the uplink is full.
 *
 * Blocks also wait when the readers' own lines are slow. Choking then lowers the total rate, and places are added
 * until the rate is back.
 */
export class Choker<K> implements ChokePolicy<K> {
  readonly #random: () => number;
  /** Applicants in the order of their turns. */
  #line: K[] = [];
  #served = new Set<K>();
  #lucky: K | undefined;
  #placeCount = PLACE_COUNT_MIN;
  #capacity = 0;
  /** The number of rounds since all applicants were served. */
  #limitedRounds = 0;
  #turn = { roundCount: 0, bytes: 0 };

  constructor(random: () => number) {
    this.#random = random;
  }

  decide({ applicants, bytesPerMs, wasBacklogged }: Round<K>): ReadonlySet<K> {
    const keys = new Set(applicants.map(({ key }) => key));
    const isOpen =
      keys.size <= 1 ||
      this.#limitedRounds >= MEASURE_ROUNDS ||
      (this.#limitedRounds === 0 && !wasBacklogged);
    if (!isOpen) this.#resize(bytesPerMs);
    this.#queue(keys, this.#endsTurn(bytesPerMs));
    this.#served = isOpen ? keys : this.#choose(applicants);
    const choked = new Set([...keys].filter(key => !this.#served.has(key)));
    this.#limitedRounds = choked.size > 0 ? this.#limitedRounds + 1 : 0;
    return choked;
  }

  #endsTurn(bytesPerMs: number): boolean {
    const roundCount = this.#turn.roundCount + 1;
    const bytes = this.#turn.bytes + (bytesPerMs * CHOKE_ROUND_MS) / this.#placeCount;
    const isOver = this.#limitedRounds === 0 || roundCount >= TURN_ROUNDS || bytes >= TURN_BYTES;
    this.#turn = isOver ? { roundCount: 0, bytes: 0 } : { roundCount, bytes };
    return isOver;
  }

  #resize(bytesPerMs: number): void {
    const wasOpen = this.#limitedRounds === 0;
    this.#capacity = wasOpen ? bytesPerMs : Math.max(this.#capacity, bytesPerMs);
    const fewer = Math.max(PLACE_COUNT_MIN, this.#placeCount - 1);
    if (bytesPerMs < UNDERUSED_RATIO * this.#capacity) this.#placeCount += 1;
    else if (bytesPerMs >= FULL_RATIO * this.#capacity) this.#placeCount = fewer;
  }

  /** Newcomers join the end of the line. At the end of a turn, so do those that were served. */
  #queue(keys: ReadonlySet<K>, isNewTurn: boolean): void {
    const line = [...new Set([...this.#line, ...keys])].filter(key => keys.has(key));
    const rank = (key: K): number => Number(isNewTurn && this.#served.has(key));
    this.#line = line.sort((a, b) => rank(a) - rank(b));
    if (isNewTurn) this.#lucky = undefined;
  }

  #choose(applicants: readonly Applicant<K>[]): Set<K> {
    const ranked = [...applicants].sort(
      (a, b) => b.merit - a.merit || this.#line.indexOf(a.key) - this.#line.indexOf(b.key),
    );
    const readers = ranked.filter(({ isRepair }) => !isRepair).map(({ key }) => key);
    const repairers = this.#line.filter(key => !readers.includes(key));
    // Repair gets one place in four while readers wait, and more only if the readers leave the uplink unused.
    const share = 1 + this.#placeCount - PLACE_COUNT_MIN;
    const repairing = repairers.slice(0, readers.length > 0 ? share : this.#placeCount);
    const meritCount = this.#placeCount - repairing.length - 1;
    const others = readers.splice(Math.max(0, meritCount));
    if (this.#lucky === undefined || !others.includes(this.#lucky)) {
      this.#lucky = others[Math.floor(this.#random() * others.length)];
    }
    return new Set([...repairing, ...readers, ...others.filter(key => key === this.#lucky)]);
  }
}
