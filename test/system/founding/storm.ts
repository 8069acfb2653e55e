import type { Tabring } from '../../../src/index.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { Random } from '../../../src/simulation/world/random.ts';
import type { ListOp, ListTransaction } from '../../simulation/checkers/list-history.ts';
import { checkSerializability } from '../../simulation/checkers/serializability.ts';
import type { StormReport } from '../../support/storm.ts';

const JOIN = { network: 'box-office', onObstacle: () => {} } as const;
const KEYS = ['seat 7', 'seat 8'];
const DEVICE_COUNT = 4;
const VISIT_COUNT = 4;

/** A browser. Its name changes when its site's data is cleared. */
type Device = {
  browser: string;
  /** Its last tab; null if the next visit opens a new one. */
  tab: ReturnType<Simulation['tabOf']> | null;
  /** Whether it has confirmed a write since it last lost its storage. */
  hasWritten: boolean;
  readonly random: Random;
};

/**
 * Devices with default options come, go, crash, stand still and lose their storage, while the signaling server restarts. Most
 * of the time few are online, and the first visits only read, so that several lineages begin.
 *
 * The history must be strictly serializable, no merge may list a conflict, and only one lineage may confirm writes. Every
 * second seed loses no storage, and all its devices must be able to write in the end.
 */
export function runStorm(seed: number): Promise<StormReport> {
  return new FoundingStorm(seed).run();
}

class FoundingStorm {
  readonly #sim: Simulation;
  readonly #random: Random;
  readonly #mayLoseStorage: boolean;
  readonly #devices: Device[];
  readonly #history: ListTransaction[] = [];
  readonly #writtenLineages = new Set<string>();
  readonly #lineages = new Set<string>();
  readonly #violations: string[] = [];
  readonly #counts = { visits: 0, waits: 0, writes: 0, reads: 0, losses: 0, restarts: 0 };
  /** Nobody writes before this time. */
  readonly #firstWriteMs: number;
  #nextElement = 1;
  #isCalm = false;

