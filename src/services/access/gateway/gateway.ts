import type { Tabring } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { closing, onLeave, Resource, type Closing } from '../../../kit/closing.ts';
import { Listeners } from '../../../kit/listeners.ts';
import { simulatedStorage } from '../../../kit/simulated-storage.ts';
import { reportOutsideWrite } from '../../../kit/transactions.ts';
import { withSignals, withTimeout, type Wait, type WaitOptions } from '../../../kit/waiting.ts';
import { countWrites, trackWrite } from '../../../kit/writes.ts';
import { MemoryRecords } from '../../collections/remote/client-side.ts';
import { isTransient } from '../../collections/remote/gateway-side.ts';
import type { Acceptor, Channel } from '../channels/channel.ts';
import { localChannels } from '../channels/local.ts';
import { openClient, type Client, type DeviceOptions } from '../client/client.ts';
import type { Identity } from '../client/identity.ts';
import { AccessError, checks } from '../errors.ts';
import { Groups } from '../groups.ts';
import { People, type InviteOptions, type NewInvitation } from '../people.ts';
import { Admissions } from './admissions.ts';
import type { Authority, Reading, Verdict } from './authority.ts';
import { Door } from './door.ts';
import { GroupDeletions } from './group-deletions.ts';
import { GroupRegistry } from './group-registry.ts';
import { createKeys } from './keys.ts';
import { GAINS_KEY, ROOT_KEY } from './records.ts';
import { Registry } from './registry.ts';
import { sharedRows, type Services } from './services.ts';

/**
 * - `serving`: it accepts clients.
 * - `no-address`: nobody has called `create` yet.
 * - `no-majority`: it cannot read the ring.
 * - `outdated`: another gateway has a higher `version`. Reload the page.
 * - `needs-review`: the network was restored or rolled back, continues without a majority, or has a new secret. See `resume`.
 * - `closed`: it was closed, or its ring was left.
 */
export type GatewayStatus =
  | 'serving'
  | 'no-address'
  | 'no-majority'
  | 'outdated'
  | 'needs-review'
  | 'closed';

export interface GatewayParts extends Pick<
  Services,
  'ring' | 'version' | 'rules' | 'fileBytes' | 'limits' | 'reporter'
> {
  readonly Authority: typeof Authority;
  acceptor(address: string): Acceptor;
}

const TIMEOUT_MS = 10_000;

/** A peer that serves clients. Created by `serve`. */
export class Gateway extends Resource {
  /** The people of the network. A peer may do all that an admin may, also while it does not serve. */
  readonly people: People;
  /** The groups of the network. A peer manages all of them, also while it does not serve. */
  readonly groups: Groups;
  readonly #parts: GatewayParts;
  readonly #services: Services;
  readonly #deletions: GroupDeletions;
  readonly #listeners: Listeners;
  readonly #lifetime = new AbortController();
  readonly #stops: (() => void)[];
  readonly #clients = new Set<Client>();
  #open: { readonly door: Door; readonly stop: () => void } | null = null;
  #status: GatewayStatus = 'no-majority';
  #address: string | null = null;
  #cancelTick = (): void => {};
  #closing: Closing | undefined;

