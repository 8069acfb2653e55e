import type { PeerId } from '../../core/kernel/machine.ts';
import { CALL_PAUSE_MS, CALLING_MS, HEAD_START_MS } from '../../runtime/tunnel/tunnel-calls.ts';
import { laneFrom, type LinkLayer } from './link-layer.ts';
import type { PeerRun } from './peer-run.ts';
import type { WorldParts } from './world-parts.ts';

/** A call opens two websockets, and its greeting follows. */
const CALL_DELAYS = 8;

export interface TunnelWorld {
  readonly runs: ReadonlyMap<PeerId, PeerRun>;
  readonly links: LinkLayer;
  /** Opens a link, which is a tunnel if the two need one. */
  open(a: PeerRun, b: PeerRun): void;
  /** Tells both ends of their current link. */
  announce(a: PeerRun, b: PeerRun): void;
}

/** Tunnels through the signaling server. Only browsers whose WebRTC is blocked get them. */
export class SimulatedTunnels {
  readonly #parts: WorldParts;
  readonly #world: TunnelWorld;
  readonly #blocked = new Set<string>();
  readonly #calling = new WeakMap<PeerRun, Set<PeerId>>();

  constructor(parts: WorldParts, world: TunnelWorld) {
    this.#parts = parts;
    this.#world = world;
  }

  /** Whether WebRTC between the two is blocked. */
  areNeeded(a: PeerRun, b: PeerRun): boolean {
    if (this.#blocked.size === 0) return false;
    const one = browserOf(a);
    const other = browserOf(b);
    return one !== other && (this.#blocked.has(one) || this.#blocked.has(other));
  }

  setBlocked(browser: string, isBlocked: boolean): void {
    const { links, announce } = this.#world;
    if (isBlocked) this.#blocked.add(browser);
    else this.#blocked.delete(browser);
    for (const [run, other] of this.#tunnels()) {
      if (!this.areNeeded(run, other) && links.resume(run, other)) announce(run, other);
    }
    links.refresh(this.#runs);
  }

  onServerStopped(): void {
    for (const [run, other] of this.#tunnels()) {
      this.#world.links.drop(run, other);
      this.call(run, other.id);
      this.call(other, run.id);
    }
  }

  /** Calls a peer until it has a working link, or the time is up. */
  call(run: PeerRun, peer: PeerId, { hasHeadStart = false } = {}): void {
    const calling = this.#calling.get(run) ?? new Set();
    if (this.#blocked.size === 0 || calling.has(peer)) return;
    this.#calling.set(run, calling.add(peer));
    const { time, network } = this.#parts;
    const untilMs = time.now() + CALLING_MS;
    const attempt = (): void => {
      const isMissing = !run.links.has(peer) || run.peer.detector.isSuspected(peer);
      if (run.isOver || !isMissing || time.now() > untilMs) return void calling.delete(peer);
      const other = this.#runs.find(({ id }) => id === peer);
      time.after(other ? CALL_DELAYS * network.delayMs(run, other) : 0, () => {
        if (other && this.#canOpen(run, other)) this.#world.open(run, other);
        time.after(CALL_PAUSE_MS, attempt);
      });
    };
    const isUsing = [...run.links.values()].some(({ isTunnel }) => isTunnel);
    time.after(hasHeadStart && !isUsing ? HEAD_START_MS : 0, attempt);
  }

  #canOpen(a: PeerRun, b: PeerRun): boolean {
    const { time, network, signaling } = this.#parts;
    const areAwake = [a, b].every(run => !run.isOver && run.pausedUntilMs <= time.now());
    return areAwake && this.areNeeded(a, b) && signaling.listsMembers && network.canOpen(a, b);
  }

  get #runs(): PeerRun[] {
    const runs = [...this.#world.runs.values()].flatMap(run => [run, run.vault ?? []].flat());
    return runs.filter(({ isOver }) => !isOver);
  }

  #tunnels(): (readonly [PeerRun, PeerRun])[] {
    return this.#runs.flatMap(run =>
      [...run.links.values()]
        .filter(({ isTunnel }) => isTunnel)
        .map(link => [run, laneFrom(link, run).to as PeerRun] as const),
    );
  }
}

function browserOf(run: PeerRun): string {
  return (run.runner ?? run).host.profile.browser;
}
