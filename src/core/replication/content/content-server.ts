import type { From } from '../../routing/router.ts';
import { itemBytes } from './item-table.ts';
import type { HeldItem } from './large-values.ts';
import { isLarge, textOf, type Pending, type TransactionId } from '../locks/plan.ts';
import { valuesIn } from '../locks/written.ts';
import { answer, contentDigest, ViewGroups, type ReplicaParts } from '../replica-parts.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import {
  ITEMS_MAX,
  type Item,
  type ReplicaFetch,
  type ReplicaInspect,
  type ReplicaNo,
  type ReplicaPull,
  type ReplicaPullOk,
  type ReplicaRead,
  type ReplicaReadRange,
  type ReplicaReadSet,
  type ReplicaReadSetOk,
  type ReplicaWrite,
} from '../replica-message.ts';
import { unknownField } from '../lineage/unknown-slots.ts';
import type { Part } from '../locks/lock-table.ts';
import { digestOfElements } from './page-digest.ts';
import { partitionOf } from './partition-key.ts';
import { next, upTo } from './sort-key.ts';
import type { RangeQuery } from './partition-reader.ts';
import { SlotGroups, slotsOf, toRuns } from '../views/slot-runs.ts';
import { holdingReplicas, isOfLineage, type Slot } from '../views/slot-table.ts';
import { isNewer, isSameEpoch, type View } from '../views/view.ts';

/** The approximate size of a partition's item in an answer, without its element and value. */
const ELEMENT_BYTES = 96;

/** The approximate size of a range that a transaction has read, without its bounds. */
const RANGE_BYTES = 96;

/** Parts of answers, before the values on disk are added. */
type Element = Omit<ReplicaReadSetOk['elements'][number], 'value'> & Pick<HeldItem, 'value'>;
type Portion = Omit<ReplicaPullOk['different'][number], 'items'> & { readonly items: HeldItem[] };

/** The room that is left in an answer. */
type Budget = { bytes: number; items: number };

type Holder = { readonly epoch: number; readonly replicas: readonly number[] };

/**
 * Answers reads, repair writes, and requests of other owners for copies. A learning cell never answers, a frozen one
 * only gives copies, and every answer names the epoch for which it is valid.
 */