  /** Use `serve` to create a gateway. */
  constructor(parts: GatewayParts, onReady: () => void) {
    super();
    const { ring, version, rules, reporter } = parts;
    const authority = new parts.Authority(
      ring,
      version,
      (verdict, reading) => this.#onVerdict(verdict, reading),
      rules,
    );
    const registry = new Registry(ring, authority);
    this.#deletions = new GroupDeletions({ ring, authority, rules, reporter });
    const groups = new GroupRegistry(ring, authority, rules, this.#deletions);
    this.#parts = parts;
    this.#services = {
      ...parts,
      authority,
      registry,
      groups,
      admissions: new Admissions(ring, authority, rules),
      ...sharedRows(ring),
    };
    this.#listeners = new Listeners(reporter);
    countWrites(this, ring);
    this.people = new People(
      (call, options) => this.#call(options, wait => registry.run(call, null, wait)),
      this,
    );
    this.groups = new Groups((call, options) => {
      const nonce = randomHex(ring.environment, 16);
      return this.#call(options, wait => groups.run(call, { device: null, nonce }, wait));
    }, this);
    const check = (): void => void this.#check();
    this.#stops = [
      ring.observe(ROOT_KEY, check),
      ring.observe(GAINS_KEY, check),
      ring.on('lineagechange', check),
      onLeave(ring, () => this.close()),
    ];
    this.#tick();
    void this.#check().then(onReady);
  }

  get status(): GatewayStatus {
    return this.#status;
  }

  /** The address that clients connect to; null until it is known. It is public, and says nothing about the secret. */
  get address(): string | null {
    return this.#address;
  }

  /** Calls back when `status` or `address` has changed. Returns an unsubscribe function. */
  on(type: 'statuschange', listener: () => void): () => void {
    if (type !== 'statuschange') throw checks.refusal('the event type', "'statuschange'", type);
    return this.#listeners.add(checks.type('listener', listener, 'function'));
  }

  /** Gives the network an address, unless it has one. */
  create(
    options: WaitOptions = {},
  ): Promise<{ readonly address: string; readonly isNew: boolean }> {
    reportOutsideWrite('gateway.create');
    return trackWrite(
      this,
      this.#call(options, async wait => {
        const created = await this.#services.authority.create(wait);
        await this.#check();
        return created;
      }),
    );
  }

  /** The same as `people.invite`. */
  invite(options: InviteOptions): Promise<NewInvitation> {
    return this.people.invite(options);
  }

  /**
   * Ends the status `needs-review` in all gateways, and voids all invitations. Review `people` first: a recovery can
   * bring back a removed person. With `newAddress`, it also replaces the gateway key, in any status. After a change of
   * the network's secret it always does.
   */
  resume(
    options: WaitOptions & { readonly newAddress?: boolean | undefined } = {},
  ): Promise<{ readonly address: string }> {
    reportOutsideWrite('gateway.resume');
    return trackWrite(
      this,
      this.#call(options, async wait => {
        checks.optional('boolean', { newAddress: options.newAddress });
        const address = await this.#services.authority.resume(options.newAddress ?? false, wait);
        await this.#check();
        return { address };
      }),
    );
  }

  /** A client in this page, under the same rules as any other. It uses only this gateway, and closes with it. */
  connect(options: DeviceOptions = {}): Promise<Client> {
    const { ring, version } = this.#parts;
    return this.#call(options, async ({ signal }) => {
      const dial = async (): Promise<Channel> => {
        if (!this.#open) {
          throw new AccessError(
            'unreachable',
            `the gateway does not serve: its status is ${this.#status}`,
          );
        }
        const { client, gateway } = localChannels();
        this.#open.door.enter(gateway);
        return client;
      };
      const client = await openClient(
        { ...options, signal },
        {
          network: ring.network,
          version,
          address: () => this.#address ?? '',
          environment: ring.environment,
          gateway: { owner: this, closed: this.#lifetime.signal },
          dialer: async () => ({ dial, close: () => {} }),
          identity:
            ring.storagePrefix === null ? device => memoryIdentity(ring, device) : undefined,
          onDue: retry => this.#listeners.add(retry),
        },
      );
      this.#clients.add(client);
      client.on('statuschange', () => {
        if (client.status === 'closed') this.#clients.delete(client);
      });
      if (this.#status === 'closed') await client.close();
      return client;
    });
  }

  /** Stops serving. Its clients move to other gateways. */
  close(): Closing {
    if (this.#closing) return this.#closing;
    this.#closing = closing(
      this.#parts.reporter,
      Promise.all([...this.#clients].map(client => client.close())),
    );
    this.#lifetime.abort();
    this.#cancelTick();
    for (const stop of this.#stops) stop();
    this.#shut('the gateway was closed');
    this.#status = 'closed';
    this.#listeners.emit();
    return this.#closing;
  }

  async #call<T>(options: WaitOptions, work: (wait: Wait) => Promise<T>): Promise<T> {
    const { signal: given, timeoutMs = TIMEOUT_MS } = checks.wait(options);
    return withSignals([given, this.#lifetime.signal], either =>
      withTimeout(
        this.#parts.ring.environment,
        { signal: either, timeoutMs },
        AccessError,
        signal => work({ signal, timeoutMs }),
      ),
    );
  }

  /** Reads the root record. The verdict arrives in `#onVerdict`. */
  async #check(): Promise<void> {
    try {
      await this.#services.authority.confirm();
    } catch (error) {
      if (!(error instanceof AccessError || isTransient(error))) {
        this.#parts.reporter.reportError(error);
      }
    }
  }

  #tick(): void {
    this.#cancelTick = this.#parts.ring.environment.after(this.#parts.limits.pingMs, () => {
      this.#open?.door.tick();
      this.#tick();
      void this.#check();
    });
  }

  #onVerdict(verdict: Verdict | 'no-majority', reading: Reading | null): void {
    if (this.#closing) return;
    const address = verdict === 'no-majority' ? this.#address : (reading?.root.address ?? null);
    const hasChanged = verdict !== this.#status || address !== this.#address;
    if (hasChanged || this.#open?.door.reading.lineage !== reading?.lineage) {
      this.#shut(`the gateway's status is now ${verdict}`);
    }
    this.#status = verdict;
    this.#address = address;
    if (verdict === 'serving' && reading) this.#serve(reading);
    if (hasChanged) this.#listeners.emit();
  }

  #serve(reading: Reading): void {
    if (this.#open) return this.#open.door.review(reading);
    const door = new Door(this.#services, reading);
    const stops = [
      this.#parts.acceptor(reading.root.address)(channel => door.enter(channel)),
      ...(this.#parts.rules.hasGroups ? [this.#deletions.start(reading.root)] : []),
    ];
    this.#open = { door, stop: () => stops.forEach(stop => stop()) };
  }

  #shut(reason: string): void {
    const open = this.#open;
    this.#open = null;
    open?.stop();
    open?.door.close(new AccessError('unreachable', reason));
  }
}

const memories = new WeakMap<Tabring, Map<string, CryptoKeyPair>>();

/** The identity of a client on a ring that stores nothing in the browser. A simulated disk keeps it across reloads. */
async function memoryIdentity(ring: Tabring, device: string): Promise<Identity> {
  const known =
    memories.get(ring) ??
    simulatedStorage(ring, 'access/keys', () => new Map<string, CryptoKeyPair>()) ??
    new Map<string, CryptoKeyPair>();
  memories.set(ring, known);
  const created = known.get(device) ?? (await createKeys(ring));
  const keys = known.get(device) ?? created;
  known.set(device, keys);
  const records = simulatedStorage(ring, `access/outbox/${device}`, () => new MemoryRecords());
  const forget = async (): Promise<void> => {
    known.delete(device);
    records?.records.clear();
  };
  return { keys, user: null, storagePrefix: null, records, remember: async () => {}, forget };
}
