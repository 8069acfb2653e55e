import * as v from 'valibot';
import { decode, encode } from '../../kernel/codec.ts';
import { addTo, removeFrom, type Change } from '../../kernel/machine.ts';
import { count, parserOf, quantity } from '../../kernel/schema.ts';
import type { Value } from '../../kernel/value.ts';
import { hash } from '../content/hash.ts';
import { hashOf } from '../content/version.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import { item, type Item } from '../replica-message.ts';
import type { Placement } from '../views/placement.ts';
import { isSameLineage, lineage, type Lineage } from '../views/view.ts';
import { CopyTable } from './copy-table.ts';
import { STANDBY_PREFIX } from './standby-key.ts';
import { floors } from './standby-message.ts';

const HEAD_KEY = `${STANDBY_PREFIX}head`;

/** Small items share this many records, by the hashes of their keys: 64 KiB in each at the limit of a copy. */
const BUCKET_COUNT = 1_024;

/** A larger value has a record of its own, so that a change of another item does not rewrite it. */
const SMALL_BYTES = 4_096;

const parseHead = parserOf(v.object({ lineage, atMs: quantity, stamp: count, floors }));
const parseItems = parserOf(v.array(item));

/** A consistent state, with every commit that was decided before `atMs`, in milliseconds since the epoch. */
export type StandbyCopy = { readonly table: CopyTable; readonly atMs: number };

/**
 * Keeps a standby copy on disk. Each write takes it from one consistent state to the next. The head has a digest of the
 * whole copy, so a copy with a damaged, missing or outdated record counts as none.
 */
export class CopyStore {
  readonly #lineage: Lineage;
  /** The keys of all records in the store, with their values until `load`. */
  readonly #records: Map<string, unknown>;
  /** By record, the keys of its items. */
  readonly #contents = new Map<string, Set<string>>();

  constructor(records: Map<string, unknown>, of: Lineage) {
    this.#records = records;
    this.#lineage = of;
  }

  get isEmpty(): boolean {
    return this.#records.size === 0;
  }

  /** Null if the store has no whole copy of this network. */
  load(placement: Placement): StandbyCopy | null {
    const head = parseHead(this.#records.get(HEAD_KEY));
    const table = new CopyTable(placement);
    for (const [name, bytes] of this.#records) {
      this.#records.set(name, null);
      const items = bytes instanceof Uint8Array ? parseItems(decode(bytes)?.value) : null;
      for (const one of items ?? []) {
        table.items.put(one);
        addTo(this.#contents, name, one.key);
      }
    }
    if (!head || !isSameLineage(head.lineage, this.#lineage)) return null;
    for (const [slot, floor] of head.floors) table.floors.set(slot, floor);
    return stampOf(table) === head.stamp ? { table, atMs: head.atMs } : null;
  }

  /** Writes the changed items, all or none. */
  save({ table, atMs }: StandbyCopy, out: Pick<ReplicaOut, 'persist'>): void {
    const names = new Set<string>();
    const keys = this.isEmpty ? Array.from(table.items.all(), one => one.item.key) : table.changed;
    for (const key of keys) {
      const bucket = bucketOf(key);
      const own = `${STANDBY_PREFIX}item ${key}`;
      for (const name of [bucket, own]) {
        if (this.#contents.get(name)?.has(key)) names.add(name);
        removeFrom(this.#contents, name, key);
      }
      const held = table.items.get(key);
      if (!held) continue;
      const name = (held.value?.length ?? 0) > SMALL_BYTES ? own : bucket;
      addTo(this.#contents, name, key);
      names.add(name);
    }
    table.changed.clear();
    const changes = [...names].map(name => {
      const items = Array.from(this.#contents.get(name) ?? [], key => table.items.get(key) as Item);
      return this.#change(name, items.length > 0 ? encode(items) : undefined);
    });
    const head = { lineage: this.#lineage, atMs, stamp: stampOf(table), floors: [...table.floors] };
    out.persist([...changes, this.#change(HEAD_KEY, head)], 'relaxed');
  }

  clear(out: ReplicaOut): void {
    const changes = [...this.#records.keys()].map(name => this.#change(name, undefined));
    this.#contents.clear();
    if (changes.length > 0) out.persist(changes, 'relaxed');
  }

  #change(key: string, value: Value | undefined): Change {
    if (value === undefined) this.#records.delete(key);
    else this.#records.set(key, null);
    return { table: 'meta', key, value };
  }
}

function bucketOf(key: string): string {
  return `${STANDBY_PREFIX}bucket ${hashOf(key) % BUCKET_COUNT}`;
}

/** Equal for copies with the same versions of the same keys. */
export function stampOf({ items }: CopyTable): number {
  let stamp = 0;
  for (const slot of items.slots()) stamp ^= hash(items.digest(slot), slot);
  return stamp >>> 0;
}
