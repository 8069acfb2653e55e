// Devices, groups and personal vaults in virtual time. The simulator has only one network, and a list needs many, so the
// rings here are models. `test/system/tabs/services/my-groups.test.ts` runs the list on real ones.
import { TabringError, type JoinOptions, type Tabring } from '../../../src/index.ts';
import { toHex } from '../../../src/kit/bytes.ts';
import { bitsOfCode } from '../../../src/services/links/codes.ts';
import type { Device as Stored } from '../../../src/services/links/device-store.ts';
import { Links } from '../../../src/services/links/links.ts';
import type { Counts, Place, Rings, Site } from '../../../src/services/links/site.ts';
import { Simulation } from '../../../src/simulation/index.ts';

export const NETWORK = 'trips';
export const AGREE = { confirm: () => true };
/** Long enough for an exchange, and for what follows from it. */
export const SETTLE_MS = 5_000;

type Code = ConstructorParameters<typeof TabringError>[0];

export function failure(code: Code): TabringError {
  return new TabringError(code, code);
}

/** A group's secret is its id, a dot, and its own part. So any secret states its group, as a changed one does. */
export function groupOf(secret: string): string {
  return secret.split('.')[0]!;
}

export class World {
  readonly sim: Simulation;
  /** The secrets of each group. The last one works. */
  readonly groups = new Map<string, string[]>();
  readonly vaults = new Map<string, { value?: unknown; isDeleted?: true }>();
  /** The vaults that have ever been deleted, also if a backup has brought them back. */
  readonly deletedVaults = new Set<string>();
  refusesVaults = false;

  constructor(seed: number) {
    this.sim = new Simulation({ seed });
  }

  secretOf(id: string): string {
    return this.groups.get(id)!.at(-1)!;
  }

  newSecretOf(id: string): string {
    return `${id}.${this.sim.random.below(2 ** 30)}`;
  }

  /** Another member changes the group's link. */
  changeSecret(id: string): string {
    this.groups.get(id)!.push(this.newSecretOf(id));
    return this.secretOf(id);
  }

  /** Copies the personal vaults. Returns a function that restores the copy. */
  backUp(): () => void {
    const copy = structuredClone(this.vaults);
    return () => {
      this.vaults.clear();
      for (const [key, vault] of structuredClone(copy)) this.vaults.set(key, vault);
    };
  }

  settle(): Promise<void> {
    return this.sim.sleep(SETTLE_MS);
  }
}

export function inWorld(story: (world: World) => Promise<void>, seed = 1): Promise<void> {
  const world = new World(seed);
  return world.sim.drive(() => story(world), { withinMs: 86_400_000 });
}

/** A browser. Its `page` is the tab that was loaded last. */
export class Device {
  readonly world: World;
  readonly stored = new Map<string, string>();
  /** By group: the secret that opens its data, and its edits. */
  readonly data = new Map<string, { secret: string } & Counts>();
  readonly pages = new Set<Page>();
  page: Page;
  isOnline = true;
  isFull = false;
  clockOffsetMs: number;
  personalJoinCount = 0;
  /** One request fails, after this many further ones. */
  requestsLeft = Infinity;

  constructor(world: World, clockOffsetMs = 0) {
    this.world = world;
    this.clockOffsetMs = clockOffsetMs;
    this.page = new Page(this);
  }

  get links(): Links {
    return this.page.links;
  }

  get titles(): string[] {
    return this.links.state.groups.map(({ title }) => title);
  }

  get storedText(): string {
    return [...this.stored.values()].join();
  }

  /** The key in `world.vaults` of the code that is stored. */
  get vaultKey(): string | undefined {
    const code = (JSON.parse(this.storedText) as Stored).pairing?.code;
    return code && this.page.rings.secretOf(bitsOfCode(code));
  }

  reload(): void {
    this.page.crash();
    this.page = new Page(this);
  }

  /** Opens a link as an application does: it follows `fail`, and lists what has opened. */
  async open(link: string, title: string): Promise<Tabring> {
    const { page } = this;
    let secret = link;
    for (;;) {
      try {
        const ring = await page.rings.join(page.links.optionsOf(secret));
        page.links.add(ring, secret, title);
        return ring;
      } catch (error) {
        const next = page.links.fail(secret, error);
        if (next === null) throw error;
        secret = next;
      }
    }
  }

