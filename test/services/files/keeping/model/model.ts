import { parseRecord, type FileRecord } from '../../../../../src/services/files/keeping/record.ts';
import { DAY_MS } from '../../../../../src/services/files/keeping/timing.ts';
import type { PeerId } from '../../../../../src/index.ts';
import { Random } from '../../../../../src/simulation/index.ts';
import { Clock } from './clock.ts';
import { Store, type Write } from './store.ts';
import { Tab, type Browser, type Surroundings } from './tab.ts';
import { Volume } from './volume.ts';

/** No row of the ring may be larger than an inline file. */
const ROW_BYTES_MAX = 2048;

/** The time between a commit and what its tab does next, generously. */
const MOMENT_MS = 1_000;

export function shardOf(id: string): string {
  return `tabring/files/${id[0]}`;
}

export function recordIn(store: Store, id: string): FileRecord | null {
  return parseRecord(store.rows(shardOf(id)).get(`r/${id}`)?.value);
}

export function hasPinIn(store: Store, id: string): boolean {
  return store.range(shardOf(id), { prefix: `p/${id}/`, limit: 1 }).length > 0;
}

/**
 * Browsers, their lineages and who reaches whom. It checks these invariants at every commit and every change of a disk:
 *
 * 2. A disk that is entered as a keeper has the whole file.
 * 3. A disk deletes only a file that is dropped, and has no pin in the disk's present or unmerged former lineages. It
 *    turns a whole copy into cache only if enough other disks keep the file. No file is dropped while it has a pin,
 *    or within a day of its `add`, whatever the clocks show.
 * 4. No row is larger than an inline file, and no disk fetches more than the space that it offers.
 */
export class Model implements Surroundings {
  readonly clock = new Clock();
  readonly random: Random;
  readonly browsers: Browser[] = [];
  readonly violations: string[] = [];
  readonly counts: Record<string, number> = {};
  /** The lineages whose rows are not lost, and have not all been merged. */
  readonly stores = new Set<Store>();
  failureRatio = 0;
  /** Whether new tabs ask before they close. They then read a record every two seconds, which a month cannot afford. */
  asksBeforeClose = false;
  onRead: Surroundings['onRead'] = () => {};
  /** Called before a disk deletes a file. */
  onRemove: (browser: Browser, id: string) => void = () => {};
  /** The tabs that are listed as members. A crashed one stays for a while. */
  readonly #members = new Map<PeerId, Tab>();
  /** When each disk last committed in each lineage. */
  readonly #visits = new Map<Volume, Map<Store, number>>();
  readonly #recordWrittenAt = new Map<string, number>();
  /** When each file was last added in each lineage, with a pin that has no name. */
  readonly #addedAt = new Map<string, number>();
  #serial = 0;

