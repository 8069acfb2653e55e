import { partitionOf } from '../../content/partition-key.ts';
import { toElement } from '../../content/sort-key.ts';
import type { OnLineageConflict } from '../../replica-contract.ts';
import type { Item } from '../../replica-message.ts';
import type { FoundItem } from '../lineage-message.ts';
import { RESERVED_KEY_PREFIX } from '../lineage-tag.ts';
import { isOriginsKey } from '../origins-key.ts';
import { listingOf, mergeKey } from './key-change.ts';
import {
  addLabels,
  headOfState,
  isFileState,
  isOutboxReceipt,
  isServiceKey,
  kindOf,
  type Labels,
} from './key-kinds.ts';
import { deliveryName, tagOfLineage } from './names.ts';
import { deliveryNote, rowEntries, toPut, wholeRow, type Put } from './records.ts';
import { SlotData } from './slot-data.ts';
import { forwardedRecords } from './slot-offers.ts';
import { copyStep, FINAL, isSameState, newStep, UNCERTAIN, type State } from './steps.ts';

/** One state of a network's data. */
export type Branch = {
  readonly items: ReadonlyMap<string, Item>;
  /** The keys of the writes whose outcome is not known. */
  readonly undecided: ReadonlySet<string>;
  /** False if slots are missing, so that an absent key says nothing. */
  readonly isWhole: boolean;
};

/** The common state of two branches that were founded apart. */
export const NO_DATA: Branch = { items: new Map(), undecided: new Set(), isWhole: true };

/** Who delivers, to which lineage, and who decides the conflicts of keys. */
export type Route = {
  readonly sender: string;
  readonly receiver: string;
  readonly onConflict: OnLineageConflict | null;
};

const AS_COPY = { kind: 'inherited', stamp: 1 } as const;

type Difference = {
  readonly before: State;
  readonly after: Uint8Array | null;
  /** The base does not tell which side has changed the key. */
  readonly isBlind: boolean;
};

/**
 * Two states of one network that have both gone on. They have used the same counters for different writes, so only their
 * values are compared: with their last common state, or without one with each other.
 *
 * Invariant: each key or row in which `other` differs from `kept` is applied or listed, unless `base` shows that only
 * `kept` has changed it. Of a file that `kept` has, only the pins are compared.
 */
export class Fork {
  readonly #kept: Branch;
  readonly #other: Branch;
  readonly #base: Branch | null;
  readonly #labels: Labels = new Map();
  readonly #differences = new Map<string, Difference>();
  /** `other` has new changes of rows that no collection has applied yet. */
  #hasRecords = false;

