import type { ReplicaOut } from './replica-contract.ts';
import type { KeeperPorts, ReplicaParts } from './replica-parts.ts';
import type { Steward } from './views/steward.ts';
import type { ViewChanger } from './views/view-changer.ts';

/** How many times longer a leaving peer stays that holds no data, but is needed for a transaction. */
const NEEDED_FACTOR = 10;

/** Keeps a leaving peer until other peers have taken over its cells, or have stopped making progress. */
export class Drain {
  readonly #parts: ReplicaParts;
  readonly #ports: KeeperPorts;
  readonly #steward: Steward;
  readonly #changer: ViewChanger;
  #isDrained = false;
  /** What other peers still have to take over, and when they last took something. */
  #progress = { heldCount: Infinity, sinceMs: 0 };

  constructor(parts: ReplicaParts, ports: KeeperPorts, steward: Steward, changer: ViewChanger) {
    this.#parts = parts;
    this.#ports = ports;
    this.#steward = steward;
    this.#changer = changer;
  }

  /** Emits `replica.drained` when the peer may go. Returns whether another check is needed. */
  check(out: ReplicaOut): boolean {
    const { ring, slots, config } = this.#parts;
    if (ring.standing !== 'handedOver' || this.#isDrained) return false;
    let heldCount = 0;
    for (const { cells, retained } of slots.all()) {
      // A learning cell is named in a view, too: without it the group has one member less.
      for (const state of cells.values()) if (state !== 'lost') heldCount += 1;
      heldCount += retained?.replicas.length ?? 0;
    }
    if (heldCount < this.#progress.heldCount) this.#progress = { heldCount, sinceMs: out.now };
    // If other peers finish its old proposals, these may name it the owner of more cells.
    this.#steward.settle(out);
    const isSure = this.#changer.isIdle && this.#changer.doubts().length === 0;
    const isTaken = heldCount === 0 && isSure;
    const isComplete = isTaken && !this.#ports.isNeeded();
    // Coming back for the sake of a transaction would disturb all peers, so it rather waits for the outcome.
    const patienceMs = config.drainMs * (isTaken ? NEEDED_FACTOR : 1);
    const isStuck = !this.#ports.isConnected() || out.now - this.#progress.sinceMs >= patienceMs;
    if (!isComplete && !isStuck) {
      // The peer that should take a cell over may not know that this peer owns it.
      if (out.now - this.#progress.sinceMs >= config.requestTimeoutMs) {
        this.#steward.seekHeirs(out);
      }
      return true;
    }
    this.#isDrained = true;
    out.emit({ type: 'replica.drained', isComplete });
    return false;
  }
}
