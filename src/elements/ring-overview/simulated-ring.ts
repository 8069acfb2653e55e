import type { RingSnapshot, RingStatus } from '../../api/monitoring/snapshot.ts';
import { peerSnapshot } from '../../api/monitoring/take-snapshot.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { CommitTrace } from '../../core/transaction/transaction-contract.ts';
import type { TransactionSource } from '../ring-transaction/transaction-source.ts';
import type { SimulatedPeer, Simulation } from '../../simulation/world/simulation.ts';
import type { OverviewPeer, RingOverview, RingSource } from './ring-source.ts';

/** How much virtual time the end of a suspicion is shown. */
const CLEARED_MS = 1_500;

type CommitListener = (event: { readonly commit: CommitTrace }) => void;

/**
 * Lets a `<ring-view>` draw a simulation: `view.source = new SimulatedRing(simulation)`; and a `<ring-transaction>`
 * the commits of all its peers. It reports a change once after each run of virtual time, however much has changed.
 */
export class SimulatedRing implements RingSource, TransactionSource {
  readonly #simulation: Simulation;
  readonly #listeners = new Set<() => void>();
  readonly #commitListeners = new Set<CommitListener>();
  readonly #clearedMs = new Map<PeerId, number>();
  #isChangeDue = false;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    simulation.onStep.push(() => this.changed());
    simulation.onEvent.push((_, event) => {
      if (event.type === 'detector.alive') this.#clearedMs.set(event.peer, simulation.nowMs);
      if (event.type !== 'transaction.traced') return;
      for (const listener of this.#commitListeners) listener({ commit: event.trace });
    });
  }

  /** Reports a change that happens between two steps, such as a crash. */
  changed(): void {
    if (this.#isChangeDue) return;
    this.#isChangeDue = true;
    queueMicrotask(() => {
      this.#isChangeDue = false;
      for (const listener of this.#listeners) listener();
    });
  }

  on(type: 'ringchange', listener: () => void): () => void;
  on(type: 'transaction', listener: CommitListener): () => void;
  on(type: 'ringchange' | 'transaction', listener: CommitListener & (() => void)): () => void {
    const listeners = type === 'transaction' ? this.#commitListeners : this.#listeners;
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }

  snapshot(): RingOverview {
    for (const [peer, sinceMs] of this.#clearedMs) {
      if (this.#simulation.nowMs - sinceMs > CLEARED_MS) this.#clearedMs.delete(peer);
    }
    return { peers: this.#simulation.livePeers.flatMap(host => this.#overviewPeer(host) ?? []) };
  }

  inspect(id: PeerId): RingSnapshot | null {
    const host = this.#simulation.hosts.get(id);
    if (!host?.peer) return null;
    return peerSnapshot(host.peer, {
      network: 'simulation',
      status: statusOf(host),
      members: [],
      hosted: [],
      platform: { storage: 'memory', hasWebLocks: false },
      store: {
        kind: 'memory',
        isPersistent: false,
        usageBytes: null,
        quotaBytes: null,
        isFull: false,
      },
      counters: Object.fromEntries(host.peer.counters),
    });
  }

  nameOf(id: PeerId): string {
    const host = this.#simulation.hosts.get(id);
    return host ? String(host.number) : id;
  }

  #overviewPeer(host: SimulatedPeer): OverviewPeer | null {
    const { peer } = host;
    if (!peer) return null;
    const { state, merger } = peer.ring;
    const { standing } = state;
    // A peer without a place yet has no position.
    if (standing === 'idle' || standing === 'joining') return null;
    return {
      ref: state.self,
      name: this.nameOf(host.id),
      isOnRing: state.isOnRing,
      successors: state.isOnRing ? state.successors : [],
      pred: state.isOnRing ? state.pred : null,
      suspected: peer.detector.suspected,
      passive: merger.passive.map(({ ref }) => ref),
      mergingWith: merger.merging?.with ?? null,
      isPaused: this.#simulation.isPaused(host),
      isCleared: this.#clearedMs.has(host.id),
      side: this.#simulation.sideOf(host),
    };
  }
}

function statusOf({ peer }: SimulatedPeer): RingStatus {
  const state = peer?.ring.state;
  switch (state?.standing) {
    case 'member':
      return state.isAlone ? 'alone' : 'joined';
    case 'isolated':
      return 'isolated';
    case 'leaving':
    case 'handedOver':
    case 'gone':
      return 'left';
    default:
      return 'joining';
  }
}
