import { TabringError } from '../core/kernel/errors.ts';
import { isSameList, pushTo } from '../core/kernel/machine.ts';
import { compareVersions } from '../core/replication/content/version.ts';
import type { SnapshotReadOk } from '../core/replication/snapshot/snapshot-message.ts';
import { Placement } from '../core/replication/views/placement.ts';
import { toRuns } from '../core/replication/views/slot-runs.ts';
import { sleep } from '../kit/waiting.ts';
import { cellCountOf, type Cut, type CutPorts, type SlotCopy, type Source } from './cut.ts';
import type { StoredItem } from './format.ts';

const PAGE_ANSWER_MS = 5_000;

/** Interval at which all sources are told which slots are still needed. They drop their captures after a minute. */
const REMIND_MS = 5_000;

/** Pause before sources that did not answer are asked again. */
const RETRY_MS = 500;

type PageItem = NonNullable<SnapshotReadOk['items']>[number];
type Page = { readonly source: Source; readonly items: PageItem[]; readonly hasMore: boolean };
type Position = readonly [slot: number, key: string, ...unknown[]];

/**
 * Reads the items of a cut in pages, with one page of each source in memory. All majorities of a slot give the same
 * result, so another one can take over in the middle of the slot.
 */
export class CutReader {
  readonly #cut: Cut;
  readonly #ports: CutPorts;
  readonly #majority: number;
  /** The slots that are not read yet, in ascending order, with the sources to read them from. */
  readonly #left = new Map<number, readonly Source[] | null>();
  /** Sources that have dropped their captures, and sources that did not answer. */
  readonly #lost = new Set<Source>();
  readonly #silent = new Set<Source>();
  /** The last item of a slot that is read in part. */
  #last: Position | null = null;
  #remindedMs: number;

  constructor(cut: Cut, ports: CutPorts) {
    this.#cut = cut;
    this.#ports = ports;
    this.#majority = new Placement(cut.terms).majority;
    this.#remindedMs = ports.environment.now();
    for (let slot = 0; slot < cut.terms.slotCount; slot++) {
      const isEmpty = cut.copies.get(slot)?.every(({ digest }) => digest === '');
      if (!isEmpty) this.#left.set(slot, this.#sourcesOf(slot));
    }
  }

  /** The share of the slots that have been read. */
  get share(): number {
    return 1 - this.#left.size / this.#cut.terms.slotCount;
  }

