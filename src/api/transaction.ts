import { conflictPauseMs } from '../kernel/conflict-pause.ts';
import { TabringError } from '../kernel/errors.ts';
import type { Storable, Value } from '../kernel/value.ts';
import type { PeerOp, PeerResult } from '../peer/contract.ts';
import type { CommitItem } from '../transaction/transaction-contract.ts';
import { PLAN_ITEMS_MAX } from '../replication/locks/plan.ts';
import { isItemOf } from '../replication/content/partition-key.ts';
import type { RangeOptions, ReadRanges } from '../replication/content/partition-page.ts';
import { contentOf, elementKey, setKey } from '../replication/content/set-key.ts';
import { keepingPart } from '../runtime/driver.ts';
import { pause } from '../runtime/wait.ts';
import {
  CALL_TIMEOUT_MS,
  checkKey,
  checkPartitionName,
  checkTimeout,
  decodeValue,
  encodeValue,
} from './arguments.ts';
import type { Environment } from './environment.ts';
import { aborted, giveUpAfter, type GivingUp } from './give-up.ts';
import type { CallOptions } from './options.ts';
import type { RangePage } from './partition.ts';
import { encodeElement, type TransactionSet } from './sets.ts';

/** Maximum size of all writes of a transaction, which must fit into one message. */
const WRITTEN_BYTES_MAX = 1.5 * 2 ** 20;

const ATTEMPTS_MAX = 100;

export interface TransactionOptions extends CallOptions {
  /**
   * How often the function may be run if other peers write what it has read. Default 100; mostly the timeout ends it
   * before. The longer a transaction has tried, the more others give way to it.
   */
  readonly attempts?: number;
}

/** Reads and writes within a transaction; passed to the transaction's function. */
export interface Transaction {
  /**
   * The value stored under a key, or undefined; includes what this transaction has written. Rejects as `Tabring.get`
   * does, and is typed likewise.
   */
  get<T = Value>(key: string): Promise<NoInfer<T> | undefined>;
  get(key: string): Promise<Value | undefined>;
  /** The values of several keys, in the order of the keys; takes no longer than reading one. */
  getAll<T = Value>(keys: readonly string[]): Promise<(NoInfer<T> | undefined)[]>;
  getAll(keys: readonly string[]): Promise<(Value | undefined)[]>;
  /** Stores a value when the transaction commits. Throws TabringError `invalid-argument`. */
  put<T>(key: string, value: T & Storable<T>): void;
  put(key: string, value: Value): void;
  /** Removes a value when the transaction commits. */
  delete(key: string): void;
  /**
   * The set of this name; see `Tabring.set`. A transaction is repeated because of changes that others make to the set
   * only if it has called `values`.
   */
  set<T = Value>(key: string): TransactionSet<NoInfer<T>>;
  set(key: string): TransactionSet;
  /**
   * The partition of this name; see `Tabring.partition`. A transaction that has read a range is repeated when others
   * change anything in that range meanwhile, and only then.
   */
  partition<T = Value>(name: string): TransactionPartition<NoInfer<T>>;
  partition(name: string): TransactionPartition;
  /**
   * Throws `reason`, and makes the transaction reject without writing anything, even if its function catches that. For
   * helpers that fail between writes which belong together.
   */
  abort(reason: unknown): never;
}

/** A partition within a transaction. */
export interface TransactionPartition<T = Value> {
  /** The value stored under a sort key, or undefined; includes what this transaction has written. */
  get(sortKey: string): Promise<T | undefined>;
  /** A page of rows, with what this transaction has written and without what it has deleted. */
  range(range?: RangeOptions): Promise<RangePage<T>>;
  /** Stores a value when the transaction commits. Throws TabringError `invalid-argument`. */
  put(sortKey: string, value: T & Storable<T>): void;
  /** Removes a value when the transaction commits. */
  delete(sortKey: string): void;
}

type Read = { readonly value: Uint8Array | null; readonly base: number };

