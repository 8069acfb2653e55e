import type { PlacementOption } from '../../core/ring/traits.ts';
import { SPACE } from '../../core/kernel/identifier.ts';
import { unreachable, type PeerId } from '../../core/kernel/machine.ts';
import type { Fault, FaultPlan, Neighbour, Place } from './fault-plan.ts';
import type { LossGuard } from './loss-guard.ts';
import { Random } from '../world/random.ts';
import type { CrashedWrites } from '../world/simulated-disk.ts';
import type { SimulatedPeer, Simulation } from '../world/simulation.ts';

/** Pause before a loss is tried again that the data would not have survived. */
const SAFETY_RETRY_MS = 500;

/** How long a crash during writes waits for a write. */
const WRITES_MS_MAX = 5_000;

/** Maximum number of records that become unreadable at once. */
const DAMAGE_COUNT_MAX = 4;

const REGAIN_POLL_MS = 100;

/**
 * Applies a fault plan to a simulation. Faults without a target are skipped and counted: the peer may be down, or
 * have no such link.
 *
 * With a `LossGuard` no data is lost that has to survive: a `loss` waits until it is safe. If another fault would
 * remove a store while that is not safe, the peer returns with its store instead, at the latest when all faults end.
 */
export class FaultPlayer {
  readonly #sim: Simulation;
  /** The current peer of each place. */
  readonly #places = new Map<Place, SimulatedPeer>();
  readonly #counts = new Map<Fault['kind'], number>();
  /** Actions at the end of each fault; `mend` runs them at once. */
  readonly #pending = new Set<() => void>();
  readonly #guard: LossGuard | null;
  /** Peers that crash at their next write, with the action that crashes them. */
  readonly #armed = new Map<SimulatedPeer, () => void>();
  /** New peers ask for the same placement as the first one. */
  readonly #placement: PlacementOption;
  #skippedCount = 0;
  #slownessCount = 0;
  #healCount = 0;
  #isMended = false;

