import { inspect } from 'node:util';
import type { PolicyPatch } from '../../../src/services/management/index.ts';
import { refTo } from '../../../src/services/objects/index.ts';
import {
  FAULT_KINDS,
  FaultPlayer,
  LossGuard,
  planFaults,
  ReplicaWatch,
  RingWatch,
  type Random,
  type SimulatedPeer,
} from '../../../src/simulation/index.ts';
import { LOOPS } from '../policy.ts';
import { Checkout, Payment, SHOP, SHOP_CLASSES, unlessJammed } from './shop.ts';
import { didSucceed, World, type ManagedTab } from './world.ts';

const TAB_COUNT = 5;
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

export type StormReport = {
  readonly violations: readonly string[];
  /** Faults, calls, and the actions of each loop. */
  readonly counts: Readonly<Record<string, number>>;
  readonly decisions: World['decisions'];
};

/** All loops run while all faults of the simulator hit a shop. A part jams, a tab floods, and a new version is released. */
export function runStorm(seed: number, { isShort = false } = {}): Promise<StormReport> {
  return new Storm(seed).run(isShort);
}

class Storm {
  readonly #seed: number;
  readonly #world: World;
  readonly #random: Random;
  readonly #watch: RingWatch;
  readonly #guard: LossGuard;
  readonly #violations: string[] = [];
  readonly #counts = { faults: 0, writes: 0, orders: 0, cachedReads: 0 };
  /** For each key, its confirmed writes. A write never lowers a value. */
  readonly #confirmed = new Map<string, { value: number; atMs: number }[]>();
  #orderTries = 0;
  #flooder: string | null = null;
  #version = '1';

  constructor(seed: number) {
    this.#seed = seed;
    this.#world = new World({ seed, hasOneNetwork: true }, POLICY);
    const { sim } = this.#world;
    this.#random = sim.random.fork();
    this.#watch = new RingWatch(sim);
    this.#guard = new LossGuard(sim, new ReplicaWatch(sim, found => this.#watch.report(found)));
    sim.application = tab => this.#open(tab);
  }

  async run(isShort: boolean): Promise<StormReport> {
    const world = this.#world;
    try {
      await world.run(async () => {
        await this.#prepare();
        const calmMs = await this.#storm();
        const endMs = calmMs + (isShort ? SHORT_MS : SETTLE_MS + REST_MS);
        await world.sim.sleep(Math.max(0, endMs - world.sim.nowMs));
        this.#checkDecisions(calmMs + SETTLE_MS);
        await this.#checkEnd();
      });
    } catch (error) {
      this.#violations.push(inspect(error));
    }
    const actions = Object.fromEntries(LOOPS.map(name => [name, world.actions(name).length]));
    const violations = [...this.#watch.violations.map(({ text }) => text), ...this.#violations];
    return { violations, counts: { ...this.#counts, ...actions }, decisions: world.decisions };
  }

  async #open(tab: SimulatedPeer): Promise<void> {
    const { sim } = this.#world;
    const restart = (): void => sim.after(0, () => (sim.close(tab), sim.restart(tab)));
    await this.#world.open({
      join: { timeoutMs: 300_000 },
      peer: { tab },
      space: { classes: SHOP_CLASSES, offer: { zone: 'office' } },
      manage: { version: this.#version, restart },
    });
  }

  async #prepare(): Promise<void> {
    const { sim } = this.#world;
    for (let i = 0; i < TAB_COUNT; i++) {
      sim.addPeer();
      await sim.sleep(500);
    }
    await sim.sleep(5_000);
    const { ring, manager } = this.#world.tabs[0]!;
    await Promise.all(
      Array.from({ length: KEY_COUNT }, (_, i) => ring.put(`ballast ${i}`, 'x'.repeat(500))),
    );
    await manager.deploy(SHOP);
  }

