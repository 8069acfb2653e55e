import type { Item } from '../../replica-message.ts';
import { isLossyEnd } from '../lineage-tag.ts';
import { unknownKey } from '../origins-key.ts';
import { Copies, isKeyTrail, markIn, type Copy, type Mark } from './bases.ts';
import { addLabels, kindOf, type KeyKind, type Labels } from './key-kinds.ts';
import {
  isSameState,
  readTrail,
  UNCERTAIN,
  UNKNOWN,
  type State,
  type Trail,
  type Written,
} from './steps.ts';

/** A key's step from one copy of an ordinary lineage to a later one. */
export type Inherited = { readonly before: State; readonly after: State; readonly counter: number };

/** All items of one slot, and what they tell about its changes. */
export class SlotData {
  readonly slot: number;
  readonly items: readonly Item[];
  readonly values: ReadonlyMap<string, Uint8Array | null>;
  readonly copies: Copies;
  readonly labels: Labels;
  readonly #floor: number;

  /** `floor`: the counter up to which the slot has forgotten deletions. `labels`: those that other slots tell. */
  constructor(slot: number, items: readonly Item[], floor: number, labels: Labels = new Map()) {
    this.slot = slot;
    this.items = items;
    this.values = new Map(items.map(({ key, value }) => [key, value]));
    this.copies = Copies.of(slot, this.values);
    this.labels = addLabels(new Map([...labels, ...this.copies.labels]), items);
    this.#floor = floor;
  }

  get isUnknown(): boolean {
    return Boolean(this.values.get(unknownKey(this.slot)));
  }

  kindOf(key: string): KeyKind {
    return kindOf(key, this.labels);
  }

  /** The keys and rows as they are now. */
  current(): Copy {
    const entries = new Map<string, Mark>();
    for (const { key, version, value } of this.items) {
      if (this.#isData(key)) entries.set(key, { counter: version.counter, state: value });
    }
    return { floor: this.#floor, entries };
  }

  /** The keys and rows that this continuation has written, each with its counter as the stamp. */
  written(): Map<string, Written> {
    const written = new Map<string, Written>();
    const base = this.copies.base?.entries ?? new Map<string, Mark>();
    const { entries } = this.current();
    for (const key of new Set([...base.keys(), ...entries.keys()])) {
      const start = base.get(key) ?? { counter: 0, state: this.isUnknown ? UNKNOWN : null };
      // Stored: tabs of releases before 0.6.0 forget deletions in a continuation, too.
      const now = entries.get(key) ?? {
        counter: start.counter + Number(start.state !== null),
        state: null,
      };
      if (now.counter === start.counter) continue;
      written.set(key, { start: start.state, current: now.state, stamp: now.counter });
    }
    return written;
  }

  /**
   * Whether the slot shows that this continuation, or one whose changes it has, has taken in a lossy merge. The values of
   * such a merge arrive without their steps, so deleting one looks like no change, and its author may deliver it again.
   */
  get lacksSteps(): boolean {
    return this.items.some(
      ({ key, value }) =>
        isLossyEnd(key, value) && (this.written().has(key) || this.trails().get(key)?.steps[0]),
    );
  }

  /** By key, the trails of plain keys. */
  trails(): Map<string, Trail> {
    const trails = this.items.flatMap(({ key, value }) =>
      isKeyTrail(key) ? readTrail(value, []) : [],
    );
    return new Map(trails.flatMap(trail => (trail.subject[0] ? [[trail.subject[0], trail]] : [])));
  }

  /**
   * The keys and rows in which `root`, a copy of this lineage or of the one that it continues, differs from what the
   * receiver has. `own` and `theirs` are the two sides' marks of a lineage that both know; the older mark counts. A row that
   * has been written since is included even if it is back at its mark, because its trail cannot tell its value.
   */
  inherited(root: Copy, own: Copy, theirs: Copy | null): Map<string, Inherited> {
    const found = new Map<string, Inherited>();
    const keys = new Set([root, own, theirs].flatMap(copy => [...(copy?.entries.keys() ?? [])]));
    for (const key of keys) {
      const mine = markIn(own, key);
      const other = theirs && markIn(theirs, key);
      const mark = other && other.counter < mine.counter ? other : mine;
      const { state: after, counter } = markIn(root, key);
      let before = mark.state;
      // Both sides may have got a new key from that lineage. As an insertion, it would undo the receiver's deletion.
      if (before === null && after !== null && other && other.state !== null) {
        before = isSameState(other.state, after) ? after : UNCERTAIN;
      }
      const isBack = after !== null && counter !== mark.counter && this.kindOf(key).type === 'row';
      if ((isSameState(before, after) && !isBack) || !this.#isData(key)) continue;
      found.set(key, { before, after: this.valueIn(root, key), counter });
    }
    return found;
  }

  /** Marks have only digests, but the base may have that value. */
  valueIn(root: Copy, key: string): State {
    const { state } = markIn(root, key);
    const start = this.copies.base?.entries.get(key)?.state ?? null;
    return isSameState(start, state) ? start : state;
  }

  #isData(key: string): boolean {
    const { type } = this.kindOf(key);
    return type === 'plain' || type === 'row';
  }
}
