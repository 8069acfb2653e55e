import type { JoinOptions } from '../../api/options.ts';
import type { Tabring } from '../../api/tabring.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import { imported } from '../../runtime/part.ts';
import { parseSecret } from '../../runtime/secrets/generated-secret.ts';
import type { SessionWorld } from './page-world.ts';
import { never, Page } from './page.ts';
import type { SimulatedPeer } from './peer-run.ts';
import type { Random } from './random.ts';

export interface OpenPagesWorld extends SessionWorld {
  readonly random: Random;
  /** Ends the peer's run without a goodbye. */
  kill(host: SimulatedPeer): void;
}

/** The pages of a simulation that run a `Tabring`. */
export class OpenPages {
  readonly #world: OpenPagesWorld;
  readonly #byHost = new Map<SimulatedPeer, Page>();
  readonly #byRing = new WeakMap<object, Page>();
  /** The options of each tab's last `join`. */
  readonly #options = new Map<SimulatedPeer, JoinOptions>();
  /** The former peers of tabs that are down. */
  readonly #formerHosts = new Map<SimulatedPeer, SimulatedPeer[]>();
  /** For each former peer, the one with which its page has continued. */
  readonly #successors = new Map<SimulatedPeer, SimulatedPeer>();
  /** The last page of each tab that is down, as long as anybody has its ring. */
  readonly #ended = new Map<SimulatedPeer, WeakRef<Page>>();
  #network: string | null = null;
  #secret: string | null = null;

  constructor(world: OpenPagesWorld) {
    this.#world = world;
  }

  get count(): number {
    return this.#byHost.size;
  }

  get all(): Page[] {
    return [...this.#byHost.values()];
  }

  /** The name of the network; null until a page joins. */
  get network(): string | null {
    return this.#network;
  }

  at(host: SimulatedPeer): Page | undefined {
    return this.#byHost.get(host);
  }

  /** The page that has created the ring, which may be over. */
  of(ring: object): Page | undefined {
    return this.#byRing.get(ring);
  }

  /** Whether an open page has left this peer with `continueWithout`. */
  hasFormer(host: SimulatedPeer): boolean {
    return [...this.#byHost.values()].some(({ formerHosts }) => formerHosts.includes(host));
  }

  /** A former peer has left its network. If its store still has data, its tab keeps that store and runs it again. */
  onFormerDrained(former: SimulatedPeer, isComplete: boolean): void {
    let tab = former;
    while (this.#successors.has(tab)) tab = this.#successors.get(tab) ?? tab;
    const hosts = this.#byHost.get(tab)?.formerHosts ?? this.#formerHosts.get(tab) ?? [];
    if (hosts.includes(former)) hosts.splice(hosts.indexOf(former), 1);
    if (!isComplete) hosts.push(former);
  }

  optionsOf(host: SimulatedPeer): JoinOptions | undefined {
    return this.#options.get(host);
  }

  /** Opens a page in a tab that is down. */
  open(host: SimulatedPeer): Page {
    const page = new Page(this.#world, host, this.#world.random.fork());
    page.formerHosts.push(...(this.#formerHosts.get(host) ?? []));
    this.#byHost.set(host, page);
    return page;
  }

  /** The API is loaded only now: a simulation of bare peers does not need it. */
  async join(page: Page, options: JoinOptions): Promise<Tabring> {
    const loading = imported(import('./simulated-platform.ts')).then(async module => {
      await module.loadParts();
      return module;
    });
    const { check, joinIn } = await this.#world.loop.external(loading);
    if (page.isOver) return never();
    const checked = check(options);
    const isChanged = checked.secret && parseSecret(checked.network, checked.secret)?.name;
    this.#checkNetwork(checked.network, isChanged ? null : JSON.stringify(checked.secret));
    const { signal: _signal, ...lasting } = options;
    this.#options.set(page.host, lasting);
    const ring = await joinIn(this.#world, page, { options, checked });
    this.#byRing.set(ring, page);
    return ring;
  }

  /** The page continues with another peer, and runs its former one beside it. */
  move(from: SimulatedPeer, to: SimulatedPeer): void {
    const page = this.#byHost.get(from);
    const options = this.#options.get(from);
    if (!page || !options) return;
    this.#byHost.delete(from);
    this.#byHost.set(to, page);
    this.#options.set(to, options);
    page.formerHosts.push(from);
    this.#successors.set(from, to);
    from.isSetAside = true;
    page.host = to;
  }

  /** The page of `own` takes the store of `other`, which no page runs. The tab that had it gets the page's empty one. */
  exchange(own: SimulatedPeer, other: SimulatedPeer): void {
    const page = this.#byHost.get(own);
    const options = this.#options.get(own);
    if (!page || !options) return;

    const otherPage = this.#byHost.get(other);
    const formerPage = otherPage ?? this.#ended.get(other)?.deref();
    if (formerPage?.host === other) formerPage.host = own;
    if (otherPage) this.#byHost.set(own, otherPage);
    else this.#byHost.delete(own);
    this.#options.set(own, this.#options.get(other) ?? options);

    const formerHosts = [...page.formerHosts, ...(this.#formerHosts.get(other) ?? [])];
    page.formerHosts.splice(0, Infinity, ...new Set(formerHosts.filter(host => host !== other)));
    for (const hosts of this.#formerHosts.values()) {
      if (hosts.includes(other)) hosts.splice(hosts.indexOf(other), 1);
    }
    this.#formerHosts.delete(own);
    this.#successors.delete(other);
    other.isSetAside = false;

    this.#byHost.set(other, page);
    this.#options.set(other, options);
    page.host = other;
  }

  /** Ends the page of the tab, if it has one. */
  end(host: SimulatedPeer): void {
    const page = this.#byHost.get(host);
    if (!page) return;
    this.#byHost.delete(host);
    this.#ended.set(host, new WeakRef(page));
    page.end();
    for (const former of page.formerHosts) this.#world.kill(former);
    if (this.#options.get(host)?.store !== 'memory') {
      return void this.#formerHosts.set(host, page.formerHosts);
    }
    for (const lost of [host, ...page.formerHosts]) this.#world.discard(lost);
  }

  /** `secret` is null for a changed one. */
  #checkNetwork(network: string, secret: string | null): void {
    this.#network ??= network;
    this.#secret ??= secret;
    if (network === this.#network && (secret ?? this.#secret) === this.#secret) return;
    const text = 'all tabs of a simulation must join with the same network and secret';
    throw new TabringError('invalid-argument', text);
  }
}
