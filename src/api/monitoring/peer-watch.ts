import { onAbort } from '../../runtime/abort.ts';
import { inMicrotask } from '../../runtime/microtask.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import type { Id } from '../../core/kernel/identifier.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { PeerEvent, PeerOp, PeerResult } from '../../core/peer/contract.ts';
import { checkFunction, checkPeerId } from '../arguments.ts';
import type { Environment } from '../platform/environment.ts';
import type { CallOptions } from '../options.ts';

/**
 * `alive`: the peer answers. `suspected`: it does not answer now. `gone`: its tab has closed or left, or it has not
 * answered for ten seconds. `restarted`: it answers in a new run, and has lost what it held in memory.
 */
export type PeerState = 'alive' | 'suspected' | 'gone' | 'restarted';

/** A change in the state of a watched peer. */
export interface PeerChange {
  readonly peer: PeerId;
  readonly state: PeerState;
  /** The number of the peer's latest run that has answered; null if none has. */
  readonly incarnation: number | null;
}

/** Called with the first known state of a watched peer, and with every change. */
export type PeerListener = (change: PeerChange) => void;

export interface WatchPeerOptions {
  /** Stops watching, like the function that `watchPeer` returns. */
  readonly signal?: AbortSignal;
}

export interface PeerWatchPorts {
  readonly environment: Environment;
  call(op: PeerOp, options: CallOptions): Promise<PeerResult>;
  /** The current setting. A tab that accepts later suspicions of its neighbours also probes less often. */
  heartbeatMs(): number;
  /** False while this peer joins or is paused: then the silence of others means nothing. */
  isRunning(): boolean;
}

const WATCH_COUNT_MAX = 256;

const PROBE_INTERVAL_MS = 1_000;
const GONE_PROBE_INTERVAL_MS = 3_000;
const PROBE_TIMEOUT_MS = 2_000;
/** Longer than the directory waits for a point that does not answer. */
const LOCATE_TIMEOUT_MS = 5_000;
const GONE_AFTER_MS = 10_000;

/** Implements `Tabring.watchPeer`. All listeners of one peer share its probes. */
export class PeerWatches {
  readonly #ports: PeerWatchPorts;
  readonly #watches = new Map<PeerId, Watch>();

  constructor(ports: PeerWatchPorts) {
    this.#ports = ports;
  }

  add(peer: PeerId, listener: PeerListener, { signal }: WatchPeerOptions): () => void {
    checkPeerId(peer);
    checkFunction('listener', listener);
    if (signal?.aborted) return () => undefined;
    if (!this.#watches.has(peer) && this.#watches.size >= WATCH_COUNT_MAX) {
      throw new TabringError('busy', `a tab can watch at most ${WATCH_COUNT_MAX} peers`);
    }
    const watch = this.#watches.get(peer) ?? new Watch(peer, this.#ports);
    this.#watches.set(peer, watch);
    const subscriber: Subscriber = { listener, hasHeard: false };
    watch.subscribers.add(subscriber);
    if (watch.subscribers.size === 1) void watch.probe();
    else inMicrotask(() => watch.greet(subscriber));
    const stop = (): void => {
      stopListening();
      if (!watch.subscribers.delete(subscriber) || watch.subscribers.size > 0) return;
      watch.cancel();
      this.#watches.delete(peer);
    };
    const stopListening = onAbort(signal, stop);
    return stop;
  }

  /** A link tells of a change sooner than the next probe would. */
  onEvent(event: PeerEvent): void {
    if (event.type === 'link.up' || event.type === 'detector.alive') {
      void this.#watches.get(event.peer)?.probe();
    } else if (event.type === 'detector.suspect') {
      this.#watches.get(event.peer)?.onSilence(event.isCertain);
    } else if (event.type === 'link.down' && event.isCertain) {
      this.#watches.get(event.peer)?.onRunEnded(event.incarnation);
    }
  }

  onLeft(): void {
    for (const watch of this.#watches.values()) {
      watch.subscribers.clear();
      watch.cancel();
    }
    this.#watches.clear();
  }
}

type Subscriber = { readonly listener: PeerListener; hasHeard: boolean };

/**
 * Probes one peer by looking up its own position. That needs no link, every release answers it, and the answer names
 * the peer's run. The adopted peer of a closed tab passes the lookup on, so it does not count as alive.
 */
