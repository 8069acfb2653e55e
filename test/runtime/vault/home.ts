import type { JoinOptions, Tabring, TabringError } from '../../../src/index.ts';
import {
  Simulation,
  type SimulatedPeer,
  type SimulationOptions,
} from '../../../src/simulation/index.ts';
import type { SimulatedLog } from '../../../src/simulation/world/simulated-vault.ts';
import { restoredTab } from '../../snapshots/world.ts';
import { Stubs } from '../../support/stubs.ts';

export const WITHOUT_VAULT = { network: 'home', secret: 'the secret of this home' };
export const HOME = { ...WITHOUT_VAULT, vault: true };
export const DAY_MS = 86_400_000;

const EPOCH_MS = 1.8e12;

/** The one-way delay between tabs, and to the server. */
export const DELAY_MS = 30;

export type HomeOptions = Partial<SimulationOptions> & Pick<JoinOptions, 'mayContinue'>;

/** Simulated people who share a network with a vault. */
export class Home {
  readonly sim: Simulation;
  readonly problems: TabringError[] = [];
  /** The secret with which pages open. */
  secret = HOME.secret;
  readonly #join: JoinOptions;

  constructor({ mayContinue, ...options }: HomeOptions = {}) {
    this.#join = { ...HOME, mayContinue };
    const network = { latency: { type: 'uniform', minMs: DELAY_MS, maxMs: DELAY_MS } } as const;
    this.sim = new Simulation({
      seed: 1,
      slotCount: 4,
      hasCodec: false,
      epochMs: EPOCH_MS,
      network,
      ...options,
    });
  }

  get wallMs(): number {
    return EPOCH_MS + Math.floor(this.sim.nowMs);
  }

  /** Opens the page on a new device, or again in the tab of `ring`. */
  async open(options: Partial<JoinOptions> = {}, tab?: Tabring | SimulatedPeer): Promise<Tabring> {
    const ring = await this.sim.join(
      { ...this.#join, secret: this.secret, ...options },
      tab && { tab },
    );
    ring.on('problem', ({ error }) => this.problems.push(error));
    return ring;
  }

  /** Closes these tabs, and lets a night pass. */
  async night(...rings: Tabring[]): Promise<void> {
    for (const ring of rings) this.sim.close(ring);
    await this.sim.sleep(DAY_MS / 2);
  }

  /** Restarts the server with this folder, or with an empty one. */
  putBack(folder?: SimulatedLog): void {
    this.sim.stopSignaling();
    this.sim.vault.log.putBack(folder);
    this.sim.startSignaling();
  }

  /** Restores the snapshot into a new browser, which has not joined yet. */
  async restore(snapshot: Uint8Array): Promise<SimulatedPeer> {
    const { sim } = this;
    const stubs = new Stubs();
    stubs.replace(Date, 'now', () => this.wallMs);
    const options = { network: HOME.network, replace: true };
    const restoring = sim.external(restoredTab(sim, snapshot, options));
    return (await restoring.finally(() => stubs.restore())).tab;
  }

  /** What a new device reads while it is alone. */
  async readAlone(...keys: string[]): Promise<unknown[]> {
    const ring = await this.open();
    const values = await Promise.all(keys.map(key => ring.get(key)));
    await this.night(ring);
    return values;
  }
}

export function inHome(work: (home: Home) => Promise<void>, options?: HomeOptions) {
  return async (): Promise<void> => {
    const home = new Home(options);
    await home.sim.drive(() => work(home), { withinMs: 1_000 * DAY_MS });
  };
}

/** A home whose pages may continue. Mending an unusable vault does not need that. */
export function inContinuingHome(work: (home: Home) => Promise<void>, options?: HomeOptions) {
  return inHome(work, { ...options, mayContinue: true });
}

export function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    value => `resolved to ${JSON.stringify(value)}`,
    (error: TabringError) => error.code,
  );
}

export function isRunner(ring: Tabring): boolean {
  return ring.snapshot().vault?.runner === ring.id;
}

export function isResting(sim: Simulation, ring: Tabring): boolean {
  return sim.tabOf(ring).peer?.isResting ?? false;
}
