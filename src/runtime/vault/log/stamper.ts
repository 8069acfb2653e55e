import { isSameBytes } from '../../../core/kernel/bytes.ts';
import type { Change } from '../../../core/kernel/machine.ts';
import { PARTITION_PREFIX, partitionOf } from '../../../core/replication/content/partition-key.ts';
import { addLabels, kindOf } from '../../../core/replication/lineage/changes/key-kinds.ts';
import type { PartRecord } from '../../../core/replication/locks/part-record.ts';
import { PART_PREFIX } from '../../../core/replication/locks/part-prefix.ts';
import type { Item } from '../../../core/replication/replica-message.ts';
import { valueOf, type LogContent } from './log-content.ts';
import { NO_STAMP, stampedItems, stampsOf, type Stamped, type Stamps } from './stamps.ts';

/** An open transaction, and the record with its last vote. */
type Vote = { readonly part: PartRecord; readonly number: number };

/** Stamps those items of a run's writes that are older than the record which stores them. */
export class Stamper {
  readonly #content: LogContent;
  readonly #votes = new Map<string, Vote>();

  constructor(content: LogContent) {
    this.#content = content;
    for (const entry of content.entriesOf('transactions')) this.#note(entry.key, valueOf(entry));
  }

  stamp(changes: readonly Change[]): Change[] {
    const items = changes.flatMap(({ table, value }) =>
      table === 'items' && value ? [value as Item] : [],
    );
    const voted = this.#votedIn(changes);
    const moved = this.#movedAmong(items);
    return changes.map(change => {
      const item = change.value as Item | undefined;
      if (change.table !== 'items' || !item?.value) return change;
      return { ...change, value: { ...item, ...voted(item), ...moved(item) } };
    });
  }

  /** The log has these changes now. */
  onApplied(changes: readonly Change[]): void {
    for (const { table, key, value } of changes) {
      if (table === 'transactions') this.#note(key, value);
    }
  }

  #note(key: string, value: unknown): void {
    const part = value as PartRecord | undefined;
    if (!key.startsWith(PART_PREFIX) || !part?.locked?.length) return void this.#votes.delete(key);
    // A takeover writes the record again, without a further vote.
    if (part.votes.length === this.#votes.get(key)?.part.votes.length) return;
    this.#votes.set(key, { part, number: this.#content.last });
  }

  /** A commit is final with its votes. Both sides of a fork store its items if they part in between. */
  #votedIn(changes: readonly Change[]): (item: Item) => Partial<Stamps> {
    const byKey = new Map<string, Vote>();
    for (const { table, key } of changes) {
      const vote = table === 'transactions' && this.#votes.get(key);
      if (vote) for (const planned of vote.part.plan.items) byKey.set(planned.key, vote);
    }
    return ({ key, version: { writer, incarnation } }) => {
      const { part, number } = byKey.get(key) ?? byKey.get(partitionOf(key) ?? '') ?? {};
      const isOfPart = part?.id.manager === writer && part.id.incarnation === incarnation;
      return isOfPart && number !== undefined ? { at: number } : {};
    };
  }

  /**
   * A row that comes from another partition is no insertion. After a split it keeps its stamps. A rebuild and a merge also
   * bring rows, but a write does not show from where, so their birth is unknown.
   */
  #movedAmong(items: readonly Item[]): (item: Item) => Partial<Stamps> {
    const deleted = items.flatMap(({ key, value }) =>
      value === null && partitionOf(key) ? [key] : [],
    );
    if (deleted.length === 0) return () => ({});
    const elementOf = (key: string): string => key.slice(partitionOf(key)?.length);
    const sources = new Map(deleted.map(key => [elementOf(key), key]));
    // Only a split writes the bounds of both runs, which name their collection.
    const labels = addLabels(new Map(), items);
    const isMerge = deleted.some(key => kindOf(key, labels).type === 'inbox');
    const slots = new Map<number, Map<string, Stamped>>();
    return ({ key, value }) => {
      const source = key.startsWith(PARTITION_PREFIX) ? sources.get(elementOf(key)) : undefined;
      if (source === undefined) return isMerge ? { born: NO_STAMP } : {};
      const from = kindOf(source, labels);
      const to = kindOf(key, labels);
      if (to.type !== 'row' || JSON.stringify(from) !== JSON.stringify(to)) {
        return { born: NO_STAMP };
      }
      const slot = this.#content.slotOf(source);
      if (!slots.has(slot)) slots.set(slot, stampedItems(this.#content, slot));
      const former = slots.get(slot)?.get(source);
      const { at, born } = stampsOf(former ?? {});
      return former?.value && value && isSameBytes(former.value, value) ? { at, born } : { born };
    };
  }
}
