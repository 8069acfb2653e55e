import type { Environment, Tabring } from '../../index.ts';
import type { Channel } from '../../services/access/channels/channel.ts';
import {
  LISTINGS,
  type SimulatedListing,
} from '../../services/access/channels/simulated-acceptor.ts';
import { openClient, type Client } from '../../services/access/client/client.ts';
import { checkTarget, type ConnectOptions } from '../../services/access/client/connect.ts';
import type { Identity } from '../../services/access/client/identity.ts';
import { AccessError } from '../../services/access/errors.ts';
import type { User } from '../../services/access/protocol/levels.ts';
import { CURVE } from '../../services/access/protocol/proof.ts';
import { MemoryRecords } from '../../services/collections/local/offline/disk/memory-device.ts';
import type { Simulation } from '../../simulation/index.ts';
import { SimulatedChannel } from './simulated-channel.ts';

/** The browser of a client in a simulation. It has one page at a time. Created by `simulatedDevice`. */
export interface SimulatedDevice {
  readonly isOnline: boolean;
  /**
   * Opens a page with a client, and ends the former page. Takes the options of `connect`, but ignores those that name
   * servers: the client finds the simulation's gateways by their address. Call it inside `simulation.drive`.
   */
  connect(options: ConnectOptions): Promise<Client>;
  /** Cuts the link to the gateway, and loses what is under way. The device stays offline across `reload`. */
  offline(): void;
  /** Ends `offline`. */
  online(): void;
  /** Stops the page without notice: its timers stop, and its calls never settle. The key, the outbox and the copies stay. */
  crash(): void;
  /** Ends the page if it still runs, and resolves to a new client with the options of the last `connect`. */
  reload(): Promise<Client>;
}

/** What a browser keeps for one identity. */
type Kept = { readonly keys: CryptoKeyPair; user: User | null; records: MemoryRecords };

export class Device implements SimulatedDevice {
  readonly #simulation: Simulation;
  readonly #canReach: (gateway: Tabring) => boolean;
  readonly #disk = new Map<string, Kept>();
  readonly #onDue = new Set<() => void>();
  #page = new AbortController();
  #link: { readonly channel: SimulatedChannel; readonly gateway: Tabring } | null = null;
  #options: ConnectOptions | null = null;
  #isOnline = true;
  #dialCount = 0;

  constructor(simulation: Simulation, canReach: (gateway: Tabring) => boolean = () => true) {
    this.#simulation = simulation;
    this.#canReach = canReach;
  }

  get isOnline(): boolean {
    return this.#isOnline;
  }

  async connect(options: ConnectOptions): Promise<Client> {
    const { network, address, version } = checkTarget(options);
    await this.#simulation.sleep(0); // Rejects outside `drive`.
    this.crash();
    this.#page = new AbortController();
    const environment = this.#simulation.openEnvironment(this.#page.signal);
    const { signal: _signal, ...lasting } = options;
    this.#options = lasting;
    const dial = async (): Promise<Channel> => this.#dial(address, environment);
    // The real page around a simulation must not ask for simulated writes.
    const unguarded = { ...options, confirmClose: false };
    return openClient(unguarded, {
      network,
      version,
      address: () => address,
      environment,
      dialer: async () => ({ dial, close: () => {} }),
      identity: device => this.#identity(JSON.stringify([network, device]), environment),
      onDue: retry => {
        const due = (): void => void environment.after(0, retry);
        this.#onDue.add(due);
        return () => void this.#onDue.delete(due);
      },
    });
  }

  offline(): void {
    this.#isOnline = false;
    this.refresh();
  }

  online(): void {
    this.#isOnline = true;
    this.refresh();
  }

  /** Cuts a link that is no longer possible, and ends the client's pause before its next attempt. */
  refresh(): void {
    const link = this.#link;
    if (link && !(this.#isOnline && this.#canReach(link.gateway))) link.channel.cut();
    for (const due of this.#onDue) due();
  }

  crash(): void {
    this.#page.abort();
    this.#onDue.clear();
    this.#link?.channel.cut();
    this.#link = null;
    // Promises of the page that are due may still write, but only to the former copy.
    for (const [name, kept] of this.#disk) {
      this.#disk.set(name, { ...kept, records: new MemoryRecords(kept.records.records) });
    }
  }

  async reload(): Promise<Client> {
    if (!this.#options) throw new Error('the device has no page to reload: call connect first');
    return this.connect(this.#options);
  }

  #dial(address: string, environment: Environment): Channel {
    if (!this.#isOnline) throw new AccessError('unreachable', 'the device is offline');
    const simulation = this.#simulation;
    const listings = simulation.livePeers
      .flatMap(({ serviceData }) => [
        ...((serviceData.get(LISTINGS) as Set<SimulatedListing> | undefined) ?? []),
      ])
      .filter(listing => listing.address === address)
      .filter(({ ring }) => simulation.isOpen(ring) && this.#canReach(ring));
    const listing = listings[this.#dialCount++ % listings.length];
    if (!listing) throw new AccessError('unreachable', 'no gateway is online for this address');
    const { client, gateway } = SimulatedChannel.pair(environment, listing.ring.environment);
    this.#link = { channel: client, gateway: listing.ring };
    listing.ring.environment.after(0, () => listing.accept(gateway));
    return client;
  }

  async #identity(name: string, environment: Environment): Promise<Identity> {
    const create = async (): Promise<Kept> => {
      const generating = crypto.subtle.generateKey(CURVE, false, ['sign', 'verify']);
      const keys = await environment.external(generating);
      return { keys, user: null, records: new MemoryRecords() };
    };
    const kept = this.#disk.get(name) ?? (await create());
    this.#disk.set(name, kept);
    return {
      ...kept,
      storagePrefix: null,
      remember: async user => void (kept.user = user),
      forget: async () => void this.#disk.delete(name),
    };
  }
}
