import type { SnapshotProgress, SnapshotSummary } from '../../src/snapshots/index.ts';
import type { BackupNote, Health } from './health.ts';

/** How a tab reaches a network. It is passed through the browser's pipe, never in a URL or on a command line. */
export type Connection = {
  readonly network: string;
  readonly signaling: string;
  /** An application's page may have given bytes. */
  readonly secret: string | readonly number[] | undefined;
};

export type RestoreRequest = {
  readonly network: string;
  readonly secret: string | undefined;
  readonly replace: boolean;
  readonly allowPartial: boolean;
  /** The ids of further lineages whose peers must empty their stores. */
  readonly retire: readonly string[];
};

export type BackupPart =
  | { readonly base64: string; readonly progress: SnapshotProgress | null }
  | { readonly summary: SnapshotSummary };

/** What the built-in page of the peer offers. Arguments and results are JSON. */
export interface BackupTool {
  /** Files that do not fit into `bytesMax` are left out. */
  beginBackup(hasFiles: boolean, bytesMax: number): Promise<void>;
  /** The next bytes of the backup, and at last its summary. */
  readBackup(): Promise<BackupPart>;
  /** Frees what the owners keep for a backup, also for one that is not complete. */
  endBackup(): Promise<void>;
  noteBackup(note: BackupNote): Promise<void>;
}

/** What the page of the subcommands offers. */
export interface Tool extends BackupTool {
  /** Joins as a guest. It does not wait for a browser with the network's data. */
  join(connection: Connection): Promise<void>;
  health(): Promise<Health>;
  /** Asks an always-on peer to continue this lineage for good. Resolves when it has begun. */
  askToContinue(peer: string, lineage: string): Promise<void>;
  /** Why one of these always-on peers has failed to continue that lineage; null if none says so. */
  continueFailure(peers: readonly string[], lineage: string): Promise<string | null>;
  /** Removes the reports of a rollback that these peers have made. */
  resolve(peers: readonly string[]): Promise<void>;
  /** Fills this browser's storage from the snapshot at `SNAPSHOT_PATH`. Resolves to the id of the new lineage. */
  restore(request: RestoreRequest): Promise<string>;
}

export type ToolAnswer =
  | { readonly value: unknown }
  | { readonly code: string | null; readonly message: string };

/** The function of the window that takes a method's name and arguments, and resolves to a `ToolAnswer`. */
export const TOOL_NAME = 'tabringTool';

/** Each request for this path gets the next bytes of the snapshot; none at its end. `?start` begins again. */
export const SNAPSHOT_PATH = '/.tabring/snapshot';
