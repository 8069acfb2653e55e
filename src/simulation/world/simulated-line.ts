import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import { ATTENDANCE_CONFIG } from '../../runtime/bootstrap/attendance.ts';
import {
  NotConnected,
  parseAnswer,
  type SignalingAnswer,
  type SignalingRequest,
} from '../../runtime/bootstrap/signaling-answer.ts';
import type { DeskAnswer } from '../../runtime/rendezvous/desk.ts';
import { Deferred, deadline, unlessAborted, withSignals } from '../../runtime/wait.ts';
import type { EventLoop } from './event-loop.ts';
import type { Network } from './network.ts';
import type { Page } from './page.ts';
import {
  RECONNECT_MS,
  type ServerProcess,
  type SimulatedSignaling,
  type Socket,
} from './simulated-signaling.ts';
import type { Timeline } from './timeline.ts';

export type LineWorld = {
  readonly time: Timeline;
  readonly network: Network;
  readonly signaling: SimulatedSignaling;
  readonly loop: EventLoop;
};

export type LineOptions = {
  readonly id: string;
  readonly network: string;
  onOpen(): void;
  onLost(): void;
  onMarked(lineages: readonly string[]): void;
  /** An answer says that the network has a vault, or has had one. */
  onVault(): void;
};

const SERVER = { id: 'server' as PeerId, number: 0 };

/** A page's websocket to the signaling server, and its requests. It stands for `ServerConnection` and `RendezvousClient`. */
export class SimulatedLine {
  readonly id: string;
  readonly #world: LineWorld;
  readonly #page: Page;
  readonly #options: LineOptions;
  /** The process at the other end. The server may have lost the page, which does not know that yet. */
  #process: ServerProcess | null = null;
  /** The process that has accepted a websocket which is not open at the page yet. */
  #opening: ServerProcess | null = null;
  #opened = new Deferred<void>();
  /** When the server accepted the last websocket that has opened. */
  #openedMs = Infinity;
  #waiterCount = 0;
  #isKept = false;
  #isOpening = false;
  #isClosed = false;
  /** The last times of arrival on the websocket, which keeps its order. */
  readonly #arrivalMs = { up: 0, down: 0 };

