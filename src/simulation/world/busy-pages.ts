import type { PeerId } from '../../core/kernel/machine.ts';
import type { PeerEffect, PeerInput } from '../../core/peer/contract.ts';
import type { PeerMessage } from '../../core/peer/protocol.ts';
import type { Bundle, PeerRun } from './peer-run.ts';
import { Processors, type Process, type ProcessorOptions } from './processors.ts';

/** Maximum size of a bundle, as between real pages. */
const BUNDLE_BYTES_MAX = 12 * 1024;
const WAIT_MS_MAX = 30;

/** What the pages need of their environment. */
export interface PageWorld {
  now(): number;
  after(delayMs: number, happening: () => void): void;
  /** Passes the input to the peer; null when the peer does not accept it now. */
  take(run: PeerRun, input: PeerInput): readonly PeerEffect[] | null;
  carryOut(run: PeerRun, effects: readonly PeerEffect[]): void;
  send(run: PeerRun, to: PeerId, frame: PeerInput): void;
}

/**
 * Peers whose steps take time, like those of real pages: inputs for a busy page wait in line, the effects of a step
 * happen at its end, and all messages due by then to one peer are sent in one frame.
 */
export class BusyPages {
  readonly #processors: Processors;
  readonly #world: PageWorld;
  /** The sizes of frames on their way. */
  readonly #bytes = new WeakMap<PeerInput, number>();

  constructor(options: ProcessorOptions, world: PageWorld) {
    this.#world = world;
    this.#processors = new Processors(options, (delayMs, go) => world.after(delayMs, go));
  }

  processOf(peerNumber: number): Process {
    return this.#processors.page(peerNumber);
  }

  /** Carries out a write of this page when the store of its machine is free. */
  write(process: Process, go: () => void): void {
    const { writeMs } = this.#processors.costs;
    const store = this.#processors.storeOf(process);
    this.#processors.submit(store, () => ({ costMs: writeMs, onEnd: go }));
  }

  step(run: PeerRun, process: Process, input: PeerInput): void {
    this.#processors.submit(process, () => {
      const effects = run.isOver ? null : this.#world.take(run, input);
      if (!effects) return null;
      const costMs = this.#costMs(input) * run.slowness;
      return { costMs, onEnd: () => this.#world.carryOut(run, effects) };
    });
  }

  send(run: PeerRun, process: Process, to: PeerId, message: PeerMessage, bytes: number): void {
    const nowMs = this.#world.now();
    const isFirst = run.outgoing.size === 0;
    const known = run.outgoing.get(to);
    if (known && known.bytes + bytes > BUNDLE_BYTES_MAX) this.#launch(run, to, known);
    const bundle = run.outgoing.get(to) ?? { messages: [], bytes: 0, sinceMs: nowMs };
    run.outgoing.set(to, bundle);
    bundle.messages.push(message);
    bundle.bytes += bytes;
    if (nowMs - bundle.sinceMs > WAIT_MS_MAX) this.#launch(run, to, bundle);
    if (isFirst) this.#processors.submit(process, () => this.#flush(run));
  }

  /** Sends all bundles at once and without cost: the last messages of a page that closes. */
  sendAll(run: PeerRun): void {
    for (const [to, bundle] of run.outgoing) this.#launch(run, to, bundle);
  }

  #flush(run: PeerRun): { costMs: number; onEnd: () => void } | null {
    const { costs } = this.#processors;
    if (run.isOver || run.outgoing.size === 0) return null;
    let costMs = 0;
    for (const { bytes } of run.outgoing.values()) {
      costMs += costs.frameMs + (costs.kibMs * bytes) / 1_024;
    }
    return { costMs: costMs * run.slowness, onEnd: () => this.sendAll(run) };
  }

  #launch(run: PeerRun, to: PeerId, { messages, bytes }: Bundle): void {
    run.outgoing.delete(to);
    if (run.isOver) return;
    const frame: PeerInput = { type: 'plainMessages', from: run.id, messages };
    this.#bytes.set(frame, bytes);
    this.#world.send(run, to, frame);
  }

  #costMs(input: PeerInput): number {
    const { frameMs, messageMs, kibMs, stepMs } = this.#processors.costs;
    if (input.type === 'plainMessage') return messageMs; // A message of the peer to itself.
    if (input.type !== 'plainMessages') return stepMs;
    const bytes = this.#bytes.get(input) ?? 0;
    return frameMs + messageMs * input.messages.length + (kibMs * bytes) / 1_024;
  }
}
