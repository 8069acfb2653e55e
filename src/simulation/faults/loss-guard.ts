import type { PeerId } from '../../core/kernel/machine.ts';
import type { View } from '../../core/replication/views/view.ts';
import type { ReplicaWatch } from '../checkers/replica-watch.ts';
import type { SimulatedPeer, Simulation } from '../world/simulation.ts';

/**
 * Decides which peers may be lost for good without loss of data: for every slot, a majority of the cells of its
 * newest view must have the data durably, at peers that are alive or will return. A majority of the remaining cells
 * then still intersects every majority that ever promised, accepted or stored anything.
 */
export class LossGuard {
  readonly #sim: Simulation;
  readonly #watch: ReplicaWatch;
  readonly #lost = new Set<SimulatedPeer>();
  readonly #leaving = new Set<SimulatedPeer>();

  constructor(sim: Simulation, watch: ReplicaWatch) {
    this.#sim = sim;
    this.#watch = watch;
  }

  get lostCount(): number {
    return this.#lost.size;
  }

  /** Whether everything would survive the loss of this peer and its store. */
  canLose(host: SimulatedPeer): boolean {
    if (this.#lost.has(host)) return true;
    // Its last proposal may still be chosen when it is gone.
    if (host.peer?.keeper?.isChanging === true) return false;
    for (const slot of this.#watch.slots) {
      const view = this.#watch.newestView(slot);
      if (!view) continue;
      let heldCount = 0;
      view.owners.forEach((owner, replica) => {
        const other = this.#sim.hosts.get(owner);
        if (!other || other === host || !this.#isLasting(other)) return;
        const kept = this.#watch.durable(other, slot);
        const state = kept?.view.epoch === view.epoch ? kept.cells.get(replica) : undefined;
        if (state === 'active' || state === 'frozen') heldCount += 1;
      });
      if (2 * heldCount <= view.owners.length) return false;
      if (!this.#proposals(slot, view).every(owners => this.#isMajorityLeft(owners, host))) {
        return false;
      }
    }
    return true;
  }

  /** Owners that any peer has accepted for the next epoch: they may have been chosen by now. */
  #proposals(slot: number, view: View): (readonly PeerId[])[] {
    const proposals: (readonly PeerId[])[] = [];
    for (const host of this.#sim.hosts.values()) {
      if (this.#lost.has(host)) continue;
      for (const kept of [host.peer?.keeper?.slot(slot), this.#watch.durable(host, slot)]) {
        const isOfView = kept?.view.epoch === view.epoch;
        if (isOfView && kept.accepted) proposals.push(kept.accepted.proposal.owners);
      }
    }
    return proposals;
  }

  #isMajorityLeft(owners: readonly PeerId[], without: SimulatedPeer): boolean {
    const left = owners.filter(owner => {
      const other = this.#sim.hosts.get(owner);
      return other !== undefined && other !== without && this.#isLasting(other);
    });
    return 2 * left.length > owners.length;
  }

  #isLasting(host: SimulatedPeer): boolean {
    return !this.#lost.has(host) && !this.#leaving.has(host);
  }

  /** The peer is about to leave: other peers must not rely on it, but may need its data until then. */
  leave(host: SimulatedPeer): void {
    this.#leaving.add(host);
  }

  /** The peer is lost, and no longer counts. */
  lose(host: SimulatedPeer): void {
    this.#lost.add(host);
  }

  /** The peer has returned with the remaining data of its store. */
  regain(host: SimulatedPeer): void {
    this.#lost.delete(host);
  }
}
