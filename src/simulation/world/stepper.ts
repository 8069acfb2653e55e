import type { PeerId, SessionId } from '../../core/kernel/machine.ts';
import type { PeerEffect, PeerEvent, PeerInput } from '../../core/peer/contract.ts';
import {
  decodeMessage,
  encodeMessage,
  isBulk,
  isOfLaterRelease,
  isStrange,
  type PeerMessage,
} from '../../core/peer/protocol.ts';
import { BusyPages } from './busy-pages.ts';
import { Dialings } from './dialing.ts';
import { IndexedSet } from './indexed-set.ts';
import { LinkLayer } from './link-layer.ts';
import type { PeerRun } from './peer-run.ts';
import { SimulatedTunnels } from './simulated-tunnels.ts';
import type { Timeline } from './timeline.ts';
import { TraceHash } from './trace-hash.ts';
import { TrafficMeter } from './traffic-meter.ts';
import type { WorldParts } from './world-parts.ts';

/** Passes inputs to running peers, and carries out the effects of their steps. */
export class Stepper {
  readonly links: LinkLayer;
  readonly tunnels: SimulatedTunnels;
  /** Null if processors are infinitely fast. */
  readonly busy: BusyPages | null;
  /** The runs that had a place on a ring after their last step. */
  readonly members = new IndexedSet<PeerRun>();
  readonly trace = new TraceHash();
  eventCount = 0;
  readonly #parts: WorldParts;
  readonly #time: Timeline;
  readonly #dialings: Dialings;
  readonly #onEvent: (run: PeerRun, event: PeerEvent) => void;
  #nextTimer = 1;

