import { FilesError } from '../../../../src/services/files/errors.ts';
import { DISKS } from '../../../../src/services/files/keeping/disk-row.ts';
import { INLINE_BYTES } from '../../../../src/services/files/keeping/record.ts';
import { SHARDS } from '../../../../src/services/files/keeping/rows.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../src/services/files/keeping/timing.ts';
import { TabringError } from '../../../../src/index.ts';
import type { Store } from './model/store.ts';
import type { Browser, Tab } from './model/tab.ts';
import { PIECE_COUNT } from './model/volume.ts';
import { hasPinIn, recordIn, shardOf, Model } from './model/model.ts';

const MONTH_MS = 30 * DAY_MS;
const YEAR_MS = 365 * DAY_MS;
const ROOMY_BYTES = 1e9;

/** The time that a copy has to spread: an absence of ten minutes, its detection, and three retries. */
const SPREAD_MS = 20 * MINUTE_MS;

/** After a merge or a late pin, it takes an audit and a scan until all is repaired. */
const AUDIT_MS = 13 * HOUR_MS;

export interface Report {
  readonly violations: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
}

interface File {
  readonly id: string;
  readonly size: number;
  /** From when on the file must have its copies. */
  dueMs: number;
  /** Why the file may be lost; null if it must survive. */
  excuse: string | null;
}

/**
 * Goal: no pinned file is lost once a copy has had time to spread, and no garbage is left.
 *
 * Method: the real keeping code of 5 to 8 browsers runs for a month on the model. Browsers come and go, people
 * leave for good one after the other, one clock at a time is wrong by minutes to years, files are freed early, disks are
 * wiped, bits flip, ring calls fail, and the network splits, merges and begins anew. Pins and adds are aimed at running
 * collections and deletions. `Model` checks the invariants throughout. After each calm period, every pinned file with
 * a present copy must have as many present keepers as it can get. So a file may be lost only if a fault destroys its
 * last copy in spite of that, or if all its holders are in a lineage that has dropped it.
 */
export async function runMonth(seed: number): Promise<Report> {
  const month = new Month(seed);
  await month.live();
  await month.drain();
  return month.world;
}

class Month {
  readonly world: Model;
  readonly #files = new Map<string, File>();
  #main: Store;
  #isOver = false;
  /** From when on all files must have their copies. */
  #dueMs = 0;

