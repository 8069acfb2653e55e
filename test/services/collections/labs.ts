import type { PartitionStore } from '../../../src/services/collections/index.ts';
import { Tabring } from '../../../src/index.ts';
import { MemoryStore } from './memory-store.ts';

/** Where the same tests run: each has data of its own, which several tabs share. */
export interface Lab {
  readonly name: string;
  /** Of large tests, what this one is to do. */
  readonly scale: number;
  /** A tab that sees what the others of this test do. */
  openTab(): Promise<PartitionStore>;
  /** For `afterEach`. */
  close(): Promise<void>;
}

class MemoryLab implements Lab {
  readonly name = 'in memory';
  readonly scale = 1;
  #store: MemoryStore | undefined;

  async openTab(): Promise<PartitionStore> {
    this.#store ??= new MemoryStore();
    const store = this.#store;
    // Another object, as every tab has.
    return {
      partition: name => store.partition(name),
      transaction: (work, options) => store.transaction(work, options),
    };
  }

  async close(): Promise<void> {
    this.#store = undefined;
  }
}

/** Peers of one network in this page. */
class RingLab implements Lab {
  readonly name = 'on a ring';
  readonly scale = 0.1;
  readonly #open: Tabring[] = [];
  #network: string | undefined;

  async openTab(): Promise<PartitionStore> {
    this.#network ??= `collections-${crypto.randomUUID()}`;
    const ring = await Tabring.join({ network: this.#network, store: 'memory' });
    this.#open.push(ring);
    return ring;
  }

  async close(): Promise<void> {
    this.#network = undefined;
    await Promise.all(this.#open.splice(0).map(ring => ring.leave({ timeoutMs: 2_000 })));
  }
}

/** A ring takes part as soon as it has partitions, and in a page only. */
const hasPartitions = 'partition' in Tabring.prototype && typeof RTCPeerConnection !== 'undefined';

export const LABS: readonly Lab[] = [new MemoryLab(), ...(hasPartitions ? [new RingLab()] : [])];