  constructor({ kept, other, base }: Record<'kept' | 'other', Branch> & { base: Branch | null }) {
    this.#kept = kept;
    this.#other = other;
    this.#base = base;
    const all = [other, kept, ...(base ? [base] : [])];
    for (const { items } of all) addLabels(this.#labels, items.values());
    for (const key of new Set(all.flatMap(({ items }) => [...items.keys()]))) {
      const { type } = kindOf(key, this.#labels);
      // `other` may have collected the file of a row that `kept` still has. Otherwise the collector does that again.
      const stays = type === 'local' || (isFileState(key) && valueIn(kept, key) !== null);
      const found = stays || type === 'trail' ? null : this.#compare(key);
      if (found && type === 'inbox') this.#hasRecords ||= found.after !== null;
      else if (found) this.#differences.set(key, found);
    }
  }

  get isEmpty(): boolean {
    return this.#differences.size === 0 && !this.#hasRecords;
  }

  /** Whether `other` may have changed more than the bookkeeping of services. */
  get hasApplicationWrites(): boolean {
    return (
      this.#hasRecords ||
      [...this.#differences.keys()].some(
        key => kindOf(key, this.#labels).type === 'row' || headOfState(key) || !isServiceKey(key),
      )
    );
  }

  /** What a complete delivery of `other` writes into `kept`. */
  deliver(route: Route): Put[] {
    const { sender, receiver } = route;
    const delivery = deliveryName(sender, receiver);
    const author = tagOfLineage(delivery);
    const items = [...this.#other.items.values()].filter(({ key }) => !isOriginsKey(key));
    const puts = forwardedRecords(new SlotData(0, items, 0), { sender, root: sender, delivery });
    const keptRows = this.#rowsOf(this.#kept);
    let baseRows: Set<string> | undefined;
    for (const [key, difference] of this.#differences) {
      const kind = kindOf(key, this.#labels);
      if (kind.type !== 'row') {
        puts.push(...this.#deliverKey(key, difference, { ...route, author }));
        continue;
      }
      const { collection, row } = kind;
      const { before, after, isBlind } = difference;
      const part = { row, from: sender, hops: [delivery], isApplied: false, author };
      const name = JSON.stringify(kind);
      // Both sides have inserted this row if both have it, and their common base does not.
      let isTwin = false;
      if (this.#isInsertion(difference) && keptRows.has(name)) {
        baseRows ??= this.#rowsOf(this.#base ?? NO_DATA);
        isTwin = !baseRows.has(name);
      }

      const how = isTwin ? ({ kind: 'own', stamp: FINAL } as const) : AS_COPY;
      const entries = rowEntries(collection, key, { ...part, ...how, before, after });
      if (isBlind && !keptRows.has(name)) {
        const deletion = { from: delivery, before: UNCERTAIN, after: null };
        entries.push(...wholeRow(collection, row, deletion));
      }
      puts.push(...entries.map(toPut));
    }
    return [...puts, deliveryNote(delivery, true)];
  }

  /** Without a base, a value that only one side has stays, and the other side's lack of it is listed. */
  #compare(key: string): Difference | null {
    const after = valueIn(this.#other, key);
    const theirs = valueIn(this.#kept, key);
    if (after === null && !this.#other.isWhole) return null;
    const base = this.#base;
    if (!base || base.undecided.has(key)) {
      if (isSameState(after, theirs)) return null;
      return { before: theirs && UNCERTAIN, after, isBlind: true };
    }
    const before = valueIn(base, key);
    return isSameState(before, after) ? null : { before, after, isBlind: false };
  }

  /**
   * Whether `other` has made the value by itself since the two parted. If `kept` has the same new number, both have counted.
   * Equal values of branches that were founded apart are sample data, and stay one.
   */
  #isInsertion({ before, isBlind }: Difference): boolean {
    return before === null && !isBlind && this.#base !== NO_DATA;
  }

  #deliverKey(key: string, difference: Difference, route: Route & { author: string }): Put[] {
    const { before, after, isBlind } = difference;
    const { author, receiver } = route;
    // The notes of lineages are no values, so no hook can read them.
    const isNote = key.startsWith(RESERVED_KEY_PREFIX) && partitionOf(key) === null;
    const onConflict = isNote ? null : route.onConflict;
    const head = headOfState(key);
    const heads = head && [this.#differences.get(head)?.before ?? null, valueIn(this.#other, head)];
    const theirs = valueIn(this.#kept, key);
    // The rows of both sides stay, so both receipts must. Otherwise an action that is still in its outbox would run again.
    const isContested = theirs && ![before, after].some(one => isSameState(one, theirs));
    if (isContested && isOutboxReceipt(key, after)) {
      return [{ key: key + toElement(`+${author}`), value: after }];
    }
    const isTwin = this.#isInsertion(difference) && theirs !== null;
    const step = copyStep({ author, name: '' }, before, after);
    const steps = [isTwin ? newStep(step.id, FINAL, before, after) : step];
    const merged = mergeKey(
      { key, steps, ...(heads && { heads }) },
      [foundOf(theirs), foundOf(null), foundOf(head === null ? null : valueIn(this.#kept, head))],
      { tag: tagOfLineage(receiver), isContinuation: false, onConflict },
    );
    const lack = isBlind && theirs === null ? listingOf(key, null, author) : [];
    return merged ? [...merged.listed, ...lack, { key, value: merged.value }] : [];
  }

  #rowsOf({ items }: Branch): Set<string> {
    const kinds = [...items.values()].flatMap(({ key, value }) =>
      value ? kindOf(key, this.#labels) : [],
    );
    return new Set(kinds.flatMap(kind => (kind.type === 'row' ? JSON.stringify(kind) : [])));
  }
}

function valueIn({ items }: Branch, key: string): Uint8Array | null {
  return items.get(key)?.value ?? null;
}

function foundOf(value: Uint8Array | null): FoundItem {
  return { value, base: 0, isUnknown: false };
}
