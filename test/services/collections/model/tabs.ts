import type { Tabring } from '../../../../src/index.ts';
import type { Client } from '../../../../src/services/access/client/index.ts';
import { serve, type Gateway } from '../../../../src/services/access/gateway/index.ts';
import { outbox, type Outbox } from '../../../../src/services/collections/index.ts';
import { Simulation } from '../../../../src/simulation/index.ts';
import { simulatedDevice, type SimulatedDevice } from '../../../../src/testing/simulation/index.ts';
import { degreeOf } from '../../../support/degree.ts';
import type { Levels } from './model-access.ts';
import { Page, type Store } from './page.ts';
import { QUOTA_BYTES, ROOMS } from './program.ts';
import type { Level, Mode, Name, Program, Release } from './program.ts';

/** A gateway also reports the errors with which the rows refuse an action. */
const ACTION_CODES = new Set<unknown>([
  'duplicate',
  'invalid-argument',
  'invalid-row',
  'not-found',
  'overlap',
  'referenced',
  'index-building',
  'no-index',
]);

const JOIN = { network: 'model', secret: 'a made-up secret for a simulation' };

/** Whatever must happen at last has this much virtual time. */
const PATIENCE_MS = 60_000;

/** The library has done something that the model does not permit. Shrinking keeps the `kind`. */
export class Difference extends Error {
  readonly kind: string;

  constructor(kind: string, details = '') {
    super(details ? `${kind}: ${details}` : kind);
    this.kind = kind;
  }
}

export class Tab {
  readonly mode: Mode;
  readonly device: SimulatedDevice | null;
  page!: Page;
  isCut = false;
  /** As the gateway has them, also if the tab has not heard of it. */
  levels: Levels = null;

  constructor(mode: Mode, sim: Simulation) {
    this.mode = mode;
    this.device = mode.endsWith('client') ? simulatedDevice(sim) : null;
  }

  get isOffline(): boolean {
    return this.mode.startsWith('offline');
  }

  get ring(): Tabring {
    return this.page.store as Tabring;
  }

  get outbox(): Outbox {
    return outbox(this.page.store);
  }
}

export interface Loading {
  readonly crashes?: boolean;
  /** The new page opens only this collection. */
  readonly only?: Name;
}

/** The simulated browsers of a program, and what can happen to them. */
export class Tabs {
  readonly sim: Simulation;
  readonly all: readonly Tab[];
  /** The always-on peer. It has a majority by itself, and is the gateway. */
  readonly host: Tab;
  /** What the pages have reported to `onError`. */
  readonly errors: unknown[] = [];
  /** What a call has shown that no step waits for. */
  readonly differences: Difference[] = [];
  /** See `PageOptions`. */
  readonly aliases = new Map<string, unknown>();
  /** The ids that runs of actions have got, by their tokens. */
  readonly #ids = new Map<string, string>();
  readonly #program: Program;
  #gateway: Gateway | null = null;
  #address = '';

  constructor(program: Program) {
    const { seed, modes, hasReplicas } = program;
    this.#program = program;
    this.sim = new Simulation({
      seed,
      slotCount: 1,
      degree: hasReplicas ? degreeOf(seed) : 1,
      hasCodec: false,
      hasManyFounders: true,
    });
    this.all = (['peer', ...modes] as const).map(mode => new Tab(mode, this.sim));
    this.host = this.all[0]!;
  }