  /** Resolves to the time of the last fault. */
  async #storm(): Promise<number> {
    const { sim } = this.#world;
    const player = new FaultPlayer(sim, [...sim.hosts.values()], this.#guard);
    player.play(
      planFaults({ seed: this.#seed, nodes: TAB_COUNT, durationMs: STORM_MS, kinds: FAULT_KINDS }),
    );
    const calmMs = sim.nowMs + STORM_MS;
    sim.after(STORM_MS, () => player.mend());
    sim.after(this.#random.between(0, STORM_MS), () => (this.#version = '2'));
    const flooder = this.#random.pick(this.#world.tabs);
    this.#flooder = flooder.ring.id;
    const calls: Promise<unknown>[] = [];
    const call = ({ ring }: ManagedTab, work: Promise<unknown>) =>
      calls.push(sim.whileOpen(ring, didSucceed(work)));
    const jamAtMs = ACT_MS * this.#random.below(STORM_MS / ACT_MS);
    for (let atMs = 0; atMs < WORK_MS; atMs += ACT_MS) {
      const active = this.#world.tabs.filter(({ ring }) => !sim.isPaused(sim.tabOf(ring)));
      for (const tab of this.#random.sample(active, 1)) {
        call(tab, atMs === jamAtMs ? this.#jam(tab) : this.#act(tab));
      }
      for (const tab of active.slice(0, 1)) call(tab, this.#readCached(tab));
      const floodCount = active.includes(flooder) && atMs < STORM_MS ? 8 : 0;
      for (let i = 0; i < floodCount; i++) {
        call(flooder, flooder.ring.broadcast(i, { timeoutMs: 1_000 }));
      }
      await sim.sleep(ACT_MS);
    }
    await Promise.all(calls);
    this.#counts.faults = Object.values(player.counts).reduce((a, b) => a + b, 0);
    return calmMs;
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
        this.#counts.orders += 1;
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
      this.#violations.push(`two writes made ${key} ${value}`);
    }
    this.#confirmed.set(key, [...writes, { value, atMs: this.#world.sim.nowMs }]);
    this.#counts.writes += 1;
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
      this.#violations.push(`the cache returned ${value} long after ${least} was written`);
    }
    this.#counts.cachedReads += 1;
  }

  #checkDecisions(settledMs: number): void {
    for (const { loop, kind, text, simMs } of this.#world.decisions) {
      if (simMs >= settledMs && kind !== 'advice') {
        this.#violations.push(
          `${loop} acted ${Math.round(simMs - settledMs)} ms too late: ${text}`,
        );
      }
      const named = text.includes('cut it off') ? text.split(' ')[0] : this.#flooder;
      const hasCutOthers = /cut off \d+ more/.test(text);
      if (loop === 'protection' && (named !== this.#flooder || hasCutOthers)) {
        this.#violations.push(`an honest peer was cut off: ${text}`);
      }
    }
  }

  /** A new guest does the checks, because rejuvenation may restart any other tab. */
  async #checkEnd(): Promise<void> {
    const { manager } = await this.#world.open({
      join: { role: 'guest', timeoutMs: 300_000 },
      space: { classes: SHOP_CLASSES, host: false },
    });
    await this.#checkData(this.#world.tabs.at(-1)!);
    const shop = await manager.deploy(SHOP);
    await this.#world.until(async () => (await shop.faults()).length === 0, SETTLE_MS);
    this.#violations.push(...(await shop.faults()));
  }

  async #checkData({ ring, space }: ManagedTab): Promise<void> {
    for (const key of this.#confirmed.keys()) {
      const value = (await ring.get<number>(key)) ?? 0;
      if (value < this.#confirmedBy(key, Infinity)) {
        this.#violations.push(`${key} has lost a write`);
      }
    }
    const checkouts = await Promise.all(
      [0, 1].map(i => space.inspect(refTo(Checkout, `shop/checkout/${i}`))),
    );
    const payments = await Promise.all((await space.list(Payment)).map(ref => space.inspect(ref)));
    const orders = checkouts.reduce((sum, { state }) => sum + state.orders, 0);
    const cents = payments.reduce((sum, { state }) => sum + state.cents, 0);
    if (orders !== cents || orders < this.#counts.orders || orders > this.#orderTries) {
      this.#violations.push(
        `${orders} orders and ${cents} payments for ${this.#counts.orders} confirmed orders`,
      );
    }
  }
}