export class ContentServer {
  readonly #parts: ReplicaParts;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
  }

  onRead(read: ReplicaRead, from: From, out: ReplicaOut): void {
    const { items, values, router, locks } = this.#parts;
    const known = this.#answering(read.key, read.view, read.replicas, from, out);
    if (!known) return;
    if (locks.isWriteLocked(read.key)) {
      // The write may be committed already, so the reader has to wait for its outcome.
      const name = `${from.trail[0] ?? ''} ${from.request}`;
      const again = (): void => this.onRead(read, from, out);
      if (locks.wait(read.key, { by: null, name, again })) return;
      return this.#refuse(from, 'busy', known.slot.view, 0);
    }
    const item = items.get(read.key);
    const found = {
      type: 'replica.readOk' as const,
      slot: known.slot.slot,
      epoch: known.slot.view.epoch,
      replicas: known.replicas,
      version: item?.version ?? null,
      // A deletion may be forgotten at any moment: a write over it must be above the floor, too.
      floor: item && item.value !== null ? 0 : Math.max(known.slot.collected, known.slot.raised),
      value: item?.value && item.value.length <= read.valueBytesMax ? item.value : null,
      hasValue: item !== null && item.value !== null,
      ...(!item && unknownField(items, known.slot.slot)),
    };
    values.loadOne(found, filled => answer(router, from, filled));
  }

  /**
   * `writers`: transactions that had locked items when the request arrived. Their writes may be committed. Later
   * writers were concurrent with the read, or have locked a replica that reports them.
   */
  onReadItems(
    read: ReplicaReadSet | ReplicaReadRange,
    from: From,
    out: ReplicaOut,
    writers?: readonly Part[],
  ): void {
    const { router, values, locks } = this.#parts;
    const query = queryOf(read);
    const { partition, range, isReverse } = query;
    if (partitionOf(partition) !== partition) return out.count('replica.strangePartition');
    const known = this.#answering(partition, read.view, read.replicas, from, out);
    if (!known) return;
    const content = read.type === 'replica.readRange' ? read.content : undefined;
    const wantsSize = read.type === 'replica.readRange' && read.wantsSize === true;
    const wantsDigest = read.type === 'replica.readRange' && read.wantsDigest === true;
    // A digest must cover the same portion as the answer with the values, whose size limits it.
    const { elements, hasMore } =
      content === undefined && !wantsSize
        ? this.#elements(query, read.wantsValues || wantsDigest)
        : { elements: [], hasMore: false };
    const end = hasMore ? (elements.at(-1)?.element ?? null) : null;
    const now = locks.writersIn(partition, [upTo(range, end, isReverse)]);
    const awaited = writers ? now.filter(part => writers.includes(part)) : now;
    if (awaited.length > 0) {
      const name = `${from.trail[0] ?? ''} ${from.request}`;
      const again = (): void => this.onReadItems(read, from, out, awaited);
      if (locks.wait(partition, { by: null, name, again })) return;
      return this.#refuse(from, 'busy', known.slot.view, 0);
    }
    const { slot, replicas } = known;
    const unknown = unknownField(this.#parts.items, slot.slot);
    const of = { slot: slot.slot, epoch: slot.view.epoch, replicas, hasMore, ...unknown };
    if (read.type === 'replica.readSet') {
      return values.load(elements, filled =>
        answer(router, from, { type: 'replica.readSetOk', ...of, elements: filled }),
      );
    }
    const { collected } = slot;
    const isBusy = now.length > 0;
    const compared = content !== undefined && {
      isSame: this.#parts.items.rangeContent(partition, range) === content,
    };
    const sized = wantsSize && { size: this.#parts.items.sizeOf(partition) };
    const more = { collected, isBusy, ...compared, ...sized };
    if (wantsDigest && elements.length > 0) {
      const confirmed = { elements: [], digest: digestOfElements(elements) };
      return answer(router, from, { type: 'replica.readRangeOk', ...of, ...more, ...confirmed });
    }
    values.load(elements, filled =>
      answer(router, from, { type: 'replica.readRangeOk', ...of, ...more, elements: filled }),
    );
  }

  onWrite(write: ReplicaWrite, from: From, out: ReplicaOut): void {
    const { item } = write;
    const { items, router } = this.#parts;
    const known = this.#answering(item.key, write.view, write.replicas, from, out);
    if (!known) return;
    const { slot, replicas } = known;
    const floor = Math.max(slot.collected, slot.raised);
    // The item may have been here, and deleted since: this cannot be known any more. Nor may this cell accept an old
    // copy from another cell or a reader after it has reported its content below the floor.
    if (!items.get(item.key) && item.version.counter <= floor) {
      return this.#refuse(from, 'tooLow', slot.view, floor);
    }
    this.#parts.apply([item], 'strict', out);
    answer(router, from, {
      type: 'replica.writeOk',
      slot: slot.slot,
      epoch: slot.view.epoch,
      replicas,
    });
  }

  onInspect({ cell, key }: ReplicaInspect, from: From, out: ReplicaOut): void {
    const { placement, slots, items, ring, router } = this.#parts;
    if (cell >= placement.cellCount) return out.count('replica.strangeCells');
    const slot = placement.slotOfCell(cell);
    const state = slots.state(slot, placement.replicaOf(cell)) ?? 'learning';
    const item = state === 'learning' ? null : items.get(key);
    answer(router, from, {
      type: 'replica.inspectOk',
      cell,
      owner: ring.self,
      state,
      version: item?.version ?? null,
      hasValue: item !== null && item.value !== null,
    });
  }

  onPull(pull: ReplicaPull, from: From, out: ReplicaOut): void {
    const { slots, config, locks } = this.#parts;
    const newer = new ViewGroups();
    const holders = new SlotGroups<Holder>();
    const same: number[] = [];
    const changed: HeldItem[] = [];
    const different: Portion[] = [];
    const pending: ReplicaPullOk['pending'] = [];
    const budget = { bytes: config.portionBytes, items: config.portionItemsMax };
    // A separate budget: a large value that is locked for long must not keep the rest from being sent.
    let pendingBytesLeft = config.portionBytes;
    let toldTo: TransactionId | undefined;
    let index = -1;
    for (const { slots: runs, view } of pull.groups) {
      for (const slot of slotsOf(runs)) {
        index += 1;
        const known = this.#toCopy(slot, view, newer, out);
        if (!known || (pull.wantsFrozen && !known.accepted)) continue;
        const own = holdersOf(known);
        if (own.length === 0) continue;
        // The asker could not take over the lock. It asks again, or copies from other cells.
        if (!pull.knowsBatches && locks.hasBatch(slot)) continue;
        if (!pull.knowsLargePlans && locks.hasLarge(slot)) continue;
        for (const holder of own) {
          holders.add(`${holder.epoch} ${holder.replicas.join()}`, slot, holder);
        }
        if (toldTo) continue;
        const locked = locks
          .pendingIn(slot)
          .filter(({ plan }) => !(pull.isForItems && isLarge(plan)))
          .filter(isBehind(index === 0 ? pull.toldTo : undefined));
        const bytes = locked.reduce((sum, of) => sum + pendingBytes(of), 0);
        if (bytes > pendingBytesLeft || pending.length + locked.length > ITEMS_MAX) {
          // The slot is requested again, then as the first one, of which some part is always sent.
          if (index > 0) continue;
          const told = firstOf(locked, pendingBytesLeft);
          pending.push(...told.map(of => ({ slot, of })));
          toldTo = told.at(-1)?.id;
          continue;
        }
        pendingBytesLeft -= bytes;
        pending.push(...locked.map(of => ({ slot, of })));
        const digest = pull.digests[index] ?? '';
        const after = index === 0 ? pull.after : null;
        const missing = after === null ? this.#missing(known, digest, pull, budget) : null;
        if (missing) {
          same.push(slot);
          changed.push(...missing);
        } else if (budget.bytes > 0 && budget.items > 0) {
          // If they fill the message, only versions fit in as well.
          const isWhole = digest === '' && pendingBytesLeft > 0;
          different.push(this.#portion(known, isWhole, after, budget));
        }
      }
    }
    slots.flush(out);
    const ends = pull.wantsEnds && this.#parts.knownEnds();
    this.#answerPull(from, changed, different, {
      type: 'replica.pullOk',
      newer: newer.toMessage(),
      holders: holders.map(({ epoch, replicas }, runs) => ({
        slots: runs,
        epoch,
        replicas: [...replicas],
      })),
      ...(pull.wantsFrozen && { isFrozen: true }),
      same: toRuns(same),
      pending,
      ...(toldTo && { toldTo }),
      ...(ends && { ends }),
    });
    this.#parts.wake(out);
  }

  /**
   * The items that the asker lacks, if its digest shows that, and they fit. A busy slot changes while the request is on
   * its way, and a list of all its versions takes several round trips.
   */
  #missing(known: Slot, digest: string, pull: ReplicaPull, budget: Budget): HeldItem[] | null {
    if (digest === contentDigest(this.#parts, known.slot)) return [];
    const [ofItems = '', floors] = digest.split(/ (.*)/);
    if (!pull.knowsChanges || floors !== `${known.collected} ${known.raised}`) return null;
    const missing = this.#parts.items.changedSince(known.slot, ofItems);
    const bytes = missing?.reduce((sum, item) => sum + itemBytes(item), 0) ?? 0;
    if (!missing || bytes > budget.bytes || missing.length > budget.items) return null;
    budget.bytes -= bytes;
    budget.items -= missing.length;
    return missing;
  }

  #answerPull(
    from: From,
    changed: readonly HeldItem[],
    portions: readonly Portion[],
    rest: Omit<ReplicaPullOk, 'changed' | 'different'>,
  ): void {
    const { values, router } = this.#parts;
    const held = [...changed, ...portions.flatMap(({ items }) => items)];
    values.load(held, filled => {
      let at = changed.length;
      const some = at > 0 && { changed: filled.slice(0, at) };
      const different = portions.map(one => ({
        ...one,
        items: filled.slice(at, (at += one.items.length)),
      }));
      answer(router, from, { ...rest, ...some, different });
    });
  }

  onFetch({ keys }: ReplicaFetch, from: From): void {
    const { items, values, router, config } = this.#parts;
    const found: HeldItem[] = [];
    let bytes = 0;
    let asked = 0;
    for (const key of keys) {
      if (bytes >= config.portionBytes) break;
      asked += 1;
      const item = items.get(key);
      if (!item) continue;
      found.push(item);
      bytes += itemBytes(item);
    }
    values.load(found, filled =>
      answer(router, from, { type: 'replica.fetchOk', items: filled, asked }),
    );
  }

  /** One page of a partition's range. */
  #elements(
    { partition, range, isReverse, countMax }: RangeQuery,
    hasValues: boolean,
  ): { readonly elements: Element[]; readonly hasMore: boolean } {
    const { items, config } = this.#parts;
    const elements: Element[] = [];
    let [bytes, count] = [0, 0];
    for (const { key, version, value } of items.range(partition, range, isReverse)) {
      const isFull = bytes >= config.portionBytes || elements.length >= config.portionItemsMax;
      if (isFull || count >= countMax) return { elements, hasMore: true };
      const told = hasValues ? value : null;
      const element = key.slice(partition.length);
      elements.push({ element, version, isIn: value !== null, value: told });
      bytes += ELEMENT_BYTES + element.length + (told?.length ?? 0);
      if (value !== null) count += 1;
    }
    return { elements, hasMore: false };
  }

  #portion(
    { slot, collected, raised }: Slot,
    isWhole: boolean,
    after: string | null,
    budget: Budget,
  ): Portion {
    const own = [...this.#parts.items.in(slot)].sort((a, b) => (a.key < b.key ? -1 : 1));
    const rest = after === null ? own : own.filter(({ key }) => key > after);
    const items: HeldItem[] = [];
    const versions: { key: string; version: Item['version'] }[] = [];
    let next: string | null = null;
    for (const [i, item] of rest.entries()) {
      if (isWhole) items.push(item);
      else versions.push({ key: item.key, version: item.version });
      budget.bytes -= isWhole ? itemBytes(item) : 64 + item.key.length;
      budget.items -= 1;
      if ((budget.bytes <= 0 || budget.items <= 0) && i < rest.length - 1) {
        next = item.key;
        break;
      }
    }
    return { slot, collected, raised, items, versions, next };
  }

  /**
   * The slot if it is in the asker's epoch, which is adopted here first. If it is in a later one, the asker is told,
   * and the result is null.
   */
  #toCopy(slot: number, view: View, newer: ViewGroups, out: ReplicaOut): Slot | null {
    const { slots, placement } = this.#parts;
    if (slot >= placement.slotCount || view.owners.length !== placement.degree) {
      out.count('view.strangeSlot');
      return null;
    }
    slots.adopt(slot, view, null);
    const known = slots.get(slot);
    if (!known || !isOfLineage(known, view)) return null;
    if (isNewer(known.view, view)) {
      newer.add(slot, known.view);
      return null;
    }
    return known;
  }

  /** The requested replicas that can answer now; null if there are none: then the request has been refused. */
  #answering(
    key: string,
    view: View,
    asked: readonly number[],
    from: From,
    out: ReplicaOut,
  ): { slot: Slot; replicas: number[] } | null {
    const { slots, placement } = this.#parts;
    const slot = placement.slotOf(key);
    if (view.owners.length !== placement.degree) {
      out.count('view.strangeSlot');
      return null;
    }
    if (slots.adopt(slot, view, null)) {
      slots.flush(out);
      this.#parts.wake(out);
    }
    const known = slots.get(slot);
    if (!known) return null;
    this.#parts.need(slot, out);
    if (!isOfLineage(known, view)) {
      this.#refuse(from, 'otherLineage', known.view, 0);
      return null;
    }
    if (!isSameEpoch(view, known.view)) {
      this.#refuse(from, 'moved', known.view, 0);
      return null;
    }
    const holding = known.accepted || known.view.isClosed ? [] : holdingReplicas(known);
    const replicas = asked.filter(replica => holding.includes(replica));
    if (replicas.length === 0) {
      this.#refuse(from, 'busy', known.view, 0);
      return null;
    }
    this.#parts.items.countRequest(slot);
    return { slot: known, replicas };
  }

  #refuse(from: From, reason: ReplicaNo['reason'], view: View, floor: number): void {
    answer(this.#parts.router, from, { type: 'replica.no', reason, view, floor });
  }
}

