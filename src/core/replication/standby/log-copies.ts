import type { ItemTable } from '../content/item-table.ts';
import type { SlotRuns } from '../views/slot-runs.ts';
import type { Lineage, View } from '../views/view.ts';

/** The part of a standby copy that reads use. */
export type CopyItems = {
  readonly items: ItemTable;
  /** By slot, the counter up to which deletions are forgotten. */
  readonly floors: ReadonlyMap<number, number>;
};

/** One state of a vault's log on this browser's disk. The vault had a majority of every slot in it. */
export interface LogCopy {
  /** It has every commit from before this time, in milliseconds since the epoch. */
  readonly atMs: number;
  /** Whether the server has lately confirmed that time. */
  readonly isCurrent: boolean;
  /** Its size on disk. */
  readonly bytes: number;
  readonly views: readonly { readonly slots: SlotRuns; readonly view: View }[];
  /** Calls back between two steps of the peer; with null if the copy is damaged. The items may be of a later state. */
  load(onLoaded: (loaded: CopyItems | null) => void): void;
}

/** The browser's cache of a vault's log, as the peers of a page see it. */
export interface LogCopies {
  /** False if the cache cannot follow the log: the disk or the server fails, or the vault is removed. */
  readonly canFollow: boolean;
  readonly isRemoved: boolean;
  /** False while the disk has not told which copies it has. */
  readonly isRead: boolean;
  /** Keeps the cache up to date for the next seconds. */
  follow(): void;
  /** The same object until the copy changes. Null without a copy of this lineage; undefined until that is known. */
  find(lineage: Lineage): LogCopy | null | undefined;
  /** The browser needs no copy of this lineage any more. */
  release(lineage: Lineage): void;
}

/**
 * Null if the page knows of no vault, or cannot use it; undefined while its code loads. With `isNeeded` the peer's store
 * says that there is a vault.
 */
export type FindLogCopies = (isNeeded: boolean) => LogCopies | null | undefined;
