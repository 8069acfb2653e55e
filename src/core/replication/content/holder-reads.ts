import type { Late } from '../../kernel/late.ts';
import type { PeerId } from '../../kernel/machine.ts';
import type { From } from '../../routing/router.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaRouted } from '../replica-message.ts';
import { answer, type ReplicaParts } from '../replica-parts.ts';
import { isSameLineage, type Lineage } from '../views/view.ts';
import { HOLDER_ROWS_MAX, type HolderRead, type HolderReadRange } from './holder-message.ts';
import { vaultOf, wholeCopyOf } from './own-replica.ts';
import { behind } from './partition-reader.ts';
import type { PartitionReader, RangeQuery, RangeResult, RangeRow } from './partition-reader.ts';
import type { OnResult, RegisterClient } from './register-client.ts';
import {
  readCopiedKey,
  readCopiedRange,
  type FoundRows,
  type FoundValue,
} from './tentative-copy.ts';

/** The pause before a holder that has not answered is asked again: another tab may be adopting it. */
const RETRY_MS = 100;

/** The size of the rows in one answer, unless its first row is larger. */
const PORTION_BYTES = 256 * 1_024;

/** What a row costs in a message besides its key and value. */
const ROW_BYTES = 96;

type AskRange = (
  request: Omit<HolderReadRange, 'timeoutMs'>,
  onReply: (reply: ReplicaRouted | null) => void,
) => void;

/** One local read. It ends with the first result, from the holder or from any other replica. */
type Reading = {
  readonly deadlineMs: number;
  isDone: boolean;
  /** Starts to read as a peer without a holder does. */
  fallBack: (() => void) | null;
};

/**
 * Reads the holder's copy where a peer with cells reads its own, and answers such reads of siblings. The holder uses
 * its ordinary ways, so all tabs of a browser see the same copy.
 */
export class HolderReads {
  readonly #parts: ReplicaParts;
  readonly #register: RegisterClient;
  readonly #partitions: PartitionReader;
  readonly #upkeep: () => Pick<Late<object>, 'value' | 'run'>;

  constructor(
    parts: ReplicaParts,
    register: RegisterClient,
    partitions: PartitionReader,
    upkeep: () => Pick<Late<object>, 'value' | 'run'>,
  ) {
    this.#upkeep = upkeep;
    this.#parts = parts;
    this.#register = register;
    this.#partitions = partitions;
  }

