import * as v from 'valibot';
import { conflictPauseMs } from '../../core/kernel/conflict-pause.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import { assert } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';
import { digestOf, partitionOf } from '../../core/replication/content/partition-key.ts';
import { knownNameOf, storedKey, toSortKey } from '../../core/replication/content/sort-key.ts';
import {
  conflictRecord,
  LISTED,
  partitionOfConflict,
  type ConflictRecord,
} from '../../core/replication/lineage/changes/conflicts.ts';
import { headOfState, isServiceKey } from '../../core/replication/lineage/changes/key-kinds.ts';
import { CONFLICTS } from '../../core/replication/lineage/changes/names.ts';
import { toPut, wholeRow, type Put } from '../../core/replication/lineage/changes/records.ts';
import { MERGED_KEY } from '../../core/replication/lineage/reunions.ts';
import type { CommitItem } from '../../core/transaction/transaction-contract.ts';
import { pause } from '../../runtime/wait.ts';
import { decodeValue, encodeValue } from '../arguments.ts';
import type { Calls } from '../calls/calls.ts';
import { checkCall, giveUpAfter } from '../calls/give-up.ts';
import type { Partition } from '../data/partition.ts';
import { endTurn, takeTurn } from '../data/transaction-turns.ts';
import type { CallOptions } from '../options.ts';
import type { Conflict } from './conflict.ts';
import { noteShown } from './listing.ts';

type Ring = { partition(name: string): Partition };

/** The fields that a collection hides in its rows. */
const HIDDEN = /^(~version|folded\(.*\))$/s;

const RETRY_MS = 3_000;

/** The length of a conflict's stored id. For a key, the id that callers see goes on with a digest of its present value. */
const ID_LENGTH = 36;

type Read = { readonly key: string; readonly value: Uint8Array | null; readonly base: number };

/** The conflicts that merges have stored in the ring. See `Tabring.conflicts`. */
export class ConflictList {
  readonly #calls: Calls;
  readonly #ring: Ring;
  /** Each makes one observer read the list again. */
  readonly #refreshers = new Set<() => Promise<void>>();
  #resolutionCount = 0;

  constructor(calls: Calls, ring: Ring) {
    this.#calls = calls;
    this.#ring = ring;
  }