  constructor(seed: number) {
    this.random = new Random(seed);
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  fail(violation: string): void {
    this.violations.push(`day ${(this.clock.nowMs / DAY_MS).toFixed(5)}: ${violation}`);
  }

  newId(digits = 64): string {
    return Array.from({ length: digits }, () => this.random.below(16).toString(16)).join('');
  }

  /** A new lineage: empty, or the continuation of another. */
  newStore(continued?: Store): Store {
    const id = `lineage ${this.#serial++}`;
    const store = continued?.continued(id) ?? new Store(id, this.clock);
    this.stores.add(store);
    return store;
  }

  addBrowser(store: Store, { space = 1e9, capacityBytes = 1e9 } = {}): Browser {
    const volume = new Volume(this.newId(8), capacityBytes, this.clock);
    const voter = { offsetMs: 0, joinedMs: this.clock.nowMs, ran: null };
    const name = `browser ${this.browsers.length}`;
    const browser = { name, volume, store, space, tabs: [], ...voter };
    this.browsers.push(browser);
    return browser;
  }

  /** Opens a tab. After a reload, pass the former tab's peer id. */
  open(browser: Browser, peer = `peer ${this.#serial++}` as PeerId): Tab {
    const tab = new Tab(this, browser, peer, this.asksBeforeClose);
    browser.tabs.push(tab);
    this.#vote();
    if (browser.tabs.length === 1) tab.serve();
    return tab;
  }

  crash(tab: Tab): void {
    const { tabs } = tab.browser;
    const place = tabs.indexOf(tab);
    tab.time.note();
    tab.crash();
    tabs.splice(place, 1);
    this.#vote();
    if (place === 0) tabs[0]?.serve();
    this.clock.after(this.random.between(1_000, 60_000), () => {
      if (this.#members.get(tab.peer) !== tab) return;
      this.#members.delete(tab.peer);
      this.#tellMembers(tab.browser.store);
    });
  }

  close(browser: Browser): void {
    for (const tab of browser.tabs.toReversed()) this.crash(tab);
  }

  wipe(browser: Browser): void {
    this.close(browser);
    browser.volume = new Volume(this.newId(8), browser.volume.capacityBytes, this.clock);
  }

  /** Sets a browser's clock this far ahead, or behind. */
  setClock(browser: Browser, offsetMs: number): void {
    browser.offsetMs = offsetMs;
    this.#vote();
  }

  /** The owner never returns, and a new person with an empty disk takes the place. */
  replace(browser: Browser): Tab {
    this.wipe(browser);
    Object.assign(browser, { offsetMs: 0, joinedMs: this.clock.nowMs, ran: null });
    return this.open(browser);
  }

  /** Moves browsers to another lineage. Their tabs keep running. */
  move(browsers: readonly Browser[], store: Store): void {
    const concerned = new Set([store, ...browsers.map(browser => browser.store)]);
    for (const browser of browsers) browser.store = store;
    this.#vote();
    for (const tab of browsers.flatMap(({ tabs }) => tabs)) tab.onLineage?.();
    for (const one of concerned) this.#tellMembers(one);
  }

  /** The tabs of `from` move at once. Its rows follow one by one, in any order, within `durationMs`. */
  merge(from: Store, into: Store, durationMs: number): void {
    this.move(
      this.browsers.filter(({ store }) => store === from),
      into,
    );
    for (const offer of from.offers()) {
      this.clock.after(this.random.between(0, durationMs), () => {
        this.count(into.accept(from, offer) ? 'mergedRows' : 'mergeConflicts');
        this.#recordWrittenAt.set(offer.sortKey, this.clock.nowMs);
      });
    }
    this.clock.after(durationMs, () => {
      for (const id of [from.id, ...from.merged]) into.merged.add(id);
      this.stores.delete(from);
    });
  }

  reach(from: Tab, peer: PeerId): Tab | undefined {
    const near = this.browsers.filter(({ store }) => store === from.browser.store);
    return near.flatMap(({ tabs }) => tabs).find(tab => tab.peer === peer);
  }

  members(store: Store): PeerId[] {
    const listed = [...this.#members.values()].filter(tab => tab.browser.store === store);
    return listed.map(({ peer }) => peer).sort();
  }

  onAttend(tab: Tab): void {
    this.#members.set(tab.peer, tab);
    this.#tellMembers(tab.browser.store);
  }

  commit({ browser }: Tab, writes: readonly Write[]): void {
    const { store, volume, name } = browser;
    this.#visits.set(volume, (this.#visits.get(volume) ?? new Map()).set(store, this.clock.nowMs));
    const touched = new Map<string, FileRecord | null>();
    for (const { sortKey, value } of writes) {
      const [kind, id] = sortKey.split('/');
      if (id && (kind === 'r' || (kind === 'p' && value))) touched.set(id, recordIn(store, id));
      if (value instanceof Uint8Array && value.length > ROW_BYTES_MAX) {
        this.fail(`invariant 4: ${name} stores ${value.length} bytes in the ring`);
      }
    }
    for (const write of writes) {
      store.write(write);
      this.#recordWrittenAt.set(write.sortKey, this.clock.nowMs);
      this.count('writes');
    }
    for (const [id, before] of touched) this.#checkRecord(browser, id, before);
  }

  onAdded({ browser }: Tab, id: string, startMs: number): void {
    this.#addedAt.set(`${browser.store.id}/${id}`, startMs);
  }

  onDisk({ browser }: Tab, action: 'fetch' | 'remove' | 'cache', id: string, size = 0): void {
    const { volume, name } = browser;
    if (action === 'remove') return this.#checkRemoval(browser, id);
    if (action === 'cache') return volume.keeps(id) ? this.#checkHandOver(browser, id) : undefined;
    const isHealing = volume.copies.get(id)?.retention === 'kept';
    this.count(isHealing ? 'healings' : 'fetches');
    const foreignBytes = volume.keptBytes(kept => !volume.added.has(kept));
    if (isHealing || foreignBytes + size <= browser.space) return;
    this.fail(`invariant 4: ${name} fetches ${id} beyond the space that it offers`);
  }

  #checkRecord({ store, volume, name }: Browser, id: string, before: FileRecord | null): void {
    const record = recordIn(store, id);
    if (record === null) return;
    const isEntered =
      record.holders[volume.id] === 'keeper' && before?.holders[volume.id] !== 'keeper';
    if (isEntered && !this.#hadWhole(volume, id)) {
      this.fail(`invariant 2: ${name} is entered as a keeper of ${id} without a whole copy`);
    }
    if (record.droppedAt === null) return;
    if (before?.droppedAt === null) this.count('drops');
    const ageMs = this.clock.nowMs - (this.#addedAt.get(`${store.id}/${id}`) ?? -Infinity);
    if (ageMs < DAY_MS) this.fail(`invariant 3: ${id} is dropped ${ageMs} ms after its add`);
    if (hasPinIn(store, id)) this.fail(`invariant 3: ${id} is dropped and has a pin`);
  }

  /** A reader may find a rotten piece between the check of the disk and the commit. */
  #hadWhole(volume: Volume, id: string): boolean {
    return (
      volume.keeps(id) || this.clock.nowMs - (volume.discardedAt.get(id) ?? -Infinity) < MOMENT_MS
    );
  }

  #checkRemoval(browser: Browser, id: string): void {
    const { store, volume, name } = browser;
    const { nowMs } = this.clock;
    this.count('deletions');
    this.onRemove(browser, id);
    const record = recordIn(store, id);
    // Another browser may have added the file again since the commit that allowed the deletion.
    const isJustAdded = nowMs - (this.#recordWrittenAt.get(`r/${id}`) ?? -Infinity) < MOMENT_MS;
    if (
      record === null ||
      (record.droppedAt === null && (!isJustAdded || record.holders[volume.id]))
    ) {
      this.fail(`invariant 3: ${name} deletes ${id}, which is not dropped`);
    }
    for (const [former, atMs] of this.#visits.get(volume) ?? []) {
      if (former === store || !this.stores.has(former) || nowMs - atMs > 30 * DAY_MS) continue;
      if (hasPinIn(former, id)) {
        this.fail(`invariant 3: ${name} deletes ${id}, pinned in ${former.id}`);
      }
    }
  }

  #checkHandOver({ store, volume, name }: Browser, id: string): void {
    this.count('handOvers');
    const others = this.browsers.filter(
      one => one.volume !== volume && this.#hadWhole(one.volume, id),
    );
    if (others.length >= (recordIn(store, id)?.copies ?? Infinity)) return;
    this.fail(`invariant 3: ${name} hands ${id} over to only ${others.length} disks`);
  }

  #vote(): void {
    const present = this.browsers.filter(({ tabs }) => tabs.length > 0);
    for (const { store, tabs } of present) {
      for (const tab of tabs) tab.time.vote(present.filter(one => one.store === store));
    }
  }

  #tellMembers(store: Store): void {
    this.clock.after(100, () => {
      const members = this.members(store);
      for (const tab of this.#members.values()) {
        if (tab.isOpen && tab.browser.store === store) tab.onMembers?.(members);
      }
    });
  }
}