  async visit(link: string, title: string, work?: (ring: Tabring) => unknown): Promise<void> {
    const ring = await this.open(link, title);
    try {
      await work?.(ring);
    } finally {
      await ring.close();
    }
  }

  setEdits(id: string, counts: Partial<Counts>): void {
    Object.assign(this.data.get(id)!, counts);
    for (const page of this.pages) for (const ring of page.open) ring.onCounts();
  }

  async pairWith(other: Device): Promise<void> {
    await this.links.pair(await other.links.pairingCode(), AGREE);
  }
}

export class Page {
  readonly device: Device;
  readonly links: Links;
  readonly open = new Set<ModelRing>();
  readonly storeListeners = new Set<() => void>();
  /** Resolves when the page has crashed. Its calls then never settle. */
  readonly crashed: Promise<void>;
  /** The page crashes after this many further steps and writes. */
  stepsLeft = Infinity;
  readonly #ended = new AbortController();
  readonly #environment: Site['environment'];
  #onReturn = (): void => {};

  readonly rings: Rings = {
    join: options => this.#join(options),
    forget: async ({ secret, force }) => {
      const id = groupOf(secret as string);
      const data = await this.#dataOf({ network: NETWORK, secret: secret as string });
      if (data && data.unsent + data.rejected > 0 && !force) throw failure('busy');

      this.device.data.delete(id);
      const rings = [...this.device.pages].flatMap(page => [...page.open]);
      for (const ring of rings) if (ring.storagePrefix === id) ring.end();
    },
    pending: async place => (await this.#dataOf(place))?.unsent ?? 0,
    secretOf: bits => `${toHex(bits)}.first`,
    idOf: async ({ secret }) => groupOf(secret),
  };

  constructor(device: Device) {
    this.device = device;
    this.crashed = new Promise(resolve => {
      this.#ended.signal.addEventListener('abort', () => resolve());
    });
    const environment = device.world.sim.openEnvironment(this.#ended.signal);
    const wallMs = (): number => environment.wallMs() + device.clockOffsetMs;
    this.#environment = { ...environment, wallMs };

    device.pages.add(this);
    this.links = new Links({ network: NETWORK, signaling: '/signaling' }, this.#site());
  }

  get isOver(): boolean {
    return this.#ended.signal.aborted;
  }

  crash(): void {
    this.#ended.abort();
    this.device.pages.delete(this);
  }

  show(): void {
    this.#onReturn();
  }

  /** Takes a moment, in which the page may crash. */
  step(): Promise<void> {
    this.#count();
    const delayMs = this.device.world.sim.random.between(5, 100);
    return new Promise(resolve => this.#environment.after(delayMs, resolve));
  }

  async request(): Promise<void> {
    await this.step();
    this.device.requestsLeft -= 1;
    const isLost = this.device.requestsLeft === -1;
    if (!this.device.isOnline || isLost) throw failure('signaling-unreachable');
  }

  #count(): void {
    this.stepsLeft -= 1;
    if (this.stepsLeft < 0) this.crash();
  }

  #site(): Site {
    const { device } = this;
    return {
      environment: this.#environment,
      storage: {
        getItem: key => device.stored.get(key) ?? null,
        setItem: (key, value) => {
          this.#count();
          if (device.isFull) throw new DOMException('full', 'QuotaExceededError');
          if (this.isOver) return;

          device.stored.set(key, value);
          for (const page of device.pages) if (page !== this) page.hearOfWrite();
        },
      },
      onStored: (_, listener) => {
        this.storeListeners.add(listener);
        return () => this.storeListeners.delete(listener);
      },
      onReturn: listener => {
        this.#onReturn = listener;
        return () => (this.#onReturn = () => {});
      },
      watchCounts: (ring, _, listener) => {
        const model = ring as unknown as ModelRing;
        model.onCounts = () => {
          const { unsent = 0, rejected = 0 } = device.data.get(model.storagePrefix!) ?? {};
          listener({ unsent, rejected });
        };
        model.onCounts();
      },
      rings: async () => this.rings,
    };
  }

  hearOfWrite(): void {
    this.#environment.after(1, () => {
      for (const listener of this.storeListeners) listener();
    });
  }

  /** Like `Tabring.forget`, it takes only the secret with which the browser has joined last. */
  async #dataOf({ secret }: Place): Promise<Counts | undefined> {
    await this.step();
    const data = this.device.data.get(groupOf(secret));
    if (!data || data.secret === secret) return data;

    const secrets = this.device.world.groups.get(groupOf(secret))!;
    const isEarlier = secrets.slice(0, secrets.indexOf(data.secret)).includes(secret);
    throw failure(isEarlier ? 'secret-changed' : 'secret-unknown');
  }

