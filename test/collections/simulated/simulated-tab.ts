import { Calls } from '../../../src/api/calls.ts';
import { Observations } from '../../../src/api/observation.ts';
import { PAGE_ENVIRONMENT } from '../../../src/api/page-platform.ts';
import { RingPartition } from '../../../src/api/partition.ts';
import { isInTransaction, runTransaction } from '../../../src/api/transaction.ts';
import type { PartitionStore } from '../../../src/collections/store.ts';
import { TabringError } from '../../../src/kernel/errors.ts';
import type { PeerOp, PeerResult } from '../../../src/peer/contract.ts';
import { keepingPart } from '../../../src/runtime/driver.ts';
import type { Session } from '../../../src/runtime/session-contract.ts';
import { Deferred } from '../../../src/runtime/wait.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/world/simulation.ts';
import type { VirtualTime } from './virtual-time.ts';

await keepingPart.load(); // As `Tabring.join` does.

/** The library's own partitions, transactions and observers, on one run of a simulated peer. */
export class SimulatedTab implements PartitionStore {
  /** Operations that the peer was asked for. */
  callCount = 0;
  isGone = false;
  readonly #calls: Calls;
  readonly #observations: Observations;

  constructor(sim: Simulation, time: VirtualTime, host: SimulatedPeer) {
    const call = (op: PeerOp, timeoutMs: number) =>
      new Promise<PeerResult>(resolve => {
        const onResult = (result: PeerResult): void => {
          time.wakePage();
          resolve(result);
        };
        this.callCount += 1;
        if (!this.isGone) sim.call(host, op, onResult, timeoutMs);
      });
    const ready = new Deferred<Session>();
    ready.reach({ driver: { call } } as unknown as Session); // All that calls use of a session.
    this.#calls = new Calls({
      environment: PAGE_ENVIRONMENT,
      ready: () => ready,
      end: () => (this.isGone ? new TabringError('left', 'the tab is gone') : null),
    });
    this.#observations = new Observations({
      reportError,
      call: (op, options) => this.#calls.call(op, options, 'repeatable'),
      after: (delayMs, callback) => void setTimeout(callback, delayMs),
      onMalformed: () => reportError(new Error('an observed value is not valid')),
    });
    this.#observations.onReady();
    sim.onEvent.push((of, event) => {
      if (of === host && !this.isGone && this.#observations.onEvent(event)) time.wakePage();
    });
    sim.onDown.push(of => {
      if (of !== host || this.isGone) return;
      this.isGone = true;
      this.#observations.onLeft();
    });
  }

  get isInTransaction(): boolean {
    return isInTransaction();
  }

  partition(name: string): RingPartition {
    return new RingPartition(name, this.#calls, this.#observations);
  }

  readonly transaction: PartitionStore['transaction'] = (work, options = {}) =>
    runTransaction(this.#calls, work, options);
}