  constructor(world: LineWorld, page: Page, options: LineOptions) {
    this.id = options.id;
    this.#world = world;
    this.#page = page;
    this.#options = options;

    page.onStop.add(this.#break);
    page.onWake.add(this.#lose);
    world.signaling.onStart.add(this.#onServerStarted);
  }

  get isOpen(): boolean {
    return this.#process !== null;
  }

  /** Whether the server passes this page's offers on to the other one. */
  reaches(other: SimulatedLine): boolean {
    return this.#process?.sockets.has(other.id) ?? false;
  }

  /** Sets whether to reconnect after a loss even if no caller is waiting. */
  keep(isKept: boolean): void {
    this.#isKept = isKept;
    this.#connect();
  }

  async open(signal: AbortSignal): Promise<void> {
    if (this.isOpen) return;

    // Only a server that is down exhausts the patience. A slow line does not.
    const late = deadline(this.#page.environment, ATTENDANCE_CONFIG.patienceMs);
    this.#waiterCount += 1;
    this.#connect();
    try {
      await withSignals([signal, late.signal], either =>
        unlessAborted(this.#opened.reached, either),
      );
    } catch (error) {
      if (signal.aborted) throw error;
      if (!this.#world.signaling.isUp) throw serverDown();
      await this.open(signal);
    } finally {
      this.#waiterCount -= 1;
      late.stop();
    }
  }

  reopen(): void {
    this.#break();
    this.#lose();
  }

  /** The network has been partitioned or healed. */
  onRerouted(): void {
    if (this.#process && this.#process !== this.#reachedProcess()) {
      this.#page.post(() => this.reopen());
    }
  }

  /** A partition is no outage of the server. So a request that it has sent astray is repeated here, and costs no patience. */
  async ask(request: SignalingRequest, signal: AbortSignal): Promise<SignalingAnswer> {
    const openedMs = this.#openedMs;
    try {
      return await this.#askOnce(request, signal);
    } catch (error) {
      const isAstray = error instanceof NotConnected && this.#world.signaling.splitAtMs >= openedMs;
      if (!isAstray || this.#isClosed) throw error;

      if (openedMs === this.#openedMs) this.reopen();
      await this.open(signal);
      return this.ask(request, signal);
    }
  }

  async #askOnce(request: SignalingRequest, signal: AbortSignal): Promise<SignalingAnswer> {
    const { signaling, loop } = this.#world;
    const { id, network, onVault } = this.#options;
    const answered = new Deferred<DeskAnswer>();
    const reply = (settle: () => void): void => this.#carry('down', () => this.#page.post(settle));

    this.#carry('up', () => {
      const process = this.#reachedProcess();
      if (!process) return reply(() => answered.fail(serverDown()));
      if (!process.sockets.has(id)) return reply(() => answered.fail(new NotConnected()));

      signaling.answer(process, { ...request, network, id }).then(
        answer => reply(() => answered.reach(answer)),
        (error: unknown) => loop.fail(error),
      );
    });

    const answer = await unlessAborted(answered.reached, signal);
    const { log } = signaling.vault;
    if (log.isInUse || log.isDeleted) onVault();

    return answer.type === 'unavailable'
      ? parseAnswer(503, JSON.stringify({ error: answer }))
      : parseAnswer(200, JSON.stringify({ protocol: 1, ...answer }));
  }

  sayLeave(payload: { readonly dropsData: boolean }): void {
    const process = this.#process;
    this.#carry('up', () => {
      if (process?.sockets.has(this.id)) process.desk.onLeave(this.id, payload);
    });
  }

  /** Ends the line for good. `isGoodbye` is false if the page has crashed. */
  close({ isGoodbye }: { readonly isGoodbye: boolean }): void {
    if (this.#isClosed) return;
    this.#isClosed = true;

    this.#page.onStop.delete(this.#break);
    this.#page.onWake.delete(this.#lose);
    this.#world.signaling.onStart.delete(this.#onServerStarted);

    this.#hangUp(this.#process, isGoodbye);
    this.#process = null;
  }

  get #isWanted(): boolean {
    return !this.#isClosed && (this.#isKept || this.#waiterCount > 0);
  }

  #reachedProcess(): ServerProcess | null {
    const { signaling, network } = this.#world;
    return signaling.processOf(network.sideOf(this.#page.host.id));
  }

  /** Opens the websocket, in one round trip. While the server is down, the page waits for its start instead. */
  #connect(): void {
    if (this.isOpen || this.#isOpening || !this.#isWanted) return;
    this.#isOpening = true;

    this.#carry('up', () => {
      const process = this.#isClosed || this.#page.isStopped ? null : this.#reachedProcess();
      const socket = this.#socketAt(process);
      process?.sockets.set(this.id, socket);
      const acceptedMs = this.#world.time.now();
      this.#carry('down', () =>
        this.#page.post(() => this.#onAnswered(process, socket, acceptedMs)),
      );
      this.#opening = process;
    });
  }

  #onAnswered(process: ServerProcess | null, socket: Socket, acceptedMs: number): void {
    this.#isOpening = false;
    this.#opening = null;
    if (this.#isClosed) return;
    if (process?.sockets.get(this.id) !== socket) {
      if (this.#world.signaling.isUp) this.#connect();
      return;
    }

    this.#process = process;
    this.#openedMs = acceptedMs;
    this.#opened.reach();
    this.#opened = new Deferred();
    this.#options.onOpen();
    this.onRerouted(); // The network may have changed during the handshake.
  }

  #socketAt(process: ServerProcess | null): Socket {
    const toPage = (task: () => void): void =>
      this.#carry('down', () =>
        this.#page.post(() => {
          if (this.#process === process) task();
        }),
      );
    return {
      send: ({ payload }) => toPage(() => this.#options.onMarked(payload.lineages)),
      hangUp: () => toPage(this.#lose),
    };
  }

  /** A page that waits for the server tries at once. The others are somewhere in their pause. */
  readonly #onServerStarted = (): void => {
    const { environment } = this.#page;
    const pauseMs = this.#waiterCount > 0 ? 0 : (environment.random() * RECONNECT_MS) / 2;
    environment.after(pauseMs, () => this.#connect());
  };

  /** The server loses the page without a goodbye. */
  readonly #break = (): void => this.#hangUp(this.#process, false);

  /** The page finds its websocket closed. */
  readonly #lose = (): void => {
    if (!this.#process) return;

    this.#process = null;
    this.#options.onLost();
    this.#connect();
  };

  #hangUp(open: ServerProcess | null, isGoodbye: boolean): void {
    const process = open ?? this.#opening;
    const socket = process?.sockets.get(this.id);
    if (!process || !socket) return;

    this.#carry('up', () => {
      if (process.sockets.get(this.id) !== socket) return;
      process.sockets.delete(this.id);
      process.desk.onGone(this.id, { isGoodbye });
    });
  }

  #carry(way: 'up' | 'down', arrive: () => void): void {
    const { time, network, loop } = this.#world;
    const arrivalMs = time.now() + network.delayMs(this.#page.host, SERVER);
    this.#arrivalMs[way] = Math.max(this.#arrivalMs[way], arrivalMs);

    time.at(this.#arrivalMs[way], () => {
      if (way === 'up') loop.wake(); // The desk is asynchronous.
      arrive();
    });
  }
}

function serverDown(): TabringError {
  return new TabringError('signaling-unreachable', 'The signaling server cannot be reached.');
}