  /** How long a read waits for a vault's peer before it asks in the ordinary way. */
  vaultWaitMs(timeoutMs: number): number {
    return Math.min(this.#parts.config.requestTimeoutMs, timeoutMs / 2);
  }

  /** See `RegisterClient.getLocal`. */
  getLocal(key: string, timeoutMs: number, onResult: OnResult, out: ReplicaOut): void {
    const [reading, end] = begin(timeoutMs, onResult, out, (leftMs, onOwn) =>
      this.#getOwn(key, leftMs, onOwn, out),
    );
    const request = { type: 'holder.read', key, willConfirm: false } as const;
    this.#ask(reading, request, out, reply => {
      if (reply.type === 'holder.readOk' && reply.found) end({ type: 'value', ...reply.found });
      else fallBack(reading);
    });
  }

  /** Reads a key for a transaction, from a holder or a vault's peer; null if that cannot answer within this time. */
  getTentative(
    holder: PeerId,
    key: string,
    waitMs: number,
    onFound: (found: FoundValue | null) => void,
  ): void {
    const lineage = this.#lineageOf(key);
    if (!lineage) return onFound(null);
    const request = { type: 'holder.read', key, willConfirm: true, lineage, timeoutMs: 0 } as const;
    this.#parts.post.askByName(holder, request, waitMs, reply =>
      onFound(reply?.type === 'holder.readOk' ? reply.found : null),
    );
  }

  /** The same for a range. Each portion gets the time. */
  readTentativeRange(
    holder: PeerId,
    query: RangeQuery,
    waitMs: number,
    onFound: (found: FoundRows | null) => void,
  ): void {
    const ask: AskRange = (portion, onReply) => {
      const request = { ...portion, willConfirm: true, timeoutMs: 0 } as const;
      this.#parts.post.askByName(holder, request, waitMs, onReply);
    };
    readInPortions(query, ask, onFound);
  }

  /** See `PartitionReader.readRange`, with `isLocal`. */
  readLocalRange(
    query: RangeQuery,
    timeoutMs: number,
    onResult: (result: RangeResult) => void,
    out: ReplicaOut,
  ): void {
    const [reading, end] = begin(timeoutMs, onResult, out, (leftMs, onOwn) =>
      this.#readOwnRange(query, leftMs, onOwn, out),
    );
    const ask: AskRange = (request, onReply) => this.#ask(reading, request, out, onReply);
    readInPortions(query, ask, found => {
      if (found) end({ type: 'rows', ...found, isSnapshot: false });
      else fallBack(reading);
    });
  }

  onRead({ key, timeoutMs, willConfirm, lineage }: HolderRead, from: From, out: ReplicaOut): void {
    const reply = (found: FoundValue | null): void =>
      answer(this.#parts.router, from, { type: 'holder.readOk', found });
    if (willConfirm) {
      const own = this.#lineageOf(key);
      const isSame = !lineage || (own !== undefined && isSameLineage(lineage, own));
      if (!isSame || !readCopiedKey(this.#parts, key, reply)) reply(null);
      return;
    }
    const onResult: OnResult = result => {
      if (result.type !== 'value') return reply(null);
      const { value, version, base, unknown } = result;
      reply({ value, version, base, ...(unknown && { unknown }) });
    };
    this.#getOwn(key, timeoutMs, onResult, out);
  }

  onReadRange(read: HolderReadRange, from: From, out: ReplicaOut): void {
    const { partition, range, isReverse, countMax, timeoutMs } = read;
    const reply = (all: FoundRows | null): void => {
      const found = all && portionOf(all, countMax);
      answer(this.#parts.router, from, { type: 'holder.readRangeOk', found });
    };
    const query = { partition, range, isReverse, countMax, isLocal: true } as const;
    if (!read.willConfirm) {
      const onResult = (result: RangeResult): void => reply(result.type === 'rows' ? result : null);
      this.#readOwnRange(query, timeoutMs, onResult, out);
    } else if (!readCopiedRange(this.#parts, query, reply)) reply(null);
  }

  #getOwn(key: string, timeoutMs: number, onResult: OnResult, out: ReplicaOut): void {
    this.#withStandby({ key, timeoutMs, onResult }, out, (leftMs, end) => {
      const vault = this.#vaultFor(key);
      const deadlineMs = out.now + leftMs;
      const askAny = (): void =>
        this.#register.getLocal(key, Math.max(0, deadlineMs - out.now), end, out);
      if (!vault) return askAny();
      this.getTentative(vault, key, this.vaultWaitMs(leftMs), found =>
        found ? end({ type: 'value', ...found }) : askAny(),
      );
    });
  }

  #readOwnRange(
    query: RangeQuery,
    timeoutMs: number,
    onResult: (result: RangeResult) => void,
    out: ReplicaOut,
  ): void {
    this.#withStandby({ key: query.partition, timeoutMs, onResult }, out, (leftMs, end) => {
      const vault = this.#vaultFor(query.partition);
      const deadlineMs = out.now + leftMs;
      const askAny = (): void =>
        this.#partitions.readRange(query, Math.max(0, deadlineMs - out.now), end, out);
      if (!vault) return askAny();
      this.readTentativeRange(vault, query, this.vaultWaitMs(leftMs), found =>
        found ? end({ type: 'rows', ...found, isSnapshot: false }) : askAny(),
      );
    });
  }

  /** The vault's peer for a local read without a copy. It would hold back an ordinary answer until its server has confirmed it. */
  #vaultFor(key: string): PeerId | null {
    const parts = this.#parts;
    return wholeCopyOf(parts, parts.placement.slotOf(key)) ? null : vaultOf(parts, key);
  }

  /**
   * The code of standby copies loads just after `join`, and the copy of a vault stays on disk. So a read may find no copy,
   * and ask the owners. They may all be away, so the read is repeated when the copy is there. The first result counts.
   */
  #withStandby<Result>(
    { key, timeoutMs, onResult }: { key: string; timeoutMs: number; onResult(of: Result): void },
    out: ReplicaOut,
    read: (leftMs: number, end: (result: Result) => void) => void,
  ): void {
    const slot = this.#parts.placement.slotOf(key);
    const deadlineMs = out.now + timeoutMs;
    let isDone = false;
    const end = (result: Result): void => {
      if (isDone) return;
      isDone = true;
      onResult(result);
    };
    read(timeoutMs, end);
    if (isDone || this.#parts.standby?.()?.table) return;
    const go = (): void => read(Math.max(0, deadlineMs - out.now), end);
    this.#upkeep().run(() =>
      this.#parts.standby?.()?.loadFor({ slot, isOver: () => isDone, go }, out),
    );
  }

  #lineageOf(key: string): Lineage | undefined {
    const { slots, placement } = this.#parts;
    return slots.view(placement.slotOf(key))?.lineage;
  }

  /** Asks the holder until it answers. While it is out of reach, other replicas are asked, too. */
  #ask(
    reading: Reading,
    request: Omit<HolderRead, 'timeoutMs'> | Omit<HolderReadRange, 'timeoutMs'>,
    out: ReplicaOut,
    onReply: (reply: ReplicaRouted) => void,
  ): void {
    const { post } = this.#parts;
    const holder = this.#parts.holder();
    const timeoutMs = Math.min(Math.floor(reading.deadlineMs - out.now), 2 ** 31 - 1);
    if (!holder || timeoutMs <= 0) return fallBack(reading);
    if (post.isGone(holder)) fallBack(reading);
    if (reading.isDone) return;
    post.askByName(holder, { ...request, timeoutMs }, timeoutMs, reply => {
      if (reading.isDone) return;
      if (reply) return onReply(reply);
      fallBack(reading);
      const again = (): void => {
        if (!reading.isDone) this.#ask(reading, request, out, onReply);
      };
      this.#partitions.after(RETRY_MS, again, out);
    });
  }
}