  constructor(seed: number) {
    const world = new Model(seed);
    this.world = world;
    this.#main = world.newStore();
    // One browser offers little, one nothing, and one more than its disk has.
    world.addBrowser(this.#main, { space: 30_000 });
    if (seed % 2 === 0) world.addBrowser(this.#main, { space: 0 });
    if (seed % 3 === 0) world.addBrowser(this.#main, { capacityBytes: 40_000 });
    for (let i = 4 + world.random.below(2); i > 0; i--) world.addBrowser(this.#main);
    world.onRead = (tab, sortKey) => this.#race(tab, sortKey);
    world.onRemove = (browser, id) => this.#onLoss(browser, id, 'droppedApart');
  }

  async live(): Promise<void> {
    const { world } = this;
    world.failureRatio = 0.003;
    for (const browser of world.browsers) {
      this.#visit(browser, world.random.between(2, 30) * HOUR_MS);
    }
    this.#every(20 * HOUR_MS, () => this.#addNew());
    this.#every(2 * DAY_MS, () => this.#changePin());
    this.#every(8 * DAY_MS, () => this.#wipe());
    this.#every(3 * DAY_MS, () => this.#flipBit());
    this.#every(3 * DAY_MS, () => this.#setClock());
    this.#every(15 * DAY_MS, () => this.#turnOver(10));
    this.#every(10 * DAY_MS, () => this.#shrink());
    this.#later(world.random.between(1, 8) * DAY_MS, () => this.#split());
    await world.clock.run(MONTH_MS);
    this.#isOver = true;
    world.failureRatio = 0;
    // A split ends within four days, and its merge within two.
    for (const browser of world.browsers) world.close(browser);
    await world.clock.run(6 * DAY_MS);
  }

  /** First the files without a pin must go, and then, without any pins, everything. */
  async drain(): Promise<void> {
    await this.#meetings([0, 1.1, 31, 1.1, 1.1, 1.1]);
    for (const file of this.#files.values()) this.#checkFate(file);
    await this.#meetings([0], tab => {
      for (const id of this.#files.keys()) {
        for (const [sortKey] of this.#main.range(shardOf(id), { prefix: `p/${id}/` })) {
          void tab.unpin(id, sortKey.split('/')[2]!);
        }
      }
    });
    await this.#meetings([1.1, 1.1, 1.1, 91]);
    const { world } = this;
    const rows = SHARDS.flatMap(shard => [...this.#main.rows(shardOf(shard)).keys()]);
    if (rows.length > 0) world.fail(`garbage in the ring: ${rows.join(' ')}`);
    const { size } = this.#main.rows(DISKS);
    if (size !== world.browsers.length) world.fail(`${size} rows of disks are left`);
    for (const { name, volume } of world.browsers) {
      if (volume.keptBytes() > 0) world.fail(`garbage on the disk of ${name}`);
    }
  }

  /** After each pause, all browsers are present for a short while. */
  async #meetings(pausesInDays: readonly number[], work?: (tab: Tab) => void): Promise<void> {
    const { world } = this;
    for (const days of pausesInDays) {
      await world.clock.run(days * DAY_MS);
      const [first] = world.browsers.map(browser => world.open(browser));
      work?.(first!);
      await world.clock.run(5 * MINUTE_MS);
      for (const browser of world.browsers) world.close(browser);
    }
  }

  #checkFate({ id, excuse }: File): void {
    const { world } = this;
    const holders = world.browsers.filter(
      ({ volume }) => volume.copies.get(id)?.retention === 'kept',
    );
    const record = recordIn(this.#main, id);
    if (!hasPinIn(this.#main, id)) {
      if (holders.length > 0 || record?.droppedAt === null) {
        world.fail(`${id} has no pin and is left`);
      }
      return;
    }
    const intact = holders.filter(({ volume }) => volume.keepsIntact(id));
    const isThere = intact.length > 0 || this.#main.rows(shardOf(id)).has(`b/${id}`);
    if (!isThere) return excuse ? world.count(excuse) : world.fail(`${id} has a pin and is lost`);
    world.count('survivors');
    const keepers = intact.filter(({ volume }) => record?.holders[volume.id] === 'keeper');
    if (record?.droppedAt === null && keepers.length >= record.copies) return;
    world.fail(`${id} ends with ${keepers.length} keepers: ${JSON.stringify(record)}`);
  }

  /** Ends a calm period: checks the copies that have had time to spread, and gives them time again. */
  #disturb(recoveryMs = SPREAD_MS): void {
    const { nowMs } = this.world.clock;
    for (const file of nowMs < this.#dueMs ? [] : this.#files.values()) {
      if (nowMs < file.dueMs) continue;
      for (const store of this.world.stores) this.#checkSpread(file.id, store);
    }
    this.#dueMs = Math.max(this.#dueMs, nowMs + recoveryMs);
  }

  #checkSpread(id: string, store: Store): void {
    const { world } = this;
    const present = world.browsers.filter(one => one.store === store && one.tabs.length > 0);
    if (!present.some(({ volume }) => volume.keepsIntact(id)) || !hasPinIn(store, id)) return;
    world.count('spreadChecks');
    const record = recordIn(store, id);
    if (record === null) return world.fail(`${id} has a pin and a copy, but no record`);
    const isKeeper = ({ volume }: Browser): boolean =>
      record.holders[volume.id] === 'keeper' && volume.keeps(id);
    const canKeep = ({ space, volume }: Browser): boolean =>
      Math.min(space, volume.capacityBytes) >= ROOMY_BYTES &&
      !(record.elsewhere && record.adder === volume.id);
    if (present.filter(isKeeper).length >= record.copies) return;
    const idle = present.find(one => canKeep(one) && !isKeeper(one));
    if (idle) world.fail(`${id} has not spread to ${idle.name}: ${JSON.stringify(record)}`);
  }

  /** Notes an excuse if this browser is about to lose the last intact copy of a file. */
  #onLoss(browser: Browser, id: string, excuse: string): void {
    const others = this.world.browsers.filter(one => one !== browser);
    if (others.some(({ volume }) => volume.keepsIntact(id))) return;
    if (browser.volume.keepsIntact(id)) this.#files.get(id)!.excuse = excuse;
  }

  #later(delayMs: number, action: () => void): void {
    this.world.clock.after(delayMs, () => this.#isOver || action());
  }

  #every(meanMs: number, action: () => void): void {
    this.#later(this.world.random.exponential(meanMs), () => {
      action();
      this.#every(meanMs, action);
    });
  }

  /** A visit lasts seconds or hours, and may have a second tab or a reload. Some absences last over a week. */
  #visit(browser: Browser, meanStayMs: number, absenceMs = 0): void {
    const { world } = this;
    const { random } = world;
    const stayMs = random.exponential(random.next() < 0.15 ? 20_000 : meanStayMs);
    this.#later(absenceMs, () => {
      this.#disturb();
      world.open(browser);
      if (random.next() < 0.2) world.open(browser);
    });
    if (random.next() < 0.2) {
      this.#later(absenceMs + random.next() * stayMs, () => this.#reload(browser));
    }
    this.#later(absenceMs + stayMs, () => {
      this.#disturb();
      world.close(browser);
      const awayMs =
        random.next() < 0.04 ? random.between(6, 12) * DAY_MS : random.exponential(DAY_MS);
      this.#visit(browser, meanStayMs, awayMs);
    });
  }

  #reload(browser: Browser): void {
    const [tab] = browser.tabs;
    if (!tab) return;
    this.#disturb();
    this.world.crash(tab);
    this.world.open(browser, tab.peer);
  }

  /** Runs a user's action in an open tab. The user sees its errors. */
  #act(
    action: (tab: Tab) => Promise<void>,
    browsers: readonly Browser[] = this.world.browsers,
  ): void {
    const open = browsers.flatMap(({ tabs }) => tabs);
    if (open.length === 0) return;
    action(this.world.random.pick(open)).catch((error: unknown) => {
      if (error instanceof FilesError) this.world.count(`refused ${error.code}`);
      else if (!(error instanceof TabringError)) this.world.fail(String(error));
    });
  }

  #addNew(): void {
    const { random } = this.world;
    const size =
      random.next() < 0.15 ? random.below(INLINE_BYTES + 1) : 3_000 + random.below(9_000);
    this.#act(async tab => {
      const file = { id: this.world.newId(), size, dueMs: 0, excuse: null };
      this.#files.set(file.id, file);
      if (random.next() < 0.2) {
        this.#later(random.exponential(10_000), () => this.#reload(tab.browser));
      }
      await this.#add(tab, file);
      if (random.next() < 0.6) await this.#pin(tab, file, 0);
    });
  }

  async #add(tab: Tab, file: File): Promise<void> {
    const { random, clock } = this.world;
    file.dueMs = Math.max(file.dueMs, clock.nowMs + SPREAD_MS);
    const adding = tab.add(file.id, file.size, {
      copies: random.pick([1, 2, 3, 3]),
      elsewhere: random.next() < 0.2,
      ...(random.next() < 0.5 && { pin: 'a' }),
    });
    await adding.catch((error: unknown) => {
      // A rejected add may have set its pin all the same. It is then like a late pin.
      file.dueMs = Math.max(file.dueMs, clock.nowMs + AUDIT_MS);
      throw error;
    });
    file.excuse = null;
    this.world.count('adds');
  }

  async #pin(tab: Tab, file: File, recoveryMs = AUDIT_MS): Promise<void> {
    file.dueMs = Math.max(file.dueMs, this.world.clock.nowMs + recoveryMs);
    await tab.pin(file.id, this.world.random.pick(['a', 'b']));
    this.world.count('pins');
  }

  #changePin(): void {
    const { random } = this.world;
    if (this.#files.size === 0) return;
    const file = random.pick([...this.#files.values()]);
    if (random.next() < 0.4) this.#act(tab => this.#pin(tab, file));
    else this.#act(tab => this.#unpin(tab, file));
  }

  async #unpin(tab: Tab, { id }: File): Promise<void> {
    await Promise.all(['a', 'b'].map(name => tab.unpin(id, name)));
    if (this.world.random.next() < 0.3) return;
    const near = this.world.browsers.filter(({ store }) => store === tab.browser.store);
    const file = this.#files.get(id)!;
    if (this.world.random.next() < 0.5) {
      this.#later(this.world.random.below(400), () => this.#act(one => this.#pin(one, file), near));
    }
    await tab.keeping.free([id]);
    this.world.count('frees');
  }

  /** One clock at a time is wrong, by 2 minutes to 10 years in either direction. */
  #setClock(): void {
    const { random, browsers } = this.world;
    this.#disturb();
    for (const browser of browsers) if (browser.offsetMs !== 0) this.world.setClock(browser, 0);
    const sizeMs = 2 * MINUTE_MS * ((5 * YEAR_MS) / MINUTE_MS) ** random.next();
    this.world.setClock(random.pick(browsers), Math.round(random.pick([-1, 1]) * sizeMs));
    this.world.count('wrongClocks');
  }

  /** The present person who has been there longest leaves for good, so many times, each after the time to spread. */
  #turnOver(count: number): void {
    const present = this.world.browsers.filter(({ tabs }) => tabs.length > 0);
    const [browser] = present.sort((a, b) => a.joinedMs - b.joinedMs);
    if (!browser || present.length < 2 || count === 0) return;
    this.#disturb();
    for (const id of browser.volume.copies.keys()) this.#onLoss(browser, id, 'lastCopyDestroyed');
    this.world.replace(browser);
    this.world.count('departures');
    this.#later(SPREAD_MS + MINUTE_MS, () => this.#turnOver(count - 1));
  }

  /** Aims a pin at a collection that may drop a file, and an `add` at a transaction that may delete it. */
  #race({ browser }: Tab, sortKey: string): void {
    const { world } = this;
    const file = sortKey.startsWith('r/') ? this.#files.get(sortKey.slice(2)) : undefined;
    const record = file && !this.#isOver ? recordIn(browser.store, file.id) : null;
    if (!file || !record || record.releasedAt === null || world.random.next() > 0.1) return;
    const near = world.browsers.filter(({ store }) => store === browser.store);
    this.#later(world.random.below(300), () => {
      world.count(record.droppedAt === null ? 'racingPins' : 'racingAdds');
      if (record.droppedAt === null) this.#act(tab => this.#pin(tab, file), near);
      else this.#act(tab => this.#add(tab, file).then(() => this.#pin(tab, file)), [browser]);
    });
  }

  #wipe(): void {
    const browser = this.world.random.pick(this.world.browsers);
    this.#disturb();
    for (const id of browser.volume.copies.keys()) this.#onLoss(browser, id, 'lastCopyDestroyed');
    this.world.wipe(browser);
    this.world.count('wipes');
  }

  #flipBit(): void {
    const { random, browsers } = this.world;
    const browser = random.pick(browsers);
    const ids = [...browser.volume.copies.keys()].filter(id => browser.volume.keeps(id));
    if (ids.length === 0) return;
    const id = random.pick(ids);
    this.#onLoss(browser, id, 'lastCopyDestroyed');
    browser.volume.setPiece(id, random.below(PIECE_COUNT), 'rotten');
    // A check of the hashes finds it at any time within two days, and healing takes a moment.
    this.#files.get(id)!.dueMs = this.world.clock.nowMs + 2 * DAY_MS;
    this.world.count('flippedBits');
  }

  /** The first browser offers less from its next visit on. */
  #shrink(): void {
    const browser = this.world.browsers[0]!;
    if (browser.tabs.length === 0) browser.space = this.world.random.pick([0, 10_000, 30_000]);
  }

  #split(): void {
    const { world } = this;
    const { random } = world;
    const kind = random.pick(['apart', 'apart', 'continuation', 'continuation', 'anew']);
    world.count(kind);
    this.#disturb();
    if (kind === 'anew') return this.#beginAnew();
    const former = this.#main;
    const other = world.newStore(kind === 'continuation' ? former : undefined);
    world.move(random.sample(world.browsers, 1 + random.below(3)), other);
    // An application has its own way to the ids, such as a link, and pins them on its side.
    for (let i = 0; i < 4; i++) this.#later(random.between(0, DAY_MS), () => this.#changePin());
    world.clock.after(random.between(0.01, 4) * DAY_MS, () => {
      const durationMs =
        random.next() < 0.3 ? random.between(0, 2 * DAY_MS) : random.between(100, 60_000);
      if (!this.#isOver) this.#disturb(durationMs + AUDIT_MS);
      this.#main = kind === 'apart' && random.next() < 0.5 ? other : former;
      world.merge(this.#main === other ? former : other, this.#main, durationMs);
      this.#later(durationMs + random.between(1, 8) * DAY_MS, () => this.#split());
    });
  }

  /** The ring's data is gone, with the inline files. The application restores its pins over the next days. */
  #beginAnew(): void {
    const { world } = this;
    const pinned = [...this.#files.values()].filter(({ id }) => hasPinIn(this.#main, id));
    world.stores.delete(this.#main);
    this.#main = world.newStore();
    world.move(world.browsers, this.#main);
    for (const file of pinned) {
      this.#later(world.random.between(0, 5 * DAY_MS), () =>
        this.#act(tab => this.#pin(tab, file)),
      );
    }
    this.#later(world.random.between(1, 8) * DAY_MS, () => this.#split());
  }
}
