import type { StoredItemRecords } from './content/item-table.ts';
import type { AcquaintancesRecord } from './lineage/acquaintances.ts';
import type { NotesRecord } from './lineage/lineage-notes.ts';
import type { PartRecord } from './locks/part-record.ts';
import type { LastWordsRecord } from './views/last-words-message.ts';
import type { SlotRecord } from './views/slot-records.ts';
import type { View } from './views/view.ts';
import type { ConfirmationsRecord } from './views/witness-message.ts';

/** Unparsed, because the code that reads them loads later. */
export type StandbyRecords = {
  /** The records of a standby copy. Its store keeps the keys up to date. */
  readonly copy: Map<string, unknown>;
  readonly replicaAge: unknown;
  /** The store has the record `IN_LOG_KEY`. */
  isInLog: boolean;
};

/** The contents of the store, and which of its records are damaged. */
export type ReplicaRecords = StoredItemRecords & {
  readonly slots: readonly SlotRecord[];
  /** Keys and slots whose records are damaged; `isAllDamaged` if it is unknown which ones are. */
  readonly damagedKeys: readonly string[];
  readonly damagedSlots: readonly number[];
  readonly isAllDamaged: boolean;
  /** For damaged slots: see `SlotDamage`. */
  readonly lastChosen?: ReadonlyMap<number, View>;
  /** The last words of peers that ended on purpose. */
  readonly lastWords?: LastWordsRecord | null;
  /** The confirmations that the previous run has passed on. */
  readonly confirmations?: ConfirmationsRecord | null;
  /** The progress of this lineage's merge into another one. */
  readonly notes?: NotesRecord | null;
  readonly acquaintances?: AcquaintancesRecord | null;
  readonly standby?: StandbyRecords;
  /** Transactions in which this peer's cells take part. */
  readonly parts?: readonly PartRecord[];
  /** Some of these are damaged: their locks are unknown. */
  readonly areLocksDamaged?: boolean;
};
