import type { PeerId } from '../../kernel/machine.ts';
import type { ObservedAfter } from './observe-contract.ts';
import type { Hole, ObserveVersion } from './observe-message.ts';
import { compareVersions, type Version } from '../content/version.ts';

/** The result of a linearizable read: see `RegisterResult`. */
type Found = {
  readonly version: Version | null;
  readonly value: Uint8Array | null;
  readonly base: number;
};

type Told = Pick<ObserveVersion, 'value' | 'floor'> & { readonly version: Version };

type Emit = (version: Version, value: Uint8Array | null, isGap: boolean) => void;

/** The deletion of a key that was observed in another network, and is absent here. Any write here is later. */
export const NO_VERSION: Version = { counter: 0, writer: '-' as PeerId, incarnation: 0 };

/** With more versions waiting behind a hole, the search for missing ones is given up. */
const WAITING_COUNT_MAX = 64;

/**
 * The versions of one observed key, put in order.
 *
 * Each commit adds one to the counter that a majority had, and no two commits give the same counter: a transaction that
 * has locked the key excludes the others. So the version with the next counter is the next one, and a leap is a hole,
 * whichever owner the versions come from. Only a key without a value continues from the counter of forgotten deletions,
 * which may be those of other keys: there the owner says up to which counter nothing is missing.
 */
export class ObservedKey {
  readonly key: string;
  readonly #emit: Emit;
  /** The last version that the observation reported in another run of the peer. */
  readonly #after: ObservedAfter | null;
  #last: Version | null = null;
  #hasValue = false;
  /** For a key without a value: nothing up to this counter is missing. */
  #floor = 0;
  #isOpen = false;
  #isGapDue = false;
  /** Versions above the last one, in order. */
  #waiting: Told[] = [];
  /** The last hole that was searched: no owner has more versions in it. */
  #searched: Hole | null = null;

  constructor(key: string, after: ObservedAfter | null, emit: Emit) {
    this.key = key;
    this.#after = after;
    this.#emit = emit;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** The counter of the last version; 0 for none. */
  get counter(): number {
    return this.#last?.counter ?? 0;
  }

  /** The missing versions that have to be found before the next one can be reported. */
  get hole(): Hole | null {
    const [next] = this.#waiting;
    return next ? { key: this.key, after: this.counter, before: next.version.counter } : null;
  }

  /** Starts the observation with the result of a read. */
  open({ version, value, base }: Found): void {
    this.#isOpen = true;
    const after = this.#after;
    if (after) this.#resume(after, version, base);
    const isNews = compareVersions(version, this.#last) > 0;
    if (version && isNews) this.#tell({ version, value }, this.#isGapDue);
    if (!this.#hasValue) this.#floor = Math.max(this.#floor, base);
  }

  onVersion({ version, value, hasValue, floor }: ObserveVersion): void {
    if (!version) return this.#onAbsent(floor ?? 0);
    if (version.counter <= this.counter || hasValue !== (value !== null)) return;
    const at = this.#waiting.findIndex(other => other.version.counter >= version.counter);
    if (this.#waiting[at]?.version.counter === version.counter) return;
    const told = { version, value, ...(floor !== undefined && { floor }) };
    this.#waiting.splice(at < 0 ? this.#waiting.length : at, 0, told);
    this.#isGapDue ||= this.#waiting.length > WAITING_COUNT_MAX;
    this.#advance();
  }

  /** All owners were asked for the versions in the hole. */
  onSearched(hole: Hole): void {
    this.#searched = hole;
    this.#advance();
  }

  #resume({ version: last, hasValue }: ObservedAfter, version: Version | null, base: number): void {
    this.#last = last;
    this.#hasValue = hasValue && last !== null;
    if (!version && this.#hasValue) return this.#onAbsent(base);
    // A key that is still absent may have existed in between; and in another network the key had other versions.
    const next = version?.counter ?? base + 1;
    const isOther = hasValue && last === null;
    this.#isGapDue = isOther || next > this.counter + 1;
    if (isOther && !version) this.#tell({ version: NO_VERSION, value: null }, true);
  }

  /** The key is not there, and deletions up to this counter are forgotten. */
  #onAbsent(floor: number): void {
    const last = this.#last;
    if (!this.#hasValue || !last) {
      // The key may have been created and deleted since.
      if (floor > Math.max(this.counter, this.#floor)) this.#isGapDue = true;
      this.#floor = Math.max(this.#floor, floor);
      return;
    }
    if (floor <= last.counter) return; // The owner does not know the last reported version yet.
    // The lowest version that the deletion can have had: if the key is created again, it gets a higher one.
    const { writer, incarnation } = last;
    this.#tell({ version: { counter: last.counter + 1, writer, incarnation }, value: null }, true);
    this.#floor = floor;
  }

  #advance(): void {
    for (let next = this.#waiting[0]; next; next = this.#waiting[0]) {
      const { counter } = next.version;
      const isNext = counter <= this.#knownUntil(next) + 1;
      const { after = Infinity, before = 0 } = this.#searched ?? {};
      const isSearched = after <= this.counter && counter <= before;
      if (!isNext && !isSearched && !this.#isGapDue) return;
      this.#waiting.shift();
      this.#tell(next, this.#isGapDue || !isNext);
    }
    this.#searched = null;
  }

  #knownUntil({ floor = 0 }: Told): number {
    return this.#hasValue ? this.counter : Math.max(this.counter, this.#floor, floor);
  }

  #tell({ version, value }: Told, isGap: boolean): void {
    this.#last = version;
    this.#hasValue = value !== null;
    this.#floor = 0;
    this.#isGapDue = false;
    this.#emit(version, value, isGap);
  }
}