  /** The next items; null when there are no more. Rejects with `busy` when a slot has lost its majority. */
  async next(): Promise<StoredItem[] | null> {
    const { environment, signal, timeoutMs } = this.#ports;
    const untilMs = environment.now() + timeoutMs;
    for (;;) {
      const first = this.#last?.[0] ?? this.#left.keys().next().value;
      if (first === undefined) return null;
      if (environment.now() - this.#remindedMs >= REMIND_MS) this.#tellNeeded(this.#left.keys());
      const sources = this.#left.get(first);
      const items = sources && (await this.#readPage(first, sources));
      if (items) return items;
      if (!sources) {
        if (this.#silent.size === 0 || environment.now() >= untilMs) throw this.#failure();
        this.#silent.clear();
        await sleep(environment, RETRY_MS, signal);
      }
      for (const slot of this.#left.keys()) this.#left.set(slot, this.#sourcesOf(slot));
    }
  }

  /** Lets the owners drop their captures. */
  close(): void {
    this.#tellNeeded([]);
  }

  /** Reads from the slot on, together with the later slots that have the same sources. Null if a source has failed. */
  async #readPage(first: number, sources: readonly Source[]): Promise<StoredItem[] | null> {
    const slots = [...this.#left].flatMap(([slot, own]) =>
      slot >= first && own && isSameList(own, sources) ? slot : [],
    );
    const answers = await Promise.all(sources.map(source => this.#ask(source, slots)));
    const pages = answers.filter(page => page !== null);
    if (pages.length < sources.length) return null;
    // Beyond the shortest page, not all sources have been heard.
    const ends = pages.flatMap(({ items, hasMore }) => (hasMore ? items.slice(-1) : []));
    const [end = null] = ends.sort(comparePositions);
    for (const slot of slots) if (!end || slot < end[0]) this.#left.delete(slot);
    this.#last = end && [end[0], end[1]];
    return this.#merge(pages, end);
  }

  async #ask(source: Source, slots: readonly number[]): Promise<Page | null> {
    const request = {
      type: 'snapshot.read',
      capture: source.capture,
      kept: toRuns(this.#left.keys()),
      slots: toRuns(slots),
      after: this.#last?.[1] ?? null,
    } as const;
    const answer = await this.#ports.owners.ask(source, request, PAGE_ANSWER_MS);
    if (answer?.type === 'snapshot.readOk' && answer.items) {
      return { source, items: answer.items, hasMore: answer.hasMore };
    }
    (answer ? this.#lost : this.#silent).add(source);
    return null;
  }

  /** The highest version of each key, without the deletions. */
  #merge(pages: readonly Page[], end: Position | null): StoredItem[] {
    const found = new Map<string, { item: PageItem; readonly sources: Source[] }>();
    for (const { source, items } of pages) {
      for (const item of items) {
        if (end && comparePositions(item, end) > 0) break;
        const known = found.get(item[1]) ?? { item, sources: [] };
        if (compareVersions(item[2], known.item[2]) > 0) known.item = item;
        known.sources.push(source);
        found.set(item[1], known);
      }
    }
    const merged: StoredItem[] = [];
    for (const { item, sources } of found.values()) {
      const [slot, key, { counter }, value] = item;
      // A source that lacks a key below its floor has forgotten the key's deletion.
      const hasForgotten = ({ source }: Page): boolean =>
        !sources.includes(source) && counter <= this.#collectedAt(source, slot);
      if (value && !pages.some(hasForgotten)) merged.push([key, value]);
    }
    return merged;
  }

  #collectedAt(source: Source, slot: number): number {
    return this.#cut.copies.get(slot)?.find(copy => copy.source === source)?.collected ?? 0;
  }

  /** One source for each different content in a majority of the slot's cells; null if there is no such majority. */
  #sourcesOf(slot: number): Source[] | null {
    const byDigest = new Map<string, SlotCopy[]>();
    for (const copy of this.#cut.copies.get(slot) ?? []) pushTo(byDigest, copy.digest, copy);
    const sources: Source[] = [];
    let cellCount = 0;
    for (const alike of [...byDigest.values()].sort((a, b) => cellCountOf(b) - cellCountOf(a))) {
      // The owners that answered the fence first are the nearest. A lost one still counts if another has its content.
      const source = this.#cut.sources.find(
        one => !this.#lost.has(one) && !this.#silent.has(one) && alike.some(c => c.source === one),
      );
      if (!source) continue;
      sources.push(source);
      cellCount += cellCountOf(alike);
      if (cellCount >= this.#majority) return sources;
    }
    return null;
  }

  #tellNeeded(slots: Iterable<number>): void {
    const { owners, environment } = this.#ports;
    const request = { type: 'snapshot.read', kept: toRuns(slots), after: null } as const;
    this.#remindedMs = environment.now();
    for (const source of this.#cut.sources) {
      owners.tell(source, { ...request, slots: [], capture: source.capture }, PAGE_ANSWER_MS);
    }
  }

  #failure(): TabringError {
    const text =
      this.#silent.size > 0
        ? 'peers with a part of the snapshot stopped answering before it was read'
        : 'peers have dropped their part of the snapshot: they restarted, more than 64 MiB of it was overwritten, or the stream was not read for a minute';
    return new TabringError('busy', text);
  }
}

function comparePositions([slot, key]: Position, [otherSlot, otherKey]: Position): number {
  return slot - otherSlot || (key < otherKey ? -1 : key > otherKey ? 1 : 0);
}