  async open(): Promise<void> {
    await this.#load(this.host, await this.sim.join({ ...JOIN, role: 'always-on' }), 0);
    const groups = this.#program.schema.hasGroups ? this.#gateway?.groups : undefined;
    for (const label of groups ? ROOMS : []) {
      this.aliases.set(label, (await groups!.create({ label })).id);
    }
    for (const tab of this.all.slice(1)) {
      const client = await tab.device?.connect({ ...JOIN, address: this.#address });
      await client?.accept(await this.#gateway!.invite({ level: 'writer' }));
      await this.#load(tab, client ?? (await this.sim.join({ ...JOIN, role: 'member' })), 0);
      if (client && groups) await this.setLevel(tab, 'hall', 'writer');
    }
  }

  /** Without a level, the client is removed from the room's group. */
  async setLevel(tab: Tab, room: string, level: Level | undefined): Promise<void> {
    const [{ groups }, group] = [this.#gateway!, this.aliases.get(room) as string];
    const person = (tab.page.store as Client).user.id!;
    await (level ? groups.setLevel(group, person, level) : groups.remove(group, person));
    tab.levels = { ...tab.levels, [room]: level };
  }

  /** Polls less and less often. Returns false if the time is up. */
  async eventually(isDone: () => boolean | Promise<boolean>): Promise<boolean> {
    for (const startMs = this.sim.nowMs; !(await isDone());) {
      if (this.sim.nowMs - startMs > PATIENCE_MS) return false;
      await this.sim.sleep(20 + (this.sim.nowMs - startMs) / 4);
    }
    return true;
  }

  async until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    if (!(await this.eventually(isDone))) throw new Difference(`waited in vain until ${what}`);
  }

  /** Settles like the call. `describe` says what it is stuck on if it does not. */
  inTime<T>(call: Promise<T>, describe: () => string): Promise<T> {
    return new Promise((resolve, reject) => {
      let isSettled = false;
      call
        .then(resolve, reject)
        .finally(() => (isSettled = true))
        .catch(reject);
      this.sim
        .sleep(PATIENCE_MS)
        .then(() => isSettled || reject(new Difference('a call does not end', describe())), reject);
    });
  }

  cut(tab: Tab): void {
    tab.isCut = true;
    if (tab.device) tab.device.offline();
    else this.#partition();
  }

  async mend(tab: Tab): Promise<void> {
    tab.isCut = false;
    if (tab.device) tab.device.online();
    else this.#partition();
    await this.#untilConnected(tab);
    // A page that was loaded meanwhile answers from its copy until it has reached the ring.
    const isOnline = (): boolean => outbox(tab.page.store).state.status === 'online';
    if (tab.isOffline) await this.until('the outbox is online', isOnline);
  }

  async reload(tab: Tab, release: Release, { crashes, only }: Loading): Promise<void> {
    if (crashes && !tab.device) this.sim.crash(tab.ring);
    await this.#load(tab, await (tab.device?.reload() ?? this.sim.reload(tab.ring)), release, only);
    for (const one of tab === this.host ? this.all : [tab]) {
      if (one !== tab && !one.isCut) {
        // The simulated link to the former gateway would stay silent for 10 s, where a socket closes at once.
        one.device?.offline();
        one.device?.online();
      }
      if (!one.isCut) await this.#untilConnected(one);
    }
  }

  /** Founds a second network, lets `work` fill it, and merges it. Returns whether the first network has stayed. */
  async merge(work: (page: Page) => Promise<void>): Promise<boolean> {
    const { sim, host } = this;
    const stranger = new Tab('peer', sim);
    const joining = sim.join({ ...JOIN, role: 'member', mayFound: 'always' });
    this.#partition({ isClosed: true });
    await this.#load(stranger, await joining, host.page.release);
    await work(stranger.page);
    const [first, second] = [host.ring.lineage.id, stranger.ring.lineage.id];
    this.#partition();
    await this.until('the networks have merged', async () => {
      const { id } = host.ring.lineage;
      const isOne = id === stranger.ring.lineage.id;
      return isOne && host.ring.lineage.hasMerged(id === first ? second : first);
    });
    await stranger.ring.leave();
    for (const tab of this.all) if (!tab.isCut) await this.#untilConnected(tab);
    return host.ring.lineage.id === first;
  }

  async #untilConnected({ device, page, ring }: Tab): Promise<void> {
    const canRead = () =>
      ring.get('any').then(
        () => ring.lineage.id === this.host.ring.lineage.id,
        () => false,
      );
    await this.until('the tab is connected', async () => {
      const isOnline = device ? (page.store as Client).status === 'online' : await canRead();
      return isOnline && outbox(page.store).state.status !== 'offline';
    });
  }

  /** With `isClosed`, a tab that is not the program's reaches none of them. */
  #partition({ isClosed = false } = {}): void {
    const peers = this.all.filter(({ device }) => !device);
    const groups = peers.filter(({ isCut }) => isCut).map(({ ring }) => [ring.id]);
    if (isClosed) groups.push(peers.filter(({ isCut }) => !isCut).map(({ ring }) => ring.id));
    if (groups.length > 0) this.sim.partition(groups);
    else this.sim.heal();
  }

  async #load(tab: Tab, store: Store, release: Release, only?: Name): Promise<void> {
    const onError = (error: unknown): void => void this.errors.push(error);
    const onId = (token: string, id: string): void => {
      const isRight = this.#ids.has(token)
        ? this.#ids.get(token) === id
        : ![...this.#ids.values()].includes(id);
      if (!isRight) this.differences.push(new Difference('tx.id has given a wrong id', token));
      this.#ids.set(token, id);
      if (token.startsWith('#')) this.aliases.set(token, `${token} ${id}`);
    };
    tab.page = new Page(store, {
      schema: this.#program.schema,
      mode: tab.mode,
      release,
      aliases: this.aliases,
      only,
      onError,
      onId,
    });
    if (tab !== this.host || !this.all.some(({ device }) => device)) return;
    this.#gateway = await serve(tab.ring, {
      rules: tab.page.permissions,
      fileBytes: QUOTA_BYTES,
      onError: error => {
        if (!ACTION_CODES.has((error as { code?: unknown }).code)) onError(error);
      },
    });
    this.#address ||= (await this.#gateway.create()).address;
  }
}
