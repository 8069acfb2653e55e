import type { From } from '../../routing/router.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaRouted } from '../replica-message.ts';
import { answer, type ReplicaParts } from '../replica-parts.ts';
import { replicasOf } from '../views/view.ts';
import { HOLDER_ROWS_MAX, type HolderRead, type HolderReadRange } from './holder-message.ts';
import { behind } from './partition-reader.ts';
import type { PartitionReader, RangeQuery, RangeResult, RangeRow } from './partition-reader.ts';
import type { OnResult, RegisterClient } from './register-client.ts';

/** The pause before a holder that has not answered is asked again: another tab may be adopting it. */
const RETRY_MS = 100;

/** A transaction reads from a majority if the holder takes longer than this. */
const TENTATIVE_MS = 250;

/** The size of the rows in one answer, unless its first row is larger. */
const PORTION_BYTES = 256 * 1_024;

/** What a row costs in a message besides its key and value. */
const ROW_BYTES = 96;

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

  constructor(parts: ReplicaParts, register: RegisterClient, partitions: PartitionReader) {
    this.#parts = parts;
    this.#register = register;
    this.#partitions = partitions;
  }

  /** See `RegisterClient.getLocal`. */
  getLocal(key: string, timeoutMs: number, onResult: OnResult, out: ReplicaOut): void {
    const [reading, end] = begin(timeoutMs, onResult, out, (leftMs, onOwn) =>
      this.#register.getLocal(key, leftMs, onOwn, out),
    );
    const request = { type: 'holder.read', key, willConfirm: false } as const;
    this.#ask(reading, request, out, reply => {
      if (reply.type === 'holder.readOk' && reply.found) end({ type: 'value', ...reply.found });
      else fallBack(reading);
    });
  }

  /** Reads a key for a transaction, which confirms the version: see `RegisterClient.getOwn`. */
  getTentative(key: string, timeoutMs: number, onResult: OnResult, out: ReplicaOut): void {
    const { slots, placement, post } = this.#parts;
    const holder = this.#parts.holder();
    const view = slots.view(placement.slotOf(key));
    const cellCount = holder && view && !post.isGone(holder) ? replicasOf(view, holder).length : 0;
    // A holder with a majority answers an ordinary read alone, and that needs no confirmation.
    if (!holder || cellCount === 0 || cellCount >= placement.majority) {
      return this.#register.get(key, timeoutMs, onResult, out);
    }
    const [deadlineMs, waitMs] = [out.now + timeoutMs, Math.min(TENTATIVE_MS, timeoutMs / 2)];
    const request = { type: 'holder.read', key, willConfirm: true, timeoutMs: 0 } as const;
    post.askByName(holder, request, waitMs, reply => {
      const found = reply?.type === 'holder.readOk' && reply.found;
      if (found) onResult({ type: 'value', ...found, isUnconfirmed: true });
      else this.#register.get(key, Math.max(0, deadlineMs - out.now), onResult, out);
    });
  }

  /** See `PartitionReader.readRange`, with `isLocal`. */
  readLocalRange(
    query: RangeQuery,
    timeoutMs: number,
    onResult: (result: RangeResult) => void,
    out: ReplicaOut,
  ): void {
    const [reading, end] = begin(timeoutMs, onResult, out, (leftMs, onOwn) =>
      this.#partitions.readRange(query, leftMs, onOwn, out),
    );
    const { partition, isReverse } = query;
    const rows: RangeRow[] = [];
    const askFor = (range: RangeQuery['range'], fittingCount: number): void => {
      const countMax = Math.min(query.countMax - rows.length, fittingCount, HOLDER_ROWS_MAX);
      const request = { type: 'holder.readRange', partition, range, isReverse, countMax } as const;
      this.#ask(reading, request, out, reply => {
        if (reply.type !== 'holder.readRangeOk' || !reply.found) return fallBack(reading);
        const { rows: portion, hasMore, collected } = reply.found;
        rows.push(...portion);
        const last = portion.at(-1)?.key.slice(partition.length);
        if (!hasMore || last === undefined || rows.length >= query.countMax) {
          return end({ type: 'rows', rows, isSnapshot: false, collected });
        }
        // The holder loads all rows that are asked for, so large ones are asked for in small numbers.
        askFor(behind(range, last, isReverse), 2 * portion.length);
      });
    };
    askFor(query.range, HOLDER_ROWS_MAX);
  }

  onRead({ key, timeoutMs, willConfirm }: HolderRead, from: From, out: ReplicaOut): void {
    const { router } = this.#parts;
    const refuse = (): void => answer(router, from, { type: 'holder.readOk', found: null });
    const onResult: OnResult = result => {
      if (result.type !== 'value') return refuse();
      const { value, version, base, unknown } = result;
      const found = { value, version, base, ...(unknown && { unknown }) };
      answer(router, from, { type: 'holder.readOk', found });
    };
    if (!willConfirm) this.#register.getLocal(key, timeoutMs, onResult, out);
    else if (!this.#register.getOwn(key, onResult)) refuse();
  }

  onReadRange(read: HolderReadRange, from: From, out: ReplicaOut): void {
    const { partition, range, isReverse, countMax, timeoutMs } = read;
    const onResult = (result: RangeResult): void => {
      const found = result.type === 'rows' ? portionOf(result, countMax) : null;
      answer(this.#parts.router, from, { type: 'holder.readRangeOk', found });
    };
    const query = { partition, range, isReverse, countMax, isLocal: true } as const;
    this.#partitions.readRange(query, timeoutMs, onResult, out);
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
      const again = (): void => void (reading.isDone || this.#ask(reading, request, out, onReply));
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

function portionOf(
  { rows: all, collected }: Extract<RangeResult, { type: 'rows' }>,
  countMax: number,
): { rows: RangeRow[]; hasMore: boolean; collected: number } {
  const rows: RangeRow[] = [];
  let bytes = 0;
  for (const { key, version, value } of all) {
    bytes += ROW_BYTES + key.length + value.length;
    if (bytes > PORTION_BYTES && rows.length > 0) break;
    rows.push({ key, version, value });
  }
  return { rows, hasMore: rows.length < all.length || all.length >= countMax, collected };
}
