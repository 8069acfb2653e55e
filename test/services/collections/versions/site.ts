import type { Tabring } from '../../../../src/index.ts';
import type { Client } from '../../../../src/services/access/client/index.ts';
import { serve, type Gateway, type Rule } from '../../../../src/services/access/gateway/index.ts';
import type { PartitionStore } from '../../../../src/services/collections/index.ts';
import { World } from '../../../support/world.ts';

export const MODES = [
  { name: 'a peer', isClient: false, offline: false },
  { name: 'an offline peer', isClient: false, offline: true },
  { name: 'a client', isClient: true, offline: false },
  { name: 'an offline client', isClient: true, offline: true },
] as const;

export type Mode = (typeof MODES)[number];

/** An always-on peer that is also the gateway, and one user's browser. */
export class Site extends World {
  office!: Tabring;
  /** What the gateway has reported. */
  readonly errors: unknown[] = [];
  readonly #mode: Mode;
  #gateway: Gateway | undefined;
  #page: Tabring | Client | undefined;
  #version = 0;

  private constructor(mode: Mode) {
    super({ slotCount: 2, degree: 3, join: { network: 'site', role: 'member' } });
    this.#mode = mode;
  }

  static run(mode: Mode, test: (site: Site) => Promise<void>): Promise<void> {
    const site = new Site(mode);
    return site.sim.drive(async () => {
      site.office = await site.join({ role: 'always-on' });
      await test(site);
    });
  }

  /** Starts a gateway with these rules in place of the former one. */
  async serve(rules: readonly Rule[]): Promise<void> {
    if (!this.#mode.isClient) return;
    await this.#gateway?.close();
    const onError = (error: unknown): number => this.errors.push(error);
    this.#gateway = await serve(this.office, { version: ++this.#version, rules, onError });
    await this.#gateway.create();
  }

  /** Loads a page in the user's browser, in place of the former one, and with a connection. */
  async load(): Promise<PartitionStore> {
    const [former, gateway] = [this.#page, this.#gateway];
    this.sim.heal();
    if (!gateway) {
      return (this.#page = await (former ? this.sim.reload(former as Tabring) : this.join()));
    }
    await (former as Client | undefined)?.close();
    const client = await gateway.connect({ device: 'user', onError: () => {} });
    if (!former) await client.accept(await gateway.invite({ level: 'writer' }));
    return (this.#page = client);
  }

  /** Disconnects the user's page until the next `load`. */
  async disconnect(): Promise<void> {
    // A gateway stops when another one has a higher version.
    if (this.#gateway) await serve(this.office, { version: ++this.#version, rules: [] });
    else this.cut(this.#page as Tabring);
    await this.sim.sleep(15_000);
  }
}
