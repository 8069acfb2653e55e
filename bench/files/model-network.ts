import type { Network } from '../../src/services/files/swarm/context.ts';
import { TabringError } from '../../src/index.ts';
import type { Environment, PeerId, Pipe, PipeEnd, PipeHandler } from '../../src/index.ts';

/** Time advances in steps, and a message takes at least one: a round trip is 50 ms. */
const STEP_MS = 25;
const CONNECT_MS = 250;
const READY_BYTES = 64 * 1024;
const PIPE_COUNT_MAX = 64;

type Bytes = Uint8Array<ArrayBuffer>;
type Tab = {
  readonly pipes: Set<ModelPipe>;
  readonly uplinkKbps: number;
  handler: PipeHandler | null;
};

class ModelPipe implements Pipe {
  readonly name = 'model';
  readonly priority = 'bulk';
  readonly isLocal = false;
  readonly queuedMs = 0;
  readonly roundTripMs = 2 * STEP_MS;
  readonly peer: PeerId;
  readonly closed: Promise<PipeEnd> = new Promise(() => {}); // The swarm reads until the end instead.
  isOpen = true;
  queuedBytes = 0;
  isCorrupting = false;
  other: ModelPipe = this;
  readonly #unsent: Bytes[] = [];
  readonly #unread: Bytes[] = [];
  readonly #waiters: (() => void)[] = [];
  /** The part of the first unsent message that has left. */
  #sentBytes = 0;

  constructor(peer: PeerId) {
    this.peer = peer;
  }

  get ready(): Promise<void> {
    return this.#until(() => this.queuedBytes < READY_BYTES);
  }

  send(bytes: Uint8Array): boolean {
    if (!this.isOpen) return false;
    const copy = bytes.slice();
    // Only blocks are so long, and they end with their content.
    if (this.isCorrupting && copy.length > 60_000) copy[copy.length - 1]! ^= 1;
    this.#unsent.push(copy);
    this.queuedBytes += bytes.length;
    return true;
  }

  close(): void {
    this.abort();
  }

  abort(): void {
    for (const end of [this, this.other]) {
      end.isOpen = false;
      end.#wake();
    }
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Bytes> {
    for (;;) {
      await this.#until(() => this.#unread.length > 0);
      yield* this.#unread.splice(0);
    }
  }

  /** Sends so many of the queued bytes, and delivers the messages that they complete. */
  transmit(bytes: number): void {
    this.queuedBytes -= bytes;
    this.#sentBytes += bytes;
    while (this.#unsent[0] && this.#unsent[0].length <= this.#sentBytes) {
      this.#sentBytes -= this.#unsent[0].length;
      this.other.#unread.push(this.#unsent.shift()!);
      this.other.#wake();
    }
    if (this.queuedBytes < READY_BYTES && this.queuedBytes + bytes >= READY_BYTES) this.#wake();
  }

  #wake(): void {
    for (const wake of this.#waiters.splice(0)) wake();
  }

  async #until(isMet: () => boolean): Promise<void> {
    while (this.isOpen && !isMet()) await new Promise<void>(wake => this.#waiters.push(wake));
    if (!this.isOpen) throw new TabringError('aborted', 'the pipe was aborted');
  }
}

/**
 * Pipes without a ring and without frames, for crowds that the simulator would take too long for. A tab's pipes share
 * its uplink equally. Downlinks have no limit.
 */
export class ModelNetwork {
  readonly #environment: Environment;
  readonly #tabs = new Map<PeerId, Tab>();
  readonly #liars = new Set<PeerId>();

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#step();
  }

  join(uplinkKbps: number): Network {
    const id = `tab-${this.#tabs.size}` as PeerId;
    const tab: Tab = { pipes: new Set(), uplinkKbps, handler: null };
    this.#tabs.set(id, tab);
    return {
      id,
      environment: this.#environment,
      connect: peer => this.#connect(id, peer),
      accept: (_, handler) => {
        tab.handler = handler;
        return () => void (tab.handler = null);
      },
    };
  }

  /** Flips a bit in every block that the tab sends on new pipes. */
  corrupt(peer: PeerId): void {
    this.#liars.add(peer);
  }

  /** Breaks all pipes of the tab. */
  cut(peer: PeerId): void {
    for (const pipe of this.#tabs.get(peer)!.pipes) pipe.abort();
  }

  async #connect(from: PeerId, to: PeerId): Promise<Pipe> {
    await new Promise<void>(resolve => this.#environment.after(CONNECT_MS, resolve));
    const [caller, callee] = [this.#tabs.get(from)!, this.#tabs.get(to)!];
    if (!callee.handler) throw new TabringError('no-handler', 'the peer accepts no pipe');
    if (callee.pipes.size >= PIPE_COUNT_MAX) throw new TabringError('busy', 'too many pipes');
    const [near, far] = [new ModelPipe(to), new ModelPipe(from)];
    [near.other, far.other] = [far, near];
    [near.isCorrupting, far.isCorrupting] = [this.#liars.has(from), this.#liars.has(to)];
    caller.pipes.add(near);
    callee.pipes.add(far);
    callee.handler(far);
    return near;
  }

  #step(): void {
    this.#environment.after(STEP_MS, () => this.#step());
    for (const { pipes, uplinkKbps } of this.#tabs.values()) {
      for (const pipe of pipes) if (!pipe.isOpen) pipes.delete(pipe);
      const waiting = [...pipes].filter(({ queuedBytes }) => queuedBytes > 0);
      let leftBytes = (uplinkKbps / 8) * STEP_MS;
      for (const [i, pipe] of waiting.sort((a, b) => a.queuedBytes - b.queuedBytes).entries()) {
        const bytes = Math.min(pipe.queuedBytes, Math.floor(leftBytes / (waiting.length - i)));
        leftBytes -= bytes;
        pipe.transmit(bytes);
      }
    }
  }
}
