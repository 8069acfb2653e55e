import type {
  CallOptions,
  Environment,
  Lineage,
  PeerId,
  RangeOptions,
  RangePage,
  TabringError,
  TransactionPartition,
  Value,
  VaultFiles,
} from '../../../index.ts';
import type { SharedTime } from '../../../kit/time/index.ts';
import type { Disk } from '../disk/index.ts';
import type { Fetch } from '../swarm/fetch.ts';
import type { LocalCopy } from '../swarm/local-copy.ts';
import type { Fallback } from '../swarm/search.ts';
import type { FileId } from '../types.ts';
import type { KeepingTiming } from './timing.ts';

/** The part of a `Transaction` that keeping uses. */
export interface RowTransaction {
  partition(name: string): Omit<TransactionPartition, 'assume'>;
}

/** All that keeping needs of the ring. Tests implement it with a model that runs a month in a moment. */
export interface RingPort {
  readonly environment: Environment;
  /** Every stored time is of this clock, and every deletion by age rests on its `cutoff`. */
  readonly time: SharedTime;
  readonly peer: PeerId;
  readonly isAlwaysOn: boolean;
  readonly lineage: Pick<Lineage, 'id' | 'isContinuation' | 'hasMerged'>;
  /** Commits in a full vault too, because files must stay readable and collectable there. */
  transaction<T>(work: (tx: RowTransaction) => Promise<T>, options?: CallOptions): Promise<T>;
  /** The transaction that enters a new file. A full vault refuses it. */
  addition: RingPort['transaction'];
  get(partition: string, sortKey: string, options?: CallOptions): Promise<Value | undefined>;
  /** Reads a page with background priority. */
  range(partition: string, range: RangeOptions): Promise<RangePage>;
  request(peer: PeerId, payload: Value, timeoutMs: number): Promise<Value>;
  /** Answers the requests of other tabs until the signal fires. */
  handle(handler: (payload: Value) => Promise<Value>, signal: AbortSignal): void;
  /** The peers that serve a disk now. A crashed one may be listed for another minute. */
  members(): Promise<readonly PeerId[]>;
  /** Makes this peer a member until the signal fires. Calls back when a member has started or ended. */
  attend(onChange: (members: readonly PeerId[]) => void, signal: AbortSignal): void;
  /** Calls back when `lineage` has changed, until the signal fires. */
  watchLineage(onChange: () => void, signal: AbortSignal): void;
}

/** The part of a `Disk` that keeping uses. */
export type KeepingDisk = Pick<
  Disk,
  | 'id'
  | 'isDurable'
  | 'file'
  | 'files'
  | 'watch'
  | 'retain'
  | 'remove'
  | 'usage'
  | 'serve'
  | 'exclusive'
  | 'readNote'
  | 'writeNote'
>;

/** Where a file can be read. */
export interface Location {
  /** The content of an inline file, not checked; otherwise null. */
  readonly bytes: Uint8Array | null;
  /** The last known peers of the other disks that hold the file. They have not been probed. */
  readonly peers: readonly PeerId[];
}

/** What keeping needs of the swarm. */
export interface Transfer {
  /** Stores the missing pieces as a `kept` file, checked and flushed. Rejects if no holder delivers them. */
  fetch(id: FileId, location: Location, signal: AbortSignal): Promise<void>;
  /** Checks the hashes of the own copy, and discards bad pieces. Resolves to whether the copy is whole. */
  verify(id: FileId): Promise<boolean>;
}

/** The copies of files in the network's vault. */
export interface Vault {
  /** Whether this tab has seen the whole file there. */
  isStored(id: FileId): boolean;
  /** Asks whether the whole file is there. */
  has(id: FileId, size: number): Promise<boolean>;
  /** Uploads what is missing, through any outage. False if the file is guarded, does not fit, or is not on this disk. */
  save(id: FileId): Promise<boolean>;
  /** Resolves to the kept files of this disk that the vault lacks. */
  survey(): Promise<FileId[]>;
  /** Null if the file has no key. */
  sourceFor(copy: LocalCopy, onFailure: () => void): Promise<Fallback | null>;
  readClock(): Promise<void>;
  /** Whether the server's clock, as it was last read, shows this time. */
  agreesWith(timeMs: number): boolean;
  /** Deletes the blobs that are garbage. */
  collect(): Promise<void>;
  /** Resolves when present disks keep all files of the vault. */
  handOver(signal: AbortSignal): Promise<void>;
}

export interface VaultPort {
  /** Null until `load` has resolved. */
  readonly loaded: Vault | null;
  /** Null if the network has no vault for files. */
  load(): Promise<Vault> | null;
  /** Calls back when the server answers again, or for the first time. Returns an unsubscribe function. */
  onOpen(listener: () => void): () => void;
}

export type OwnCopy = Pick<Fetch, 'manifest' | 'piece'>;

/** What a `Vault` needs of the tab. */
export interface VaultAccess {
  space(): VaultFiles | null;
  /** Whether the tab has `authorize`. The server could not ask it. */
  isGuarded(): boolean;
  /** Reads checked pieces from this browser's disk. */
  read(id: FileId, work: (copy: OwnCopy) => Promise<void>): Promise<void>;
  onProblem(error: TabringError): void;
}

/** What all parts of keeping in one tab share. */
export interface Context {
  readonly port: RingPort;
  readonly disk: KeepingDisk;
  readonly transfer: Transfer;
  /** Bytes offered for the files of other browsers. */
  readonly space: number;
  /** The default number of copies. */
  readonly copies: number;
  readonly timing: KeepingTiming;
  /** Makes the page ask before it closes, until the returned function is called. Undefined if it does not ask. */
  readonly holdPage?: (() => () => void) | undefined;
  readonly vault?: VaultPort;
  /** Hears how many files have not left this browser, and whether some are on their way. */
  readonly unsent?: { isShown(): boolean; set(state: UnsentState): void };
  /** Undefined if the disk does not outlast the page. */
  readonly soleNotes?: SoleNotes | undefined;
  /** Fires when the tab closes its files. */
  readonly signal: AbortSignal;
}

/** The files that a logout must not delete. All tabs of the browser share these notes, and they outlast the tabs. */
export interface SoleNotes {
  /** Whether this tab sees a vault or another browser, where the rows would outlast a logout. */
  isNetworkShared(): boolean;
  hasVault(): boolean;
  /** A logout in this page awaits `review`, until the returned function is called. */
  beforeLogout(review: () => Promise<void>): () => void;
  ids(): FileId[];
  has(id: FileId): boolean;
  add(id: FileId): void;
  delete(id: FileId): void;
}

/** The files that have not left this browser. */
export interface UnsentState {
  readonly count: number;
  /** Whether some are on their way. */
  readonly isSending: boolean;
  /** Whether no other browser has one of them. An upload may be of a file that others keep too. */
  readonly hasSoleCopy: boolean;
}