class Watch {
  readonly subscribers = new Set<Subscriber>();
  readonly #peer: PeerId;
  readonly #ports: PeerWatchPorts;
  #state: Exclude<PeerState, 'restarted'> | null = null;
  #incarnation: number | null = null;
  #position: Id | null = null;
  #locating: Promise<void> | null = null;
  #silentSinceMs: number | null = null;
  /** Generation counter: the result of a probe that began before the latest news is ignored. */
  #generation = 0;
  #cancelTimer = (): void => undefined;

  constructor(peer: PeerId, ports: PeerWatchPorts) {
    this.#peer = peer;
    this.#ports = ports;
  }

  cancel(): void {
    this.#generation += 1;
    this.#cancelTimer();
  }

  async probe(): Promise<void> {
    this.cancel();
    const generation = this.#generation;
    if (this.#position === null) await this.#locate();
    const key = this.#position;
    const found =
      key === null
        ? null
        : await this.#call({ type: 'lookup', key, needsHandlers: true }, PROBE_TIMEOUT_MS);
    if (generation !== this.#generation) return;
    if (found?.type === 'found' && found.owner.peer === this.#peer) {
      return this.#onAnswer(found.owner.incarnation);
    }
    if (key !== null) void this.#locate(); // It may have taken another position.
    if (this.#ports.isRunning()) return this.onSilence(false);
    this.#silentSinceMs = null;
    this.#probeLater();
  }

  onRunEnded(incarnation: number): void {
    if (incarnation >= (this.#incarnation ?? 0)) this.onSilence(true);
  }

  onSilence(isCertain: boolean): void {
    const nowMs = this.#ports.environment.now();
    this.#silentSinceMs ??= nowMs;
    const isGone = this.#state === 'gone' || nowMs - this.#silentSinceMs >= GONE_AFTER_MS;
    this.#enter(isCertain || isGone ? 'gone' : 'suspected');
  }

  /** Tells a later listener the state that is known already. */
  greet(subscriber: Subscriber): void {
    if (this.#state && !subscriber.hasHeard) this.#tell(subscriber, this.#state);
  }

  #onAnswer(incarnation: number): void {
    const former = this.#incarnation ?? incarnation;
    this.#incarnation = Math.max(former, incarnation);
    this.#silentSinceMs = null;
    this.#enter('alive', incarnation > former);
  }

  #enter(state: Exclude<PeerState, 'restarted'>, hasRestarted = false): void {
    const isChange = hasRestarted || state !== this.#state;
    this.#state = state;
    this.#probeLater(); // Before the listeners, which may stop the watch.
    for (const subscriber of isChange ? [...this.subscribers] : []) {
      this.#tell(subscriber, hasRestarted ? 'restarted' : state);
    }
  }

  #tell(subscriber: Subscriber, state: PeerState): void {
    if (!this.subscribers.has(subscriber)) return;
    subscriber.hasHeard = true;
    try {
      subscriber.listener({ peer: this.#peer, state, incarnation: this.#incarnation });
    } catch (error) {
      this.#ports.environment.reportError(error); // As for event listeners: the others are still called.
    }
  }

  #probeLater(): void {
    this.cancel();
    const delayMsMin = this.#state === 'gone' ? GONE_PROBE_INTERVAL_MS : PROBE_INTERVAL_MS;
    const delayMs = Math.max(delayMsMin, 2 * this.#ports.heartbeatMs());
    this.#cancelTimer = this.#ports.environment.after(delayMs, () => void this.probe());
  }

  #locate(): Promise<void> {
    const op: PeerOp = { type: 'resolve', peer: this.#peer };
    this.#locating ??= this.#call(op, LOCATE_TIMEOUT_MS).then(result => {
      this.#locating = null;
      if (result?.type === 'resolved' && result.ref) this.#position = result.ref.position;
    });
    return this.#locating;
  }

  /** Null if there was no answer. */
  async #call(op: PeerOp, timeoutMs: number): Promise<PeerResult | null> {
    try {
      return await this.#ports.call(op, { timeoutMs });
    } catch (error) {
      if (error instanceof TabringError) return null;
      throw error;
    }
  }
}
