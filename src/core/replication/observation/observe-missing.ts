import { pushTo, type PeerId } from '../../kernel/machine.ts';
import { itemBytes } from '../content/item-bytes.ts';
import type { ObserveConfig } from './observe-contract.ts';
import type { ObservedKey } from './observe-key.ts';
import {
  KEYS_MAX,
  type Hole,
  type ObserveRecall,
  type ObserveRecallOk,
} from './observe-message.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { Item } from '../replica-message.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { distinctOwners } from '../views/view.ts';

/** Answers for this peer's own replicas. */
interface LocalRecall {
  recall(holes: ObserveRecall['holes']): ObserveRecallOk;
}

type Entry = { readonly item: Item; readonly sinceMs: number };

/**
 * The recent versions of keys at this peer. An observer that gets version 7 after 5 asks all owners for 6: the teller
 * may never have had it.
 */
export class RecentItems {
  readonly #config: ObserveConfig;
  /** Oldest first. */
  readonly #entries = new Set<Entry>();
  readonly #byKey = new Map<string, Map<number, Entry>>();
  #bytes = 0;

  constructor(config: ObserveConfig) {
    this.#config = config;
  }

  get bytes(): number {
    return this.#bytes;
  }

  put(item: Item, nowMs: number): void {
    const ofKey = this.#byKey.get(item.key) ?? new Map<number, Entry>();
    if (ofKey.has(item.version.counter)) return;
    const entry = { item, sinceMs: nowMs };
    this.#byKey.set(item.key, ofKey.set(item.version.counter, entry));
    this.#entries.add(entry);
    this.#bytes += itemBytes(item);
    this.expire(nowMs);
  }

  /** Versions with counters between these. */
  between(key: string, after: number, before: number): Item[] {
    const found: Item[] = [];
    for (const [counter, { item }] of this.#byKey.get(key) ?? []) {
      if (counter > after && counter < before) found.push(item);
    }
    return found;
  }

  /** Drops entries that are too old, or exceed the limits. */
  expire(nowMs: number): void {
    const { recentMs, recentCountMax, recentBytesMax } = this.#config;
    for (const entry of this.#entries) {
      const isTooMuch = this.#entries.size > recentCountMax || this.#bytes > recentBytesMax;
      if (!isTooMuch && nowMs - entry.sinceMs < recentMs) return;
      const { item } = entry;
      this.#entries.delete(entry);
      this.#bytes -= itemBytes(item);
      const ofKey = this.#byKey.get(item.key);
      ofKey?.delete(item.version.counter);
      if (ofKey?.size === 0) this.#byKey.delete(item.key);
    }
  }
}

type Search = {
  readonly versions: ObservedKey;
  readonly slot: number;
  readonly hole: Hole;
  readonly sinceMs: number;
  /** Owners that have yet to answer. */
  openCount: number;
  /** Whether an owner may get the version soon. */
  isOpen: boolean;
  /** The owners are not asked again before this time. */
  againMs: number;
};

/**
 * Searches for versions that an observer misses, at all owners of their keys: the teller may have missed them, or have
 * received a later one first.
 */
export class HoleSearch {
  readonly #parts: ReplicaParts;
  readonly #config: ObserveConfig;
  readonly #server: LocalRecall;
  readonly #searches = new Map<ObservedKey, Search>();

  constructor(parts: ReplicaParts, config: ObserveConfig, server: LocalRecall) {
    this.#parts = parts;
    this.#config = config;
    this.#server = server;
  }

  /** Requests all missing versions, unless a request is open; `onDone` is called after each answer. */
  start(
    missing: readonly { readonly versions: ObservedKey; readonly slot: number }[],
    out: ReplicaOut,
    onDone: () => void,
  ): void {
    const byOwner = new Map<PeerId, Search[]>();
    for (const { versions, slot } of missing) {
      const { hole } = versions;
      const known = this.#searches.get(versions);
      const view = this.#parts.slots.view(slot);
      if (!hole || !view || (known && (known.openCount > 0 || known.againMs > out.now))) continue;
      const owners = distinctOwners(view);
      const sinceMs = known?.hole.after === hole.after ? known.sinceMs : out.now;
      const search = {
        versions,
        slot,
        hole,
        sinceMs,
        openCount: owners.length,
        isOpen: false,
        againMs: 0,
      };
      this.#searches.set(versions, search);
      for (const owner of owners) pushTo(byOwner, owner, search);
    }
    for (const [owner, searches] of byOwner) {
      for (let from = 0; from < searches.length; from += KEYS_MAX) {
        this.#ask(owner, searches.slice(from, from + KEYS_MAX), out, onDone);
      }
    }
  }

  forget(versions: ObservedKey): void {
    this.#searches.delete(versions);
  }

  #ask(owner: PeerId, searches: readonly Search[], out: ReplicaOut, onDone: () => void): void {
    const { ring, slots, placement, post } = this.#parts;
    const holes = searches.map(({ hole }) => hole);
    if (owner === ring.self.peer) {
      return this.#onAnswer(searches, this.#server.recall(holes), out);
    }
    const slot = searches[0]?.slot ?? 0;
    const cell = placement.cell(slot, Math.max(0, slots.view(slot)?.owners.indexOf(owner) ?? 0));
    const message = { type: 'observe.recall' as const, holes };
    post.ask(owner, cell, message, this.#config.requestTimeoutMs, reply => {
      this.#onAnswer(searches, reply?.type === 'observe.recallOk' ? reply : null, out);
      onDone();
    });
  }

  #onAnswer(searches: readonly Search[], reply: ObserveRecallOk | null, out: ReplicaOut): void {
    const byKey = new Map<string, ObserveRecallOk['found']>();
    for (const item of reply?.found ?? []) pushTo(byKey, item.key, item);
    const open = new Set(reply?.open);
    for (const search of searches) {
      const { versions, hole, sinceMs } = search;
      if (this.#searches.get(versions) !== search) continue; // The search has ended meanwhile.
      for (const { version, value } of byKey.get(hole.key) ?? []) {
        const hasValue = value !== null;
        versions.onVersion({ type: 'version', id: 0, version, value, hasValue });
      }
      search.openCount -= 1;
      search.isOpen ||= open.has(hole.key);
      if (search.openCount > 0) continue;
      if (search.isOpen && out.now - sinceMs < this.#config.missingMs) {
        search.againMs = out.now + this.#config.againMs;
        continue;
      }
      this.#searches.delete(versions);
      versions.onSearched(hole);
    }
  }
}
