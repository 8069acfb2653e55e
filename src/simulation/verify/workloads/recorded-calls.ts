import type { PeerOp, PeerResult } from '../../../core/peer/contract.ts';
import { RegisterHistory, type Recorded } from '../../checkers/register-history.ts';
import { ReplicaWatch } from '../../checkers/replica-watch.ts';
import { RingWatch } from '../../checkers/ring-watch.ts';
import { isInVain } from '../../world/simulated-transaction.ts';
import type { SimulatedPeer, Simulation } from '../../world/simulation.ts';

export const OPERATION_MS = 10_000;

type Parts = {
  readonly sim: Simulation;
  readonly history: RegisterHistory;
  readonly replicas: ReplicaWatch;
};

/** Starts an operation, and records it in the history. `onEnd` is not called if the peer goes down first. */
export function callRecorded(
  { sim, history, replicas }: Parts,
  host: SimulatedPeer,
  { kind, key, value }: Pick<Recorded, 'kind' | 'key' | 'value'>,
  onEnd: (recorded: Recorded, result: PeerResult) => void,
): Recorded {
  const process = `${host.id}.${host.incarnation}`;
  const recorded = history.begin({ process, key, kind, value, invokedMs: sim.nowMs });
  const op: PeerOp =
    kind === 'read'
      ? { type: 'get', key, isLocal: false }
      : { type: 'put', key, value: value === null ? null : new TextEncoder().encode(value) };
  const onResult = (result: PeerResult): void => {
    recorded.endedMs = sim.nowMs;
    const isDone = result.type === (kind === 'read' ? 'value' : 'written');
    recorded.outcome = isDone ? 'acknowledged' : isInVain(result) ? 'refused' : 'unknown';
    if (result.type === 'value') {
      recorded.value = result.value && new TextDecoder().decode(result.value);
    }
    if (result.type === 'value' || result.type === 'written') recorded.version = result.version;
    if (result.type === 'written') replicas.onAcknowledged(key, result.version);
    onEnd(recorded, result);
  };
  sim.call(host, op, onResult, OPERATION_MS);
  return recorded;
}

/** Makes reads and writes of single keys in a simulation, and checks views, disks and the history of each key. */
export class RecordedCalls {
  readonly watch: RingWatch;
  readonly replicas: ReplicaWatch;
  readonly history = new RegisterHistory();
  readonly #sim: Simulation;
  #valueCount = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.watch = new RingWatch(sim);
    this.replicas = new ReplicaWatch(sim, violation => this.watch.report(violation));
  }

  /** Starts an operation. `onEnd` is not called if the peer goes down first. */
  start(
    host: SimulatedPeer,
    { kind, key }: Pick<Recorded, 'kind' | 'key'>,
    onEnd: (recorded: Recorded) => void = () => {},
  ): Recorded {
    const value = kind === 'write' ? String(++this.#valueCount) : null;
    const parts = { sim: this.#sim, history: this.history, replicas: this.replicas };
    return callRecorded(parts, host, { kind, key, value }, onEnd);
  }

  /** Runs the simulation until the peer has made this operation on all keys. Reports those that fail. */
  requireAll(host: SimulatedPeer, kind: Recorded['kind'], keys: readonly string[]): void {
    let openCount = keys.length;
    const all = keys.map(key => this.start(host, { kind, key }, () => (openCount -= 1)));
    this.#sim.runUntil(() => openCount === 0, 2 * OPERATION_MS);
    const failed = all.filter(({ outcome }) => outcome !== 'acknowledged').map(({ key }) => key);
    if (failed.length === 0) return;
    const text = `${host.id} cannot ${kind} ${failed.length} of ${keys.length} keys, such as "${failed[0]}"`;
    this.watch.report({ check: 'register', text });
  }

  /** Reports keys whose history is not that of a register. */
  checkHistory(): void {
    for (const text of this.history.faults()) this.watch.report({ check: 'register', text });
  }
}