export interface TransactionPorts {
  readonly environment: Environment;
  callWithin(op: PeerOp, patience: GivingUp, kind: 'repeatable' | 'write'): Promise<PeerResult>;
  /** Maps a failed result to an error. */
  refusal(result: PeerResult): TabringError;
}

/** True while a transaction's function is running synchronously: a transaction begun then is nested in it. */
let isInside = false;

/** Functions of transactions that have not returned yet. */
let runningCount = 0;

/** The name of the stack frame that awaits a transaction's function; a property name, so that minifiers keep it. */
const FRAME = 'tabring transaction function';
const frames = {
  async 'tabring transaction function'<T>(running: Promise<T> | T): Promise<T> {
    runningCount += 1;
    try {
      return await running;
    } finally {
      runningCount -= 1;
    }
  },
};

/** Whether the caller is part of a transaction's function. After an `await`, only asynchronous stack traces tell. */
export function isInTransaction(): boolean {
  return isInside || (runningCount > 0 && (new Error().stack?.includes(FRAME) ?? false));
}

/**
 * Runs the function, and commits what it has written if what it has read is still unchanged; otherwise runs it again.
 */
export async function runTransaction<T>(
  ports: TransactionPorts,
  work: (transaction: Transaction) => Promise<T> | T,
  options: TransactionOptions,
): Promise<T> {
  if (typeof work !== 'function') throw invalid('a transaction is given a function to run');
  if (isInside) throw invalid('a transaction cannot be begun inside another one');
  const { signal, attempts = ATTEMPTS_MAX } = options;
  if (!Number.isInteger(attempts) || attempts < 1) throw invalid('attempts is an integer above 0');
  const timeoutMs = checkTimeout(options.timeoutMs, CALL_TIMEOUT_MS);
  if (signal?.aborted) throw aborted(signal);
  const patience = giveUpAfter(timeoutMs, signal, ports.environment);
  try {
    for (let attempt = 0; ; attempt++) {
      if (attempt >= attempts || (attempt > 0 && patience.leftMs <= 0)) {
        throw new TabringError('conflict', `others were in the way of all ${attempt} attempts`);
      }
      const { leftMs } = patience;
      const run = new TransactionRun(ports, patience);
      const outcome = await run.run(work, attempt);
      if (outcome.isDone) return outcome.value;
      const pauseMs = conflictPauseMs({ attempt, tookMs: leftMs - patience.leftMs });
      await pause(ports.environment, ports.environment.random() * pauseMs, signal);
    }
  } finally {
    patience.dispose();
  }
}

/** The outcome of the function. */
type Result<T> = { readonly value: T } | { readonly error: unknown };

class TransactionRun implements Transaction {
  readonly #ports: TransactionPorts;
  /** The timeout of all runs together, including the time that the function takes. */
  readonly #patience: GivingUp;
  readonly #reads = new Map<string, Promise<Read>>();
  readonly #seen = new Map<string, Read>();
  readonly #writes = new Map<string, Uint8Array | null>();
  /** Sets that are read as a whole, by their keys. */
  readonly #sets = new Map<string, Promise<ReadonlyMap<string, Uint8Array>>>();
  /** The contents of those sets whose reads have completed. */
  readonly #contents = new Map<string, string>();
  #ranges: ReadRanges | null = null;
  /** All that is read or written, without ranges. */
  readonly #keys = new Set<string>();
  #writtenBytes = 0;
  #openCount = 0;
  #isOver = false;
  #aborted: { readonly error: unknown } | null = null;

  constructor(ports: TransactionPorts, patience: GivingUp) {
    this.#ports = ports;
    this.#patience = patience;
  }