  async #join(options: JoinOptions): Promise<Tabring> {
    const secret = options.secret as string;
    if (options.network === NETWORK) await this.#enterGroup(secret, options);
    else await this.#enterVault(secret, options);

    const ring = new ModelRing(this, secret, options.store === 'memory' ? null : groupOf(secret));
    this.open.add(ring);
    return ring as unknown as Tabring;
  }

  async #enterGroup(secret: string, { mayFound }: JoinOptions): Promise<void> {
    const { device } = this;
    const id = groupOf(secret);
    // A browser with the data opens it offline, even if the secret has been changed meanwhile.
    if (!device.isOnline && device.data.get(id)?.secret === secret) return this.step();

    await this.request();
    if (mayFound && !device.world.groups.has(id)) device.world.groups.set(id, [secret]);
    const secrets = device.world.groups.get(id);
    if (!secrets) throw failure('nobody-there');
    if (!secrets.includes(secret)) throw failure('secret-unknown');
    if (secret !== secrets.at(-1)) throw failure('secret-changed');
    device.data.set(id, { unsent: 0, rejected: 0, ...device.data.get(id), secret });
  }

  async #enterVault(secret: string, { mayFound }: JoinOptions): Promise<void> {
    const { world } = this.device;
    this.device.personalJoinCount += 1;
    await this.request();

    if (world.vaults.get(secret)?.isDeleted) throw failure('vault-deleted');
    if (world.vaults.has(secret)) return;
    if (!mayFound) throw failure('nobody-there');
    if (world.refusesVaults) throw failure('vault-refused');
    world.vaults.set(secret, {});
  }
}

/** The calls of a ring that a list makes. */
class ModelRing extends EventTarget {
  readonly storagePrefix: string | null;
  status = 'joined';
  onCounts = (): void => {};
  readonly #page: Page;
  readonly #world: World;
  #secret: string;

  constructor(page: Page, secret: string, storagePrefix: string | null) {
    super();
    this.#page = page;
    this.#world = page.device.world;
    this.#secret = secret;
    this.storagePrefix = storagePrefix;
  }

  /** By this method, services recognize a ring. */
  commit(): never {
    throw new Error('a list commits only by transactions');
  }

  on(type: string, listener: (event: Event) => void): () => void {
    this.addEventListener(type, listener);
    return () => this.removeEventListener(type, listener);
  }

  end(): void {
    this.status = 'left';
    this.#page.open.delete(this);
    this.dispatchEvent(Object.assign(new Event('statuschange'), { status: 'left' }));
  }

  async close(): Promise<void> {
    await this.#page.step();
    this.end();
  }

  async transaction<T>(work: (tx: object) => Promise<T>): Promise<T> {
    for (;;) {
      const read = (await this.#vault()).value;
      let value = read;
      const put = (_: string, next: unknown): void => void (value = next);
      const result = await work({ get: async () => read, put });

      const vault = await this.#vault();
      if (vault.value !== read) continue;
      vault.value = value;
      await this.#page.request();
      return result;
    }
  }

  async deleteVault(): Promise<void> {
    await this.#vault();
    this.#world.vaults.set(this.#secret, { isDeleted: true });
    this.#world.deletedVaults.add(this.#secret);
    await this.#page.request();
  }

  async changeSecret({ onSecret }: { onSecret(secret: string): unknown }): Promise<string> {
    const id = this.storagePrefix!;
    await this.#page.request();
    const secret = this.#world.newSecretOf(id);
    await onSecret(secret);

    await this.#page.request();
    if (this.#world.secretOf(id) !== this.#secret) throw failure('secret-changed');
    this.#world.groups.get(id)!.push(secret);
    await this.#page.request().catch(() => Promise.reject(failure('outcome-unknown')));

    const data = this.#page.device.data.get(id);
    if (data) data.secret = secret;
    this.#secret = secret;
    await this.#page.step();
    return secret;
  }

  async #vault(): Promise<{ value?: unknown }> {
    await this.#page.request();
    const vault = this.#world.vaults.get(this.#secret);
    if (!vault) throw failure('unreachable');
    if (vault.isDeleted) throw failure('vault-deleted');
    return vault;
  }
}
