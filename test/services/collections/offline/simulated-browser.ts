import { OutboxError } from '../../../../src/services/collections/index.ts';
import {
  devices,
  type Device,
} from '../../../../src/services/collections/local/offline/disk/device.ts';
import { MemoryRecords } from '../../../../src/services/collections/local/offline/disk/memory-device.ts';
import type { JoinOptions, Tabring } from '../../../../src/index.ts';
import type { Simulation } from '../../../../src/simulation/index.ts';

export const JOIN: JoinOptions = { network: 'offline', role: 'member', timeoutMs: 120_000 };

const DISK_MS_MAX = 20;

type LockRequest = { readonly ring: Tabring; grant(): void };

/** The offline database, lock and channel of one simulated browser. A tab can crash before or after each write. */
export class SimulatedBrowser {
  readonly name: string;
  disk: MemoryRecords;
  isFull = false;
  /** Called with the records of each transaction that has written, when they are durable. */
  onWrite: (records: ReadonlyMap<string, unknown>, ring: Tabring) => void = () => {};
  readonly #sim: Simulation;
  readonly #listeners = new Map<Tabring, () => void>();
  /** The first one holds the lock. */
  #requests: LockRequest[] = [];

  constructor(sim: Simulation, name: string, disk = new MemoryRecords()) {
    this.#sim = sim;
    this.name = name;
    this.disk = disk;
  }

  /** Opens a new tab, or the page of a former one again. */
  async open(former?: Tabring, options: Partial<JoinOptions> = {}): Promise<Tabring> {
    const ring = await (former
      ? this.#sim.reload(former)
      : this.#sim.join({ ...JOIN, ...options }, { browser: this.name }));
    devices.set(ring, this.#deviceOf(ring));
    if (former) this.#release(former);
    return ring;
  }

  crash(ring: Tabring): void {
    this.#sim.crash(ring);
    this.#release(ring);
  }

  close(ring: Tabring): void {
    this.#sim.close(ring);
    this.#release(ring);
  }

  /** The disk as it is now, for a copy or a backup of the profile. */
  snapshot(): MemoryRecords {
    return new MemoryRecords(structuredClone([...this.disk.records]));
  }

  #release(ring: Tabring, only?: LockRequest): void {
    const [holder] = this.#requests;
    this.#requests = this.#requests.filter(each => (only ? each !== only : each.ring !== ring));
    if (this.#requests[0] !== holder) this.#requests[0]?.grant();
  }

  #deviceOf(ring: Tabring): Device {
    const { environment } = ring;
    const wait = (): Promise<void> =>
      new Promise(resolve => environment.after(environment.random() * DISK_MS_MAX, resolve));
    return {
      isDurable: true,
      transact: async (_mode, work) => {
        await wait();
        const written = new Map<string, unknown>();
        const result = await this.disk.transact(async tx => {
          const value = await work({
            ...tx,
            put: (key, record) => {
              written.set(key, record);
              tx.put(key, record);
            },
          });
          if (this.isFull && written.size > 0) {
            throw new OutboxError('store-full', 'the disk is full');
          }
          return value;
        });
        if (written.size > 0) this.onWrite(written, ring);
        await wait();
        return result;
      },
      exclusively: async work => {
        const request: LockRequest = { ring, grant: () => {} };
        await new Promise<void>(resolve => {
          request.grant = () => void environment.after(1, resolve);
          // The pending microtasks of a simulated tab outlast its end. A real one asks for no lock any more.
          if (this.#sim.isOpen(ring) && this.#requests.push(request) === 1) request.grant();
        });
        await work().finally(() => this.#release(ring, request));
      },
      announce: () => {
        for (const [other, listener] of this.#listeners) {
          if (other !== ring && this.#sim.isOpen(other)) other.environment.after(5, listener);
        }
      },
      listen: listener => void this.#listeners.set(ring, listener),
      close: () => void this.#listeners.delete(ring),
    };
  }
}