  constructor(seed: number) {
    this.#sim = new Simulation({ seed, slotCount: 2, epochMs: 1.8e12, hasCodec: false });
    this.#random = new Random(seed ^ 0x0f_0a_2d);
    this.#mayLoseStorage = seed % 2 === 0;
    this.#firstWriteMs = this.#random.pick([0, 20_000, 60_000, 120_000]);
    this.#devices = Array.from({ length: DEVICE_COUNT }, (_, at) => ({
      browser: `device ${at}`,
      tab: null,
      hasWritten: false,
      random: this.#random.fork(),
    }));
  }

  async run(): Promise<StormReport> {
    const story = async (): Promise<void> => {
      const restarts = this.#restartServer();
      await Promise.all(this.#devices.map(device => this.#live(device)));

      this.#isCalm = true;
      await restarts;
      await this.#reunite();
    };
    await this.#sim.drive(story, { withinMs: 3_600_000 });

    const { violations } = checkSerializability(this.#history);
    this.#violations.push(...violations.map(({ text }) => text));
    if (this.#writtenLineages.size > 1) {
      this.#violations.push(`writes were confirmed in ${[...this.#writtenLineages].join(' and ')}`);
    }

    const counts = { ...this.#counts, lineages: this.#lineages.size };
    return { violations: this.#violations, counts, traceHash: this.#sim.traceHash };
  }

  async #restartServer(): Promise<void> {
    const sim = this.#sim;
    for (;;) {
      await sim.sleep(this.#random.between(5_000, 60_000));
      if (this.#isCalm) return;

      sim.stopSignaling();
      await sim.sleep(this.#random.pick([100, 3_000, 15_000]));
      sim.startSignaling();
      this.#counts.restarts += 1;
    }
  }

  async #live(device: Device): Promise<void> {
    for (let visit = 0; visit < VISIT_COUNT; visit++) {
      await this.#sim.sleep(
        device.random.pick([0, 1_000, 15_000, 40_000]) + device.random.exponential(15_000),
      );
      await this.#visit(device);
      if (this.#mayLoseStorage && device.random.next() < 0.2) this.#loseStorage(device);
    }
  }

  async #visit(device: Device): Promise<void> {
    const sim = this.#sim;
    const { random } = device;
    const { joined, tab } = this.#open(device);

    const working = async (): Promise<void> => {
      const ring = await joined;
      if (!ring) return;

      for (let count = 0; count < 20 && sim.isOpen(ring); count++) {
        const mayWrite = sim.nowMs >= this.#firstWriteMs && random.next() < 0.5;
        await this.#transact(device, ring, mayWrite);
        await sim.sleep(random.exponential(1_500));
      }
    };
    working().catch((error: unknown) =>
      this.#violations.push(`a visit has failed: ${String(error)}`),
    );

    // A founder may stand still beyond its lease, also before it has a place.
    await sim.sleep(random.pick([400, 2_000, 8_000]) * random.between(0.5, 1.5));
    await this.#standStill(tab(), random);
    await sim.sleep(random.exponential(6_000));

    device.tab = tab();
    if (random.next() < 0.3) sim.crash(device.tab);
    else sim.close(device.tab);
  }

  /** `joined` is undefined if the page has not got in. `tab` is the page's own, which changes with its store. */
  #open(device: Device) {
    const sim = this.#sim;
    const { browser } = device;
    const known = device.random.next() < 0.7 ? device.tab : null;
    const onObstacle = (): void => void (this.#counts.waits += 1);

    this.#counts.visits += 1;
    const joining = sim.join({ ...JOIN, onObstacle }, known ? { tab: known } : { browser });
    const joined = joining.catch((error: { code?: string }) => {
      if (!['signaling-unreachable', 'unreachable', 'timeout'].includes(error.code ?? '')) {
        throw error;
      }
      return undefined;
    });
    const page = sim.openPages.at(-1)!;
    return { joined, tab: () => page.host };
  }

  async #standStill(tab: ReturnType<Simulation['tabOf']>, random: Random): Promise<void> {
    const sim = this.#sim;
    const forMs = random.between(6_000, 30_000);
    const how = random.pick(['not', 'not', 'pause', 'lock']);
    if (how === 'not') return;

    if (how === 'pause') sim.pause(tab, forMs);
    else sim.lock(tab, { hasEvent: false });
    await sim.sleep(forMs);
    if (how === 'lock') sim.unlock(tab);
  }

  /** Clears the site's data. Or it evicts only the stores, unless the network would then rightly begin anew. */
  #loseStorage(device: Device): void {
    const sim = this.#sim;
    const hasHeir = this.#devices.some(other => other !== device && other.hasWritten);
    const tabs = [...sim.hosts.values()].filter(
      ({ profile }) => profile.browser === device.browser,
    );

    for (const tab of tabs) tab.store.wipe();
    for (const tab of tabs) sim.abandon(tab);
    if (!hasHeir || device.random.next() < 0.5) device.browser += ', cleared';

    device.tab = null;
    device.hasWritten = false;
    this.#counts.losses += 1;
  }

  /** Reads one list, and perhaps appends to it. Returns whether it has committed. */
  async #transact(device: Device, ring: Tabring, isWrite: boolean): Promise<boolean> {
    const sim = this.#sim;
    const key = device.random.pick(KEYS);
    const element = this.#nextElement++;
    const begun = { id: `T${element}`, process: device.browser, invokedMs: sim.nowMs };
    const appends: ListOp[] = isWrite ? [{ type: 'append', key, element }] : [];
    const at =
      this.#history.push({ ...begun, returnedMs: null, outcome: 'unknown', ops: appends }) - 1;

    const committing = ring.transaction(async tx => {
      const list = (await tx.get<number[]>(key)) ?? [];
      if (isWrite) tx.put(key, [...list, element]);
      return list;
    });
    const list = await sim.whileOpen(ring, committing).catch(() => undefined); // Its outcome stays unknown.
    if (!list) return false;

    const ops: ListOp[] = [{ type: 'read', key, list }, ...appends];
    this.#history[at] = { ...begun, returnedMs: sim.nowMs, outcome: 'committed', ops };
    this.#counts[isWrite ? 'writes' : 'reads'] += 1;
    this.#lineages.add(ring.lineage.id);
    if (isWrite) this.#writtenLineages.add(ring.lineage.id);
    device.hasWritten ||= isWrite;
    return true;
  }

  readonly #unlessLost = (error: unknown): void => {
    if (this.#counts.losses === 0) this.#violations.push(`all are back, but ${String(error)}`);
  };

  /** All devices return and stay. */
  async #reunite(): Promise<void> {
    const sim = this.#sim;
    const rings = new Map<Device, Tabring>();
    for (const device of this.#devices) {
      void this.#open(device).joined.then(ring => ring && rings.set(device, ring));
    }
    await sim.sleep(45_000);

    for (const device of this.#devices) {
      const ring = rings.get(device);
      const hasWritten = ring !== undefined && (await this.#transact(device, ring, true));

      // Lost storage may have taken the majority along.
      if (!hasWritten && this.#counts.losses === 0) {
        this.#violations.push(`all are back, and ${device.browser} cannot write`);
      }

      const conflicts = (await ring?.conflicts().catch(this.#unlessLost)) ?? [];
      if (conflicts.length > 0) {
        this.#violations.push(`a merge has listed ${conflicts.length} conflicts`);
      }
    }
  }
}