  async run<T>(
    work: (transaction: Transaction) => Promise<T> | T,
    attempt: number,
  ): Promise<{ readonly isDone: true; readonly value: T } | { readonly isDone: false }> {
    let result: Result<T>;
    try {
      result = await Promise.race([this.#resultOf(work), this.#patience.givenUp]);
    } finally {
      this.#isOver = true;
    }
    if ('error' in result) {
      // The function may have failed only because its reads do not belong to one moment.
      if (!this.#isOneMoment && !(await this.#commit(this.#items(false), attempt))) {
        return { isDone: false };
      }
      throw result.error;
    }
    const { value } = result;
    const items = this.#items(true);
    const isDone = this.#writes.size === 0 && this.#isOneMoment;
    if (isDone || (await this.#commit(items, attempt))) return { isDone: true, value };
    return { isDone: false };
  }

  /** Whether all reads belong to one moment, so that nothing has to be compared at the commit. */
  get #isOneMoment(): boolean {
    const { count, areSnapshots } = this.#ranges ?? { count: 0, areSnapshots: true };
    return this.#seen.size + count <= 1 && this.#contents.size === 0 && areSnapshots;
  }

  async #resultOf<T>(work: (transaction: Transaction) => Promise<T> | T): Promise<Result<T>> {
    try {
      isInside = true;
      let running: Promise<T> | T;
      try {
        running = work(this);
      } finally {
        isInside = false;
      }
      const value = await frames[FRAME](running);
      if (this.#aborted) return this.#aborted;
      if (this.#openCount > 0) throw invalid('a transaction must wait for all that it reads');
      return { value };
    } catch (error) {
      return { error };
    }
  }

  async get(key: string): Promise<Value | undefined> {
    return this.#get(checkKey(key));
  }

  async #get(key: string): Promise<Value | undefined> {
    this.#check();
    const written = this.#writes.get(key);
    if (written !== undefined) return written === null ? undefined : decodeValue(written);
    const known = this.#reads.get(key) ?? this.#read(key);
    this.#reads.set(key, known);
    this.#openCount += 1;
    try {
      const { value } = await known;
      return value === null ? undefined : decodeValue(value);
    } finally {
      this.#openCount -= 1;
    }
  }

  async getAll(keys: readonly string[]): Promise<(Value | undefined)[]> {
    return Promise.all(keys.map(key => this.get(key)));
  }

  put(key: string, value: Value): void {
    this.#write(checkKey(key), encodeValue(value));
  }

  delete(key: string): void {
    this.#write(checkKey(key), null);
  }

  set(key: string): TransactionSet {
    this.#check();
    const set = setKey(checkKey(key));
    return {
      add: value => {
        const bytes = encodeElement(value);
        this.#write(elementKey(set, bytes), bytes);
      },
      remove: value => this.#write(elementKey(set, encodeElement(value)), null),
      values: () => this.#values(set),
    };
  }

  partition(name: string): TransactionPartition {
    this.#check();
    const { partitionKey, checkSortKey } = keepingPart.use().partitions;
    const partition = partitionKey(checkPartitionName(name));
    const keyOf = (sortKey: string): string => partition + checkSortKey(sortKey);
    return {
      get: async sortKey => this.#get(keyOf(sortKey)),
      range: async (range = {}) => this.#range(partition, range),
      put: (sortKey, value) => this.#write(keyOf(sortKey), encodeValue(value)),
      delete: sortKey => this.#write(keyOf(sortKey), null),
    };
  }

  abort(reason: unknown): never {
    this.#aborted ??= { error: reason };
    throw reason;
  }

  async #range(partition: string, options: RangeOptions): Promise<RangePage> {
    this.#check();
    this.#openCount += 1;
    try {
      this.#ranges ??= new (keepingPart.use().partitions.ReadRanges)(async query => {
        this.#checkCount();
        const result = await this.#call({ type: 'getRange', ...query }, 'repeatable');
        if (result.type !== 'rows') throw this.#ports.refusal(result);
        return result;
      });
      const page = await this.#ranges.read(partition, options, this.#writes);
      const entries = page.entries.map(([key, value]) => [key, decodeValue(value)] as const);
      return { ...page, entries };
    } finally {
      this.#openCount -= 1;
    }
  }

