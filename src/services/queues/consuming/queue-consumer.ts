import * as v from 'valibot';
import { hasLeft, isTransient } from '../../../kit/errors.ts';
import { backoffMs, sleep } from '../../../kit/waiting.ts';
import type { HandlerContext, ObservedRowChange, PeerId } from '../../../index.ts';
import { SHAPE_KEY, shapeSchema, usedLaneCount } from '../definition.ts';
import { invalid } from '../errors.ts';
import { askHolder, type Reply, type Request } from '../protocol.ts';
import { Semaphore } from '../support/semaphore.ts';
import type { Consumer } from '../types.ts';
import type { Lane } from './lane.ts';
import { addRoute, findRoute, type Route } from './router.ts';
import { RELEASED_KEY, Seat } from './seat.ts';
import type { Settings } from './settings.ts';

const CHECK_TIMEOUT_MS = 3_000;

/**
 * A handler of one queue in this tab. It has a seat at every lane.
 *
 * Lanes spread evenly without a list of consumers: a tab that stands by tells each holder its own
 * number of lanes, and a holder with two more hands one over.
 */
export class QueueConsumer implements Consumer, Route {
  readonly stopped: Promise<void>;
  readonly #settings: Settings;
  readonly #runLane: (lane: Lane) => Promise<void>;
  readonly #seats: Seat[] = [];
  readonly #runs: Promise<void>[] = [];
  readonly #stopping = new AbortController();
  /** One check at a time, so that each tells the load that the one before has left. */
  readonly #checks = new Semaphore(1);
  /** The lineage in which the queue was last known to exist. */
  #lineage = '';
  /** The consumer before this one, until it has stopped. */
  #previous: Route | undefined;

  constructor(settings: Settings, runLane: (lane: Lane) => Promise<void>, signal?: AbortSignal) {
    this.#settings = settings;
    this.#runLane = runLane;
    const { ring, definition } = settings;
    this.#previous = findRoute(ring, definition.name);
    if (this.#previous?.isStopping === false) {
      throw invalid(
        `this tab already consumes ${JSON.stringify(definition.name)}; stop that first`,
      );
    }
    const onAbort = (): void => this.#stop(false);
    const cleanups = [
      addRoute(ring, definition.name, this),
      ring.on('lineagechange', () => this.#onLineageChange()),
      ring.on('statuschange', () => ring.status === 'left' && this.#stop(true)),
      () => signal?.removeEventListener('abort', onAbort),
    ];
    if (signal?.aborted) onAbort();
    else signal?.addEventListener('abort', onAbort);
    this.stopped = this.#run()
      .catch((error: unknown) => this.#onFatal(error))
      .finally(() => cleanups.forEach(cleanup => cleanup()));
  }

  get lanes(): readonly number[] {
    return this.#seats.flatMap((seat, index) => (seat.lane ? [index] : []));
  }

  get isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  stop(): Promise<void> {
    this.#stop(false);
    return this.stopped;
  }

  #stop(isAbrupt: boolean): void {
    this.#stopping.abort();
    for (const seat of this.#seats) seat.stop(isAbrupt);
  }

  #onFatal(error: unknown): void {
    this.#stop(hasLeft(error));
    if (!hasLeft(error)) this.#settings.onError(error);
  }

  async #run(): Promise<void> {
    const { ring, definition } = this.#settings;
    const { signal } = this.#stopping;
    await this.#previous?.stopped;
    this.#previous = undefined;
    for (let failureCount = 0; !signal.aborted; failureCount++) {
      try {
        await definition.verify();
        break;
      } catch (error) {
        if (!isTransient(error)) throw error;
        await sleep(ring.environment, backoffMs(ring.environment, failureCount), signal);
      }
    }
    if (signal.aborted) return;
    ring.partition(definition.control).observe({}, rows => this.#onControl(rows), { signal });
    this.#addSeats(definition.shape.lanes);
    await new Promise(resolve => signal.addEventListener('abort', resolve));
    await Promise.all(this.#runs);
  }

  #onLineageChange(): void {
    this.#settings.merged.clear();
    for (const seat of this.#seats) seat.onNews();
  }

  #onControl(changes: readonly ObservedRowChange[]): void {
    const { ring, definition } = this.#settings;
    const shape = changes.find(({ sortKey }) => sortKey === SHAPE_KEY);
    if (shape && shape.value === undefined) this.#onShapeGone();
    if (v.is(shapeSchema, shape?.value)) {
      this.#lineage = ring.lineage.id;
      definition.learn({ ...definition.shape, capacity: shape.value.capacity });
    }
    const written = changes.flatMap(({ sortKey, value }) => (value === undefined ? [] : sortKey));
    if (written.includes(RELEASED_KEY)) for (const seat of this.#seats) seat.onNews();
    this.#addSeats(usedLaneCount(written));
  }

  /** The queue was deleted, unless this tab is moving to a lineage that does not have it yet. */
  #onShapeGone(): void {
    if (this.#lineage === this.#settings.ring.lineage.id) this.#stop(true);
  }

  #addSeats(count: number): void {
    const { ring, definition } = this.#settings;
    while (this.#seats.length < count && !this.#stopping.signal.aborted) {
      const lane = this.#seats.length;
      const load = (): number => this.#seats.filter(seat => seat.isCounted).length;
      const check = (holder: PeerId, onReply: (reply: Reply) => void): Promise<void> =>
        this.#checks.run(async () => {
          const others = load() - Number(seat.isCounted);
          const request = { type: 'check', queue: definition.name, lane, load: others } as const;
          onReply(await askHolder(ring, holder, request, CHECK_TIMEOUT_MS));
        });
      const seat = new Seat(this.#settings, lane, { load, check, run: this.#runLane });
      this.#seats.push(seat);
      this.#runs.push(seat.run().catch((error: unknown) => this.#onFatal(error)));
    }
  }

  async answer(request: Request, from: PeerId, context: HandlerContext): Promise<Reply> {
    if (this.#previous) return this.#previous.answer(request, from, context);
    const seat = this.#seats[request.lane];
    if (!seat) return { type: 'absent' };
    if (request.type === 'check') return seat.onCheck(from, request.load);
    if (request.type === 'hold') {
      seat.hold(request.forMs);
      return { type: 'running' };
    }
    if (!seat.lane) return { type: 'absent' };
    if (request.type === 'store') return seat.lane.intake.offer(request, context.deadlineMs);
    const summary = await seat.lane.summarize(context.signal);
    return summary ? { type: 'summary', summary } : { type: 'absent' };
  }
}