  async list(options: CallOptions): Promise<Conflict[]> {
    const ofPartition = async (name: string): Promise<Conflict[]> => {
      const conflicts: Conflict[] = [];
      for (let after: string | null = ''; after !== null;) {
        const range = { from: after ? `${after}\0` : LISTED, to: 'list0', limit: 200, ...options };
        const page = await this.#ring.partition(name).range(range);
        const found = page.entries.map(([key, record]) =>
          this.#describe(key.slice(LISTED.length), record, options),
        );
        conflicts.push(...(await Promise.all(found)).flat());
        after = page.next;
      }
      return conflicts;
    };
    const all = (await Promise.all(CONFLICTS.map(ofPartition))).flat();
    noteShown(
      this.#ring,
      all.map(({ id }) => id),
    );
    return all.sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /**
   * Calls back with the list, and again when it changes. Only a network that has merged, or has found a row that breaks
   * a constraint, can have conflicts. So the others pay for one observation instead of nine.
   */
  observe(observer: (conflicts: Conflict[]) => void, signal: AbortSignal): void {
    const { environment } = this.#calls;
    let isReading = false;
    let isStale = false;
    let isWatching = false;
    let told = '';
    const tell = (conflicts: Conflict[]): void => {
      const ids = JSON.stringify(conflicts.map(({ id }) => id));
      if (ids !== told && !signal.aborted) observer(conflicts);
      told = ids;
    };
    const read = async (): Promise<void> => {
      isStale = true;
      if (isReading) return;
      isReading = true;
      while (isStale && !signal.aborted) {
        isStale = false;
        await this.list({ signal, priority: 'background' })
          .then(tell)
          .catch((error: unknown) => {
            if (!(error instanceof TabringError)) return environment.reportError(error);
            // The observations do not report a change twice, so a failed read is repeated.
            if (['no-majority', 'timeout', 'busy', 'conflict'].includes(error.code)) {
              environment.after(RETRY_MS, () => void read());
            }
          });
      }
      isReading = false;
    };
    this.#refreshers.add(read);
    signal.addEventListener('abort', () => this.#refreshers.delete(read));
    const onNote = (changes: readonly unknown[]): void => {
      if (changes.length === 0 && !isWatching) {
        noteShown(this.#ring, []);
        return tell([]);
      }
      for (const name of isWatching ? [] : CONFLICTS) {
        this.#ring.partition(name).observe({ prefix: LISTED }, () => void read(), { signal });
      }
      isWatching = true;
    };
    this.#ring.partition('tabring/reunions').observe({ prefix: 'merged' }, onNote, { signal });
  }

  /** Returns false if the conflict is not listed, or if the other value would replace one that the caller has not seen. */
  async resolve(shownId: string, use: 'kept' | 'other', options: CallOptions): Promise<boolean> {
    const { environment } = this.#calls;
    const turn = `resolution ${++this.#resolutionCount}`;
    const tryOnce = async (attempt: number) => {
      const startMs = environment.now();
      const outcome = await this.#tryToResolve(shownId, use, options, { attempt, turn });
      return typeof outcome === 'boolean'
        ? outcome
        : { items: outcome, tookMs: environment.now() - startMs };
    };
    let outcome = await tryOnce(0);
    if (typeof outcome === 'boolean') return outcome;
    // Each row's resolution writes one common key, so resolutions take turns once they have collided.
    const patience = giveUpAfter(checkCall(options), options.signal, environment);
    const call = { ports: this.#calls, patience, turn };
    try {
      for (let attempt = 1; patience.leftMs > 0; attempt++) {
        const changes = await takeTurn(call, outcome, options);
        if (!changes || attempt > 1) {
          const pauseMs = conflictPauseMs({ attempt, tookMs: outcome.tookMs });
          await pause(environment, environment.random() * pauseMs, options.signal);
        }
        outcome = await tryOnce(attempt);
        if (typeof outcome === 'boolean') return outcome;
      }
      throw new TabringError(
        'conflict',
        'the key of the conflict kept changing; nothing was written',
      );
    } finally {
      endTurn(call);
      patience.dispose();
    }
  }

  /** Returns the items of the commit if it has met a rival. */
  async #tryToResolve(
    shownId: string,
    use: 'kept' | 'other',
    options: CallOptions,
    commit: { readonly attempt: number; readonly turn: string },
  ): Promise<boolean | readonly CommitItem[]> {
    const id = shownId.slice(0, ID_LENGTH);
    const reads = new Map<string, Promise<Read>>();
    const read = (key: string): Promise<Read> =>
      reads.get(key) ?? (reads.set(key, this.#read(key, options)).get(key) as Promise<Read>);
    const [listed, kept, other] = await Promise.all(keysOf(id).map(read));
    const record = parseRecord(listed?.value && decodeValue(listed.value));
    if (!record || !kept || !other) return false;
    if (
      use === 'other' &&
      record.kind === 'key' &&
      shownId !== idOfKey(id, await read(record.key))
    ) {
      for (const refresh of this.#refreshers) void refresh();
      return false;
    }
    const twin = record.twin && storedKey(...record.twin);
    const puts: Put[] = [...keysOf(id), ...(twin ? [twin] : [])].map(key => ({
      key,
      value: null,
    }));
    // A row that breaks a constraint has no second version.
    if (use === 'other' && !record.code) {
      puts.push(...(await this.#chosen(record, { kept: kept.value, other: other.value }, read)));
    }
    // The collection then applies the choice, and releases the files that only the conflict has kept.
    if (record.kind === 'row' && !record.code) {
      puts.push({
        key: MERGED_KEY,
        value: encodeValue(`resolved ${id} ${this.#calls.environment.random()}`),
      });
    }
    const items = await Promise.all(
      puts.map(async ({ key, value }) => {
        // Only a change of this key matters, so the resolutions of other tabs need not abort this one.
        if (key === MERGED_KEY) return { key, value, base: null };
        const found = await read(key);
        return { key, value, base: found.base, wasAbsent: found.value === null };
      }),
    );
    const result = await this.#calls.call({ type: 'commit', items, ...commit }, options, 'write');
    if (result.type === 'committed') return true;
    if (result.type !== 'conflict') throw this.#calls.refusal(result);
    return items;
  }

  /** The writes that put the other value in place. */
  async #chosen(
    { kind, key, collection = '' }: ConflictRecord,
    { kept, other }: Record<'kept' | 'other', Uint8Array | null>,
    read: (key: string) => Promise<Read>,
  ): Promise<Put[]> {
    if (kind === 'key') return [{ key, value: other }];
    if (kind === 'row') {
      // Only the collection can keep its indexes, so it gets the choice as one more merge.
      const from = `chosen ${this.#calls.environment.random()}`;
      const entries = wholeRow(collection, key, { from, before: kept, after: other });
      return entries.map(toPut);
    }
    const headKey = headOfState(key) ?? key;
    const head = fieldsOf((await read(headKey)).value) as { epoch?: number; revision?: number };
    if (head.epoch === undefined || !other) {
      throw new TabringError(
        'invalid-argument',
        "the other value cannot be used, because the object has been destroyed: resolve with 'kept'",
      );
    }
    // A new epoch and stamp make the object's host read the state again.
    const revision = (head.revision ?? 0) + 1;
    const stamp = `chosen ${this.#calls.environment.random()}`;
    const counters = { epoch: head.epoch + 1, revision, stateAt: revision };
    return [
      { key, value: encodeValue({ ...fieldsOf(other), revision }) },
      {
        key: headKey,
        value: encodeValue({ ...head, ...counters, holder: null, stamp }),
      },
    ];
  }

  /** Empty for what needs no decision: a service's bookkeeping, two deletions, or a record that is no conflict. */
  async #describe(id: string, value: Value, options: CallOptions): Promise<Conflict[]> {
    const record = parseRecord(value);
    if (!record) return [];
    const { kind, key, collection, fields = [], code, otherKey: rival, deletedWith } = record;
    const [listedKey = '', keptKey = '', otherKey = ''] = keysOf(id);
    const found = await Promise.all(
      [kind === 'row' ? keptKey : key, otherKey].map(one => this.#read(one, options)),
    );
    // Resolving deletes the values, so an absent one is a deletion only if the conflict is still listed.
    if (found.some(one => !one.value) && !(await this.#read(listedKey, options)).value) return [];
    // The merging tab has not known the partition's name. This page does, because it has opened the service.
    const isOfService = kind === 'key' && isServiceKey(key);
    if (isOfService || found.every(one => !one.value)) {
      return this.resolve(id, 'kept', options).then(() => []);
    }
    const [kept, other] = found.map(({ value: bytes }) => (bytes ? shown(kind, bytes) : undefined));
    const subject =
      collection === undefined ? subjectOf(record) : { collection, key: record.id ?? key };
    const shownId = kind === 'key' ? idOfKey(id, found[0]) : id;
    const more = {
      ...(record.base && { base: shown(kind, record.base) }),
      ...(code && { code }),
      ...(rival !== undefined && { otherKey: rival }),
      ...(deletedWith && { deletedWith }),
    };
    return [{ id: shownId, kind, ...subject, fields, kept, other, ...more }];
  }

  async #read(key: string, options: CallOptions): Promise<Read> {
    const result = await this.#calls.read({ type: 'get', key, isLocal: false }, options);
    assert(result.type === 'value', 'a read is answered with a value');
    return { key, value: result.value, base: result.base };
  }
}

function idOfKey(id: string, present: Read | undefined): string {
  return id + digestOf(present?.value ?? new Uint8Array()).slice(0, 12);
}

function keysOf(id: string): string[] {
  const partition = partitionOfConflict(id);
  return [LISTED, 'kept/', 'other/'].map(prefix => storedKey(partition, prefix + id));
}

function parseRecord(value: unknown): ConflictRecord | null {
  return v.is(conflictRecord, value) ? value : null;
}

function fieldsOf(bytes: Uint8Array | null): Record<string, Value> {
  return Object(bytes && decodeValue(bytes)) as Record<string, Value>;
}

function shown(kind: Conflict['kind'], bytes: Uint8Array): Value | undefined {
  if (kind === 'key') return decodeValue(bytes);
  if (kind === 'object') return fieldsOf(bytes)['value'];
  return Object.fromEntries(
    Object.entries(fieldsOf(bytes)).filter(([field]) => !HIDDEN.test(field)),
  );
}

function subjectOf({ kind, key, id }: ConflictRecord): Pick<Conflict, 'key' | 'partition'> {
  const stored = partitionOf(key);
  if (stored === null) return { key };
  const partition = knownNameOf(stored) ?? stored.slice(stored.lastIndexOf('*'), -1);
  if (kind === 'object') {
    return { key: id ?? partition.replace(/^tabring\/objects\/1\/object\//, '') };
  }
  return { partition, key: toSortKey(key.slice(stored.length)) };
}
