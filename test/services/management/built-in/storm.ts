import { LOOPS } from '../../../../bench/management/policy.ts';
import {
  didSucceed,
  JOIN,
  ManagedTabs,
  type ManagedTab,
} from '../../../../bench/management/simulated/managed-tabs.ts';
import {
  Checkout,
  Payment,
  SHOP,
  SHOP_CLASSES,
  unlessJammed,
} from '../../../../bench/management/simulated/shop.ts';
import type { PolicyPatch } from '../../../../src/services/management/index.ts';
import { refTo } from '../../../../src/services/objects/index.ts';
import { FAULT_KINDS, type Random } from '../../../../src/simulation/index.ts';
import { degreeOf } from '../../../support/degree.ts';
import type { Placed } from '../../../support/placement.ts';
import { Storm, type StormReport } from '../../../support/storm.ts';

const KEY_COUNT = 32;
const STORM_MS = 8_000;
/** The application works on after the last fault, so that the loops act under load. */
const WORK_MS = 20_000;
const ACT_MS = 250;
/** The loops get five minutes after the last fault, and must not act in the following minute. */
const SETTLE_MS = 300_000;
const REST_MS = 60_000;
/** A short run ends this long after the last fault. It costs a third, and does not show that the loops come to rest. */
const SHORT_MS = 25_000;
const STALE_MS_MAX = 5_000;

/** Low thresholds make the loops act in a small ring and a short storm. */
const POLICY: PolicyPatch = {
  ...Object.fromEntries(LOOPS.map(name => [name, {}])),
  repair: { checkMs: 5_000, auditMs: 30_000 },
  protection: { messagesPerSecond: 10 },
  balance: { bytesMin: 1_000 },
  rejuvenation: { ageMsMin: 5_000 },
};

/**
 * All loops run while all faults of the simulator hit a shop. A part jams, a tab floods, and a new version is released.
 * The counts include the actions of each loop. `log` gets a line for each decision.
 */
export async function runStorm(
  seed: number,
  {
    isShort = false,
    log,
    placement = 'auto',
  }: Placed & { isShort?: boolean; log?: (line: string) => void } = {},
): Promise<StormReport> {
  const join = { ...JOIN, placement, timeoutMs: 300_000 };
  const storm = new Storm(seed, {
    degree: degreeOf(seed),
    slotCount: 16,
    hasOneNetwork: true,
    join,
  });
  const world = new ManagedTabs(storm.sim, POLICY);
  const shop = new ShopWork(storm, world);
  storm.watchRing();
  await storm.phase(async () => {
    await shop.prepare();
    const calmMs = storm.sim.nowMs + STORM_MS;
    await shop.work();
    const endMs = calmMs + (isShort ? SHORT_MS : SETTLE_MS + REST_MS);
    await storm.sim.sleep(Math.max(0, endMs - storm.sim.nowMs));
    shop.checkDecisions(calmMs + SETTLE_MS);
    await shop.checkEnd();
  }, 3_600_000);
  for (const { simMs, loop, kind, tab, text } of world.decisions) {
    log?.(`${(simMs / 1_000).toFixed(1)} s ${loop} ${kind} ${tab ?? ''}: ${text}`);
  }
  const actions = Object.fromEntries(LOOPS.map(name => [name, world.actions(name).length]));
  return storm.result({ ...shop.counts, ...actions });
}

class ShopWork {
  readonly counts = { writes: 0, orders: 0, cachedReads: 0 };
  readonly #storm: Storm;
  readonly #world: ManagedTabs;
  readonly #random: Random;
  /** For each key, its confirmed writes. A write never lowers a value. */
  readonly #confirmed = new Map<string, { value: number; atMs: number }[]>();
  #orderTries = 0;
  #flooder: string | null = null;
  #version = '1';

  constructor(storm: Storm, world: ManagedTabs) {
    this.#storm = storm;
    this.#world = world;
    this.#random = storm.sim.random.fork();
  }