  /** `hosts` take the places 1, 2, … in order. */
  constructor(sim: Simulation, hosts: readonly SimulatedPeer[], guard: LossGuard | null = null) {
    this.#sim = sim;
    this.#guard = guard;
    this.#placement = hosts[0]?.profile.placement ?? 'spread';
    sim.onStep.push(host => {
      if (this.#armed.size > 0 && sim.isWriting(host)) this.#armed.get(host)?.();
    });
    hosts.forEach((host, i) => this.#places.set(i + 1, host));
  }

  /** Number of applied faults by kind. */
  get counts(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#counts);
  }

  get skippedCount(): number {
    return this.#skippedCount;
  }

  /** Schedules the faults of a plan, starting now. */
  play(plan: FaultPlan): void {
    for (const fault of plan) this.#sim.after(fault.atMs, () => this.#try(fault));
  }

  #try(fault: Fault): void {
    if (this.#isMended) return; // The storm ended before its plan.
    if (fault.kind === 'loss') {
      const host = this.#at(fault.place);
      if (host && !this.#canLose(host)) {
        return this.#sim.after(SAFETY_RETRY_MS, () => this.#try(fault));
      }
    }
    if (this.#happen(fault)) {
      this.#counts.set(fault.kind, (this.#counts.get(fault.kind) ?? 0) + 1);
    } else {
      this.#skippedCount += 1;
    }
  }

  /**
   * Ends the storm: no more faults begin, all faults that can end do so, and all peers that were to return are
   * restarted. Clock rates stay as they are.
   */
  mend(): void {
    this.#isMended = true;
    for (const happening of this.#pending) happening();
    this.#healCount += 1;
    this.#sim.heal();
    this.#sim.setSlowness(1);
    for (const host of this.#sim.livePeers) this.#sim.pause(host, 0);
    for (const host of this.#sim.hosts.values()) host.store.isFull = false;
    this.#armed.clear();
  }

  /** Applies a fault. Returns false when there is no target. */
  #happen(fault: Fault): boolean {
    const sim = this.#sim;
    switch (fault.kind) {
      case 'partition':
        return this.#partition(fault);
      case 'rift': {
        const [one = [], two = []] = fault.places.map(places =>
          places.map(place => this.#at(place)?.id).filter(id => id !== undefined),
        );
        if (one.length === 0 || two.length === 0) return false;
        this.#cut(one, two, false, fault.forMs);
        return true;
      }
      case 'flash':
        for (let i = 0; i < fault.count; i++) this.#addPeerAt(this.#places.size + 1);
        return true;
      case 'latency': {
        sim.setSlowness(fault.factor);
        const turn = ++this.#slownessCount;
        sim.after(fault.forMs, () => {
          if (turn === this.#slownessCount) sim.setSlowness(1);
        });
        return true;
      }
      default: {
        const host = this.#at(fault.place);
        return host !== null && this.#befall(host, fault);
      }
    }
  }

  /** Applies a fault to the live peer at its place. Returns false when it has no effect. */
  #befall(host: SimulatedPeer, fault: Extract<Fault, { place: Place }>): boolean {
    const sim = this.#sim;
    switch (fault.kind) {
      case 'crash':
        this.#crash(host, fault);
        return true;
      case 'pause':
        sim.pause(host, fault.forMs);
        return true;
      case 'churn':
        this.#churn(host, fault);
        return true;
      case 'drift':
        sim.setClockRate(host, fault.rate);
        return true;
      case 'loss':
        this.#lose(host);
        this.#later(fault.pauseMs, () => this.#addPeerAt(fault.place));
        return true;
      case 'disk':
        return this.#disk(host, fault);
      case 'suspect': {
        const other = this.#neighbour(host, fault.whom);
        return other !== null && sim.suspect(host, other.id, fault.forMs);
      }
      case 'link': {
        const other = this.#neighbour(host, fault.whom);
        if (!other) return false;
        return fault.how === 'drop' ? sim.dropLink(host, other) : sim.loseLink(host, other);
      }
      case 'block': {
        const other = this.#neighbour(host, fault.whom);
        if (other) this.#cut([host.id], [other.id], fault.isOneWay, fault.forMs);
        return other !== null;
      }
      default:
        return unreachable(fault);
    }
  }

  #addPeerAt(place: Place): void {
    this.#places.set(place, this.#sim.addPeer({ placement: this.#placement }));
  }

  /** Runs an action once: at its time, or when all faults end. */
  #later(delayMs: number, happening: () => void): void {
    const once = (): void => {
      if (this.#pending.delete(once)) happening();
    };
    this.#pending.add(once);
    if (delayMs !== Infinity) this.#sim.after(delayMs, once);
  }

  #at(place: Place): SimulatedPeer | null {
    const host = this.#places.get(place);
    return host?.peer ? host : null;
  }

  #crash(host: SimulatedPeer, { place, downMs, isWiped }: Fault & { kind: 'crash' }): void {
    this.#sim.crash(host);
    if (downMs === null && !this.#guard) return this.#sim.abandon(host);
    this.#later(downMs ?? Infinity, () => {
      if (host.peer) return; // The end of another fault has restarted it.
      // Another peer may have its position by now, if it was leaving: then it returns with its remaining data.
      if (!isWiped || !this.#canLose(host)) return this.#sim.restart(host);
      this.#lose(host);
      if (this.#places.get(place) === host) this.#addPeerAt(place);
    });
  }

  #churn(host: SimulatedPeer, { place, how, pauseMs }: Fault & { kind: 'churn' }): void {
    const isLost = how === 'leave' || this.#canLose(host);
    this.#sim[how](host);
    // A leaving peer no longer counts as a reliable owner, even if it does not finish leaving.
    if (how === 'leave') this.#guard?.leave(host);
    else if (isLost) this.#guard?.lose(host);
    if (!this.#guard) this.#sim.abandon(host);
    if (pauseMs === null && isLost) return;
    this.#later(pauseMs ?? Infinity, () => {
      if (isLost) this.#addPeerAt(place);
      else this.#sim.restart(host);
    });
  }

  #canLose(host: SimulatedPeer): boolean {
    return this.#guard?.canLose(host) ?? true;
  }