function queryOf(read: ReplicaReadSet | ReplicaReadRange): RangeQuery {
  if (read.type === 'replica.readRange') return read;
  const { set: partition, after } = read;
  const range = { from: after === null ? null : next(after), to: null };
  return { partition, range, isReverse: false, countMax: Infinity };
}

function pendingBytes({ plan, values, outcome, accepted }: Pending): number {
  const written = values
    .flatMap(one => [...valuesIn(one), ...(one.batch?.elements ?? [])])
    .reduce((sum, value) => sum + (value?.length ?? 0), 0);
  const keys = plan.items.reduce((sum, item) => sum + item.key.length, 0);
  const ranges = plan.items
    .flatMap(item => item.ranges ?? [])
    .reduce((sum, { from, to }) => sum + RANGE_BYTES + (from?.length ?? 0) + (to?.length ?? 0), 0);
  return (
    written +
    ranges +
    keys * (outcome || accepted ? 2 : 1) +
    64 * (plan.items.length + plan.groups.length) +
    256
  );
}

function isBehind(told: TransactionId | undefined): (of: Pending) => boolean {
  const text = told && textOf(told);
  return ({ id }) => text === undefined || textOf(id) > text;
}

/** The first ones in the order of `textOf`: as many as fit into `bytesMax`, and at least one. */
function firstOf(locked: readonly Pending[], bytesMax: number): Pending[] {
  const first: Pending[] = [];
  let bytes = 0;
  for (const of of [...locked].sort((a, b) => (textOf(a.id) < textOf(b.id) ? -1 : 1))) {
    bytes += pendingBytes(of);
    if (first.length > 0 && (bytes > bytesMax || first.length === ITEMS_MAX)) break;
    first.push(of);
  }
  return first;
}

/** The epochs and replicas of which the slot's data is here. */
export function holdersOf(slot: Slot): Holder[] {
  const holders: Holder[] = [];
  const holding = holdingReplicas(slot);
  if (holding.length > 0) holders.push({ epoch: slot.view.epoch, replicas: holding });
  if (slot.retained && slot.retained.replicas.length > 0) holders.push(slot.retained);
  return holders;
}