/** Returns a reading, and the function that ends it. */
function begin<Result>(
  timeoutMs: number,
  onResult: (result: Result) => void,
  out: ReplicaOut,
  readOwn: (leftMs: number, onResult: (result: Result) => void) => void,
): [Reading, (result: Result) => void] {
  const deadlineMs = out.now + timeoutMs;
  const end = (result: Result): void => {
    if (reading.isDone) return;
    reading.isDone = true;
    onResult(result);
  };
  const reading: Reading = {
    deadlineMs,
    isDone: false,
    fallBack: () => readOwn(Math.max(0, deadlineMs - out.now), end),
  };
  return [reading, end];
}

function fallBack(reading: Reading): void {
  const start = reading.fallBack;
  reading.fallBack = null;
  start?.();
}

/** Collects the rows of the query from the holder's answers; null if one of them is missing or has none. */
function readInPortions(
  query: RangeQuery,
  ask: AskRange,
  onFound: (found: FoundRows | null) => void,
): void {
  const { partition, isReverse } = query;
  const rows: RangeRow[] = [];
  let age: Pick<FoundRows, 'ageMs'> = {};
  const askFor = (range: RangeQuery['range'], fittingCount: number): void => {
    const countMax = Math.min(query.countMax - rows.length, fittingCount, HOLDER_ROWS_MAX);
    ask({ type: 'holder.readRange', partition, range, isReverse, countMax }, reply => {
      if (reply?.type !== 'holder.readRangeOk' || !reply.found) return onFound(null);
      const { rows: portion, hasMore, collected, ageMs } = reply.found;
      if (ageMs !== undefined) age = { ageMs: Math.max(ageMs, age.ageMs ?? 0) };
      rows.push(...portion);
      const last = portion.at(-1)?.key.slice(partition.length);
      if (!hasMore || last === undefined || rows.length >= query.countMax) {
        return onFound({ rows, collected, ...age });
      }
      // The holder loads all rows that are asked for, so large ones are asked for in small numbers.
      askFor(behind(range, last, isReverse), 2 * portion.length);
    });
  };
  askFor(query.range, HOLDER_ROWS_MAX);
}

function portionOf(
  { rows: all, collected, ageMs }: FoundRows,
  countMax: number,
): FoundRows & { rows: RangeRow[]; hasMore: boolean } {
  const rows: RangeRow[] = [];
  let bytes = 0;
  for (const { key, version, value } of all) {
    bytes += ROW_BYTES + key.length + value.length;
    if (bytes > PORTION_BYTES && rows.length > 0) break;
    rows.push({ key, version, value });
  }
  const hasMore = rows.length < all.length || all.length >= countMax;
  return { rows, hasMore, collected, ...(ageMs !== undefined && { ageMs }) };
}