  #lose(host: SimulatedPeer): void {
    this.#guard?.lose(host);
    this.#sim.destroy(host);
  }

  #disk(host: SimulatedPeer, { how, forMs }: Fault & { kind: 'disk' }): boolean {
    if (how === 'full') {
      host.store.isFull = true;
      host.store.hasReserve = true;
      this.#later(forMs, () => (host.store.isFull = false));
      return true;
    }
    if (this.#armed.has(host)) return false;
    const strike = (): void => {
      if (!this.#armed.delete(host)) return;
      // Deferred, because steps are never interrupted.
      this.#sim.after(0, () => this.#crashDisk(host, how, forMs));
    };
    this.#armed.set(host, strike);
    this.#sim.after(WRITES_MS_MAX, strike);
    return true;
  }

  #crashDisk(host: SimulatedPeer, how: 'prefix' | 'torn' | 'damage', forMs: number): void {
    if (!host.peer) return;
    // Unreadable records are lost cells, which is like a lost peer until other owners have replaced them.
    const isSafe = how === 'prefix' || this.#canLose(host);
    const writes: CrashedWrites = how === 'torn' && isSafe ? 'torn' : 'prefix';
    this.#sim.crash(host, writes);
    const { random } = this.#sim;
    if (how === 'damage' && isSafe) {
      host.store.damageAny(random, 1 + random.below(DAMAGE_COUNT_MAX), random.next() < 0.1);
    }
    if (how !== 'prefix' && isSafe) this.#guard?.lose(host);
    this.#later(forMs, () => {
      if (host.peer) return;
      this.#sim.restart(host);
      this.#regain(host);
    });
  }

  /** An application opens its store later. Until then the guard would count the store's lost cells as present. */
  #regain(host: SimulatedPeer): void {
    if (host.peer) return this.#guard?.regain(host);
    if (this.#sim.hosts.has(host.id)) this.#sim.after(REGAIN_POLL_MS, () => this.#regain(host));
  }

  #partition(fault: Fault & { kind: 'partition' }): boolean {
    const hosts = [...this.#sim.hosts.values()];
    const turned = (fault.salt / 2 ** 31) * SPACE;
    const isFirst = (host: SimulatedPeer): boolean => {
      const position = host.peer?.ring.state.self.position ?? 0;
      if (fault.by === 'position') return (position + turned) % SPACE < fault.share * SPACE;
      return new Random(fault.salt + host.number).next() < fault.share;
    };
    const ids = (list: readonly SimulatedPeer[]): PeerId[] => list.map(({ id }) => id);
    const sides = [hosts.filter(isFirst), hosts.filter(host => !isFirst(host))];
    if (sides.some(side => side.every(({ peer }) => peer === null))) return false;
    this.#sim.partition(sides.map(ids));
    const turn = ++this.#healCount;
    this.#sim.after(fault.forMs, () => {
      if (turn === this.#healCount) this.#sim.heal();
    });
    return true;
  }

  #cut(one: readonly PeerId[], two: readonly PeerId[], isOneWay: boolean, forMs: number): void {
    const each = (how: 'block' | 'unblock'): void => {
      for (const from of one) {
        for (const to of two) {
          this.#sim[how](from, to);
          if (!isOneWay) this.#sim[how](to, from);
        }
      }
    };
    each('block');
    this.#later(forMs, () => each('unblock'));
  }

  #neighbour(host: SimulatedPeer, whom: Neighbour): SimulatedPeer | null {
    const peer = host.peer;
    if (!peer) return null;
    const open = [...peer.links.openLinks.keys()];
    const id =
      whom === 'any' ? open[this.#sim.random.below(open.length)] : peer.ring.state[whom].peer;
    const other = id === undefined ? undefined : this.#sim.hosts.get(id);
    return other && other !== host && other.peer ? other : null;
  }
}