  constructor(
    parts: WorldParts,
    runs: ReadonlyMap<PeerId, PeerRun>,
    onEvent: (run: PeerRun, event: PeerEvent) => void,
  ) {
    const { sim, options, time, network, bandwidth } = parts;
    const { now, at, after } = time;
    this.#parts = parts;
    this.#time = time;
    this.#onEvent = onEvent;
    this.links = new LinkLayer(network, {
      now,
      at,
      bandwidth,
      // All link ends are `PeerRun`s, because this simulation has created them.
      step: (end, input) => this.step(end as PeerRun, input),
      needsTunnel: (a, b) => this.tunnels.areNeeded(a as PeerRun, b as PeerRun),
      onLinkFailed: () => sim.onLinkFailed.forEach(listener => listener()),
    });
    this.tunnels = new SimulatedTunnels(parts, {
      runs,
      links: this.links,
      open: (a, b) => this.open(a, b, null),
      announce: (a, b) => this.#announce(a, b, null),
    });
    this.busy = options.processors
      ? new BusyPages(options.processors, {
          now,
          after,
          take: (run, input) => this.#take(run, input),
          carryOut: (run, effects) => this.#end(run, effects),
          send: (run, to, frame) => this.links.send(run, to, frame),
        })
      : null;
    this.#dialings = new Dialings(network, {
      now,
      after,
      step: (run, input) => this.step(run, input),
      needsTunnel: (a, b) => this.tunnels.areNeeded(a, b),
      open: (a, b, session) => this.open(a, b, session),
    });
  }

  /** Passes an input to the peer, unless it is paused: then the input waits. */
  step(run: PeerRun, input: PeerInput): void {
    if (run.isOver) return;
    if (run.pausedUntilMs > this.#time.now() || run.backlog.length > 0) {
      run.backlog.push(input);
      return;
    }
    this.#stepSoon(run, input);
  }

  /** Makes a step: at once if processors are infinitely fast, otherwise when the page is free. */
  #stepSoon(run: PeerRun, input: PeerInput): void {
    if (this.busy && run.process) this.busy.step(run, run.process, input);
    else this.stepAwake(run, input);
  }

  /** Passes on the inputs that have waited during a pause. */
  wake(run: PeerRun): void {
    if (run.pausedUntilMs > this.#time.now()) return; // The peer was paused again, for longer.
    const backlog = run.backlog;
    // Inputs caused by the peer's own steps come after those that wait.
    for (let i = 0; i < backlog.length; i++) {
      if (run.isOver || run.pausedUntilMs > this.#time.now()) {
        run.backlog = backlog.slice(i);
        return;
      }
      this.#stepSoon(run, backlog[i] as PeerInput);
    }
    run.backlog = [];
    if (run.vault) this.wake(run.vault);
  }

  stepAwake(run: PeerRun, input: PeerInput): void {
    this.#end(run, this.#begin(run, input));
  }

  /** Passes an input to the peer; null when the page has been paused since: then the input waits. */
  #take(run: PeerRun, input: PeerInput): readonly PeerEffect[] | null {
    if (run.pausedUntilMs <= this.#time.now()) return this.#begin(run, input);
    run.backlog.push(input);
    return null;
  }

  #begin(run: PeerRun, input: PeerInput): readonly PeerEffect[] {
    this.eventCount += 1;
    this.trace.add(this.#time.now(), run.number, input);
    run.owner?.meter.onInput(input);
    return run.peer.step(input);
  }

  #end(run: PeerRun, effects: readonly PeerEffect[]): void {
    if (run.isOver) return;
    this.carryOut(run, effects);
    if (run.runner) return; // The signaling server does not list the peer of a vault.
    if (!run.isOver && run.peer.ring.state.standing === 'member') this.members.add(run);
    else this.members.delete(run);
    for (const check of this.#parts.sim.onStep) check(run.host);
  }

  carryOut(run: PeerRun, effects: readonly PeerEffect[]): void {
    for (const effect of effects) this.#apply(run, effect);
  }

  #apply(run: PeerRun, effect: PeerEffect): void {
    switch (effect.type) {
      case 'send':
        return run.disk.send(effect.to, effect.message, effect.hold);
      case 'setTimer':
        return this.#setTimer(run, effect.name, effect.delayMs);
      case 'clearTimer':
        return void run.timers.delete(effect.name);
      case 'persist':
        return run.disk.persist(effect.changes, effect.durability);
      case 'read':
        return run.disk.readValue(effect.of, bytes => this.step(run, { ...effect, bytes }));
      case 'emit':
        if (effect.event.type === 'detector.suspect') this.tunnels.call(run, effect.event.peer);
        return run.onEvent ? run.onEvent(effect.event) : this.#onEvent(run, effect.event);
      case 'dial':
        this.tunnels.call(run, effect.peer, { hasHeadStart: true });
        return this.#dialings.dial(run, effect.peer, effect.session);
      case 'signal':
        return this.#dialings.signal(run, effect.peer, effect.session, effect.data);
      case 'cancel':
        return this.#dialings.cancel(effect.session);
      case 'hangUp':
        return this.links.hangUp(run, effect.peer);
    }
  }

  #setTimer(run: PeerRun, name: string, delayMs: number): void {
    const token = this.#nextTimer++;
    run.timers.set(name, token);
    this.#time.after(this.#parts.clocks.waitMs(run.id, delayMs), () => {
      if (run.isOver || run.timers.get(name) !== token) return;
      run.timers.delete(name);
      this.step(run, { type: 'timer', name });
    });
  }

  deliver(run: PeerRun, to: PeerId, original: PeerMessage): void {
    const { sim, options, pages } = this.#parts;
    const message = options.tamper ? options.tamper(run.host, to, original) : original;
    if (!message) return;
    const from = run.host.id;
    if (to === from) {
      return this.#time.after(0, () => this.step(run, { type: 'plainMessage', from, message }));
    }
    if (run.peer.links.isRelayed(to)) {
      return this.#time.after(0, () => this.step(run, { type: 'released', to, message }));
    }
    if (!run.links.has(to)) return;
    sim.messageCount += 1;
    for (const listener of sim.onSend) listener(run.host, message);
    const sentBytes = sim.messageBytes;
    const received = this.#onTheWire(message);
    if (pages.count > 0) TrafficMeter.weigh(received, sim.messageBytes - sentBytes);
    run.owner?.meter.onSend(to, received);
    if (this.busy && run.process) {
      this.busy.send(run, run.process, to, received, sim.messageBytes - sentBytes);
    } else if (!this.links.transfer(run, to, received)) {
      const input = { type: 'plainMessage', from, message: received } as const;
      this.links.send(run, to, input, isBulk(received));
    }
  }

  #onTheWire(message: PeerMessage): PeerMessage {
    if (this.#parts.options.hasCodec === false) return message;
    const bytes = encodeMessage(message);
    this.#parts.sim.messageBytes += bytes.length;
    // Checked here and not by the receiver, which would only count malformed messages.
    const decoded = decodeMessage(bytes);
    const payload = decoded && 'payload' in decoded ? decoded.payload : null;
    const isOurs = decoded && !(payload && isStrange(payload) && !isOfLaterRelease(payload));
    if (!isOurs) {
      throw new Error(`a message that a peer sent cannot be decoded: ${JSON.stringify(message)}`);
    }
    return decoded;
  }

  open(a: PeerRun, b: PeerRun, session: SessionId | null): void {
    this.links.open(a, b);
    this.#announce(a, b, session);
  }

  #announce(a: PeerRun, b: PeerRun, session: SessionId | null): void {
    this.#up(a, b, session);
    this.#up(b, a, session);
  }

  #up(run: PeerRun, other: PeerRun, session: SessionId | null): void {
    const isInOnePage = run.runner === other || other.runner === run;
    const directKind = isInOnePage ? 'memory' : 'simulated';
    this.step(run, {
      type: 'linkUp',
      peer: other.host.id,
      session,
      incarnation: other.host.incarnation,
      kind: this.tunnels.areNeeded(run, other) ? 'tunnel' : directKind,
      ...(other.owner?.version && { version: other.owner.version }),
    });
    if (!this.#parts.options.isOneBrowser) return;
    const { id: peer, incarnation } = other.host;
    this.step(run, { type: 'evidence', peer, incarnation, evidence: 'lockHeld' });
  }
}