  async prepare(): Promise<void> {
    const { sim } = this.#storm;
    await this.#storm.addTabs({ count: 5, gapMs: 500 }, (ring, tab) => {
      const restart = (): void => sim.after(0, () => (sim.close(tab), sim.restart(tab)));
      const space = { classes: SHOP_CLASSES, offer: { zone: 'office' } };
      this.#world.add(ring, { space, manage: { version: this.#version, restart } });
    });
    await sim.sleep(5_000);
    const { ring, manager } = this.#world.tabs[0]!;
    await Promise.all(
      Array.from({ length: KEY_COUNT }, (_, i) => ring.put(`ballast ${i}`, 'x'.repeat(500))),
    );
    await manager.deploy(SHOP);
  }

  async work(): Promise<void> {
    const storm = this.#storm;
    const { sim } = storm;
    storm.startFaults(STORM_MS, FAULT_KINDS);
    sim.after(STORM_MS, () => storm.mend());
    sim.after(this.#random.between(0, STORM_MS), () => (this.#version = '2'));
    const flooder = this.#random.pick(this.#world.tabs);
    this.#flooder = flooder.ring.id;
    const call = ({ ring }: ManagedTab, work: Promise<unknown>) =>
      storm.track(ring, didSucceed(work));
    const jamAtMs = ACT_MS * this.#random.below(STORM_MS / ACT_MS);
    await storm.repeat({ forMs: WORK_MS, everyMs: ACT_MS }, atMs => {
      const active = this.#world.tabs.filter(({ ring }) => !sim.isPaused(sim.tabOf(ring)));
      for (const tab of this.#random.sample(active, 1)) {
        call(tab, atMs === jamAtMs ? this.#jam(tab) : this.#act(tab));
      }
      for (const tab of active.slice(0, 1)) call(tab, this.#readCached(tab));
      const floodCount = active.includes(flooder) && atMs < STORM_MS ? 8 : 0;
      for (let i = 0; i < floodCount; i++) {
        call(flooder, flooder.ring.broadcast(i, { timeoutMs: 1_000 }));
      }
    });
    await storm.untilCallsEnd();
  }

  #jam({ space }: ManagedTab): Promise<void> {
    return space.get(Payment, 'shop/payment/0').jam();
  }

  async #act({ ring, space }: ManagedTab): Promise<void> {
    if (this.#random.next() < 0.3) {
      this.#orderTries += 1;
      if (
        await unlessJammed(space.get(Checkout, `shop/checkout/${this.#random.below(2)}`).order(1))
      ) {
        this.counts.orders += 1;
      }
      return;
    }
    const key = `key ${this.#random.below(8)}`;
    const value = await ring.transaction(async tx => {
      const next = ((await tx.get<number>(key)) ?? 0) + 1;
      tx.put(key, next);
      return next;
    });
    const writes = this.#confirmed.get(key) ?? [];
    if (writes.some(write => write.value === value)) {
      this.#storm.report(`two writes made ${key} ${value}`);
    }
    this.#confirmed.set(key, [...writes, { value, atMs: this.#world.sim.nowMs }]);
    this.counts.writes += 1;
  }

  #confirmedBy(key: string, atMs: number): number {
    return Math.max(
      0,
      ...(this.#confirmed.get(key) ?? [])
        .filter(write => write.atMs <= atMs)
        .map(({ value }) => value),
    );
  }

  async #readCached({ manager }: ManagedTab): Promise<void> {
    // The bound holds on the tab's own clock, which a fault may slow down by a fifth.
    const least = this.#confirmedBy('key 0', this.#world.sim.nowMs - STALE_MS_MAX / 0.8);
    const value = (await manager.cache.get<number>('key 0', { staleMsMax: STALE_MS_MAX })) ?? 0;
    if (value < least) {
      this.#storm.report(`the cache returned ${value} long after ${least} was written`);
    }
    this.counts.cachedReads += 1;
  }

  checkDecisions(settledMs: number): void {
    for (const { loop, kind, text, simMs } of this.#world.decisions) {
      if (simMs >= settledMs && kind !== 'advice') {
        this.#storm.report(`${loop} acted ${Math.round(simMs - settledMs)} ms too late: ${text}`);
      }
      const named = text.includes('cut it off') ? text.split(' ')[0] : this.#flooder;
      const hasCutOthers = /cut off \d+ more/.test(text);
      if (loop === 'protection' && (named !== this.#flooder || hasCutOthers)) {
        this.#storm.report(`an honest peer was cut off: ${text}`);
      }
    }
  }

  /** A new guest does the checks, because rejuvenation may restart any other tab. */
  async checkEnd(): Promise<void> {
    const { manager, space } = await this.#world.open({
      join: { role: 'guest', timeoutMs: 300_000 },
      space: { classes: SHOP_CLASSES, host: false },
    });
    await this.#checkData(this.#world.tabs.at(-1)!);
    const shop = await manager.deploy(SHOP);
    await this.#world.until(async () => (await shop.faults()).length === 0, SETTLE_MS);
    (await shop.faults()).forEach(this.#storm.report);

    // The jam may have outlasted the work, and refused every order. The repaired shop must take one.
    this.#orderTries += 1;
    await space.get(Checkout, 'shop/checkout/0').order(1);
    this.counts.orders += 1;
    await this.#checkData(this.#world.tabs.at(-1)!);
  }

  async #checkData({ ring, space }: ManagedTab): Promise<void> {
    for (const key of this.#confirmed.keys()) {
      const value = (await ring.get<number>(key)) ?? 0;
      if (value < this.#confirmedBy(key, Infinity)) {
        this.#storm.report(`${key} has lost a write`);
      }
    }
    const checkouts = await Promise.all(
      [0, 1].map(i => space.inspect(refTo(Checkout, `shop/checkout/${i}`))),
    );
    const payments = await Promise.all((await space.list(Payment)).map(ref => space.inspect(ref)));
    const orders = checkouts.reduce((sum, { state }) => sum + state.orders, 0);
    const cents = payments.reduce((sum, { state }) => sum + state.cents, 0);
    if (orders !== cents || orders < this.counts.orders || orders > this.#orderTries) {
      this.#storm.report(
        `${orders} orders and ${cents} payments for ${this.counts.orders} confirmed orders`,
      );
    }
  }
}