  async #values(set: string): Promise<Value[]> {
    this.#check();
    const known = this.#sets.get(set) ?? this.#readSet(set);
    this.#sets.set(set, known);
    this.#openCount += 1;
    try {
      const elements = new Map(await known);
      for (const [key, value] of this.#writes) {
        if (!isItemOf(set, key)) continue;
        if (value === null) elements.delete(key);
        else elements.set(key, value);
      }
      return [...elements.values()].map(decodeValue);
    } finally {
      this.#openCount -= 1;
    }
  }

  #write(key: string, value: Uint8Array | null): void {
    this.#check();
    // All checks come before the write is recorded: a refused write must not be committed with the rest.
    if (!this.#keys.has(key)) this.#checkCount();
    const replaced = this.#writes.get(key)?.length ?? 0;
    const bytes = this.#writtenBytes - replaced + (value?.length ?? 0);
    if (bytes > WRITTEN_BYTES_MAX) {
      throw invalid(`a transaction writes at most 1.5 MiB; this one would write ${bytes} bytes`);
    }
    this.#writtenBytes = bytes;
    this.#writes.set(key, value);
    this.#keys.add(key);
  }

  async #read(key: string): Promise<Read> {
    this.#checkCount();
    this.#keys.add(key);
    const op: PeerOp = { type: 'get', key, isLocal: false };
    const result = await this.#call(op, 'repeatable');
    if (result.type !== 'value') throw this.#ports.refusal(result);
    const read = { value: result.value, base: result.base };
    this.#seen.set(key, read);
    return read;
  }

  async #readSet(set: string): Promise<ReadonlyMap<string, Uint8Array>> {
    this.#checkCount();
    this.#keys.add(set);
    const result = await this.#call({ type: 'getSet', set }, 'repeatable');
    if (result.type !== 'elements') throw this.#ports.refusal(result);
    this.#contents.set(set, contentOf(result.elements.keys()));
    return result.elements;
  }

  /**
   * Throws if the transaction cannot hold one key more. A set or range that is read counts as one key, as does
   * each element that is written.
   */
  #checkCount(): void {
    if (this.#keys.size + (this.#ranges?.count ?? 0) < PLAN_ITEMS_MAX) return;
    throw invalid(`a transaction has at most ${PLAN_ITEMS_MAX} keys, elements of sets, and ranges`);
  }

  #items(hasWrites: boolean): CommitItem[] {
    const keys = new Set([...this.#seen.keys(), ...(hasWrites ? this.#writes.keys() : [])]);
    const sets = [...this.#contents].map(([key, content]) => {
      return { key, base: 0, content, value: undefined };
    });
    const items = [...keys].map(key => {
      const read = this.#seen.get(key);
      return {
        key,
        base: read?.base ?? null,
        wasAbsent: read?.value === null,
        value: hasWrites ? this.#writes.get(key) : undefined,
      };
    });
    return [...items, ...sets, ...(this.#ranges?.items() ?? [])];
  }

  /** Returns false when the function has to be run again. */
  async #commit(items: readonly CommitItem[], attempt: number): Promise<boolean> {
    if (this.#patience.leftMs <= 0) {
      throw new TabringError('timeout', 'the function was not done in time: nothing was written');
    }
    const result = await this.#call({ type: 'commit', items, attempt }, 'write');
    if (result.type === 'committed') return true;
    if (result.type === 'conflict') return false;
    throw this.#ports.refusal(result);
  }

  #call(op: PeerOp, kind: 'repeatable' | 'write'): Promise<PeerResult> {
    return this.#ports.callWithin(op, this.#patience, kind);
  }

  #check(): void {
    if (this.#isOver) throw invalid('the transaction is over: it has returned, or took too long');
  }
}

function invalid(message: string): TabringError {
  return new TabringError('invalid-argument', message);
}
