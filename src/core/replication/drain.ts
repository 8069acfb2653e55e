import type { CopyServer } from './content/copy-server.ts';
import type { ReplicaOut } from './replica-contract.ts';
import type { KeeperPorts, ReplicaParts } from './replica-parts.ts';
import type { Slot } from './views/slot-table.ts';
import type { Steward } from './views/steward.ts';
import type { ViewChanger } from './views/view-changer.ts';

/** How many times longer a leaving peer stays that holds no data, but is needed for a transaction. */
const NEEDED_FACTOR = 10;

/**
 * Keeps a leaving peer until other peers have taken over its cells, or have stopped making progress. All slots move
 * together, so the first cell is released only at the end. Each portion of a copy, and each phase of a view change,
 * therefore counts as progress, too.
 */
export class Drain {
  /** When a link last carried more of a portion. On a slow line one portion takes longer than the peer's patience. */
  movedMs = -Infinity;
  readonly #parts: ReplicaParts;
  readonly #ports: KeeperPorts;
  readonly #steward: Steward;
  readonly #changer: ViewChanger;
  readonly #copies: CopyServer;
  #isDrained = false;
  /** What other peers still have to take over, when they last took a cell, and when they last ended a phase. */
  #progress = { heldCount: Infinity, phaseCount: Infinity, sinceMs: 0, phaseMs: 0 };

  constructor(
    parts: ReplicaParts,
    ports: KeeperPorts,
    steward: Steward,
    changer: ViewChanger,
    copies: CopyServer,
  ) {
    this.#parts = parts;
    this.#ports = ports;
    this.#steward = steward;
    this.#changer = changer;
    this.#copies = copies;
  }

  /** When this peer last sent some data that another one lacked. */
  get sentMs(): number {
    return Math.max(this.#copies.sentMs, this.movedMs);
  }

  /** Emits `replica.drained` when the peer may go. Returns whether another check is needed. */
  check(out: ReplicaOut): boolean {
    const { ring, slots, config } = this.#parts;
    if (ring.standing !== 'handedOver' || this.#isDrained) return false;
    let heldCount = 0;
    let phaseCount = 0;
    for (const slot of slots.all()) {
      const { cells, retained } = slot;
      phaseCount += cells.size * phasesLeft(slot);
      // A learning cell is named in a view, too: without it the group has one member less.
      for (const state of cells.values()) if (state !== 'lost') heldCount += 1;
      heldCount += retained?.replicas.length ?? 0;
    }
    if (heldCount < this.#progress.heldCount) {
      this.#progress = { heldCount, phaseCount, sinceMs: out.now, phaseMs: out.now };
    } else if (phaseCount < this.#progress.phaseCount) {
      this.#progress = { ...this.#progress, phaseCount, phaseMs: out.now };
    }
    // If other peers finish its old proposals, these may name it the owner of more cells.
    this.#steward.settle(out);
    const isSure = this.#changer.isIdle && this.#changer.unsettledSlots().length === 0;
    const isTaken = heldCount === 0 && isSure;
    const isComplete = isTaken && !this.#ports.isNeeded();
    // Coming back for the sake of a transaction would disturb all peers, so it rather waits for the outcome.
    const patienceMs = config.drainMs * (isTaken ? NEEDED_FACTOR : 1);
    const idleMs = out.now - Math.max(this.#progress.phaseMs, this.sentMs);
    const isStuck = !this.#ports.isConnected() || idleMs >= patienceMs;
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

/** How many of the promise, the acceptance and the choice of the next view are yet to come. */
function phasesLeft({ promised, accepted }: Slot): number {
  if (accepted) return 1;
  return promised ? 2 : 3;
}
