import * as v from 'valibot';
import { closing, onLeave, Resource, type Closing } from '../../../kit/closing.ts';
import { hasLeft, isTransient } from '../../../kit/errors.ts';
import { Semaphore } from '../../../kit/semaphore.ts';
import { backoffMs, onAbort, sleep } from '../../../kit/waiting.ts';
import type { HandlerContext, ObservedRowChange, PeerId } from '../../../index.ts';
import { SHAPE_KEY, shapeSchema, usedLaneCount } from '../definition.ts';
import { invalid } from '../errors.ts';
import { askHolder, type Reply, type Request } from '../protocol.ts';
import { runJobs } from '../repeating/queue-jobs.ts';
import { JOB_PREFIX } from '../rows.ts';
import type { Consumer, Message, TransactHandler, WorkHandler } from '../types.ts';
import type { Lane } from './lane.ts';
import { addRoute, findRoute, type Route } from './router.ts';
import { RELEASED_KEY, LaneConsumer } from './lane-consumer.ts';
import type { Settings } from './settings.ts';
import { TransactRunner } from './transact-runner.ts';
import { WorkRunner } from './work-runner.ts';

const CHECK_TIMEOUT_MS = 3_000;

type Handler = TransactHandler | WorkHandler;

/**
 * A handler of one queue in this tab. It has a `LaneConsumer` for every lane.
 *
 * Lanes spread evenly without a list of consumers: a tab that stands by tells each holder its own
 * number of lanes, and a holder with two more hands one over.
 */
export class QueueConsumer extends Resource implements Consumer, Route {
  readonly stopped: Promise<void>;
  readonly #settings: Settings;
  readonly #handler: Handler;
  /** Limits the `work` handlers of all lanes; null for `transact`. */
  readonly #slots: Semaphore | null;
  readonly #cleanups: (() => void)[];
  readonly #laneConsumers: LaneConsumer[] = [];
  readonly #runs: Promise<void>[] = [];
  readonly #stopping = new AbortController();
  /** One check at a time, so that each tells the load that the one before has left. */
  readonly #checks = new Semaphore(1);
  /** The lineage in which the queue was last known to exist. */
  #lineage = '';
  /** The consumer before this one, until it has stopped. */
  #previous: QueueConsumer | undefined;
  #runningCount = 0;
  #hasJobs = false;

  /** Starts a consumer, or returns the tab's running one if that has the same handler. */
  static open(settings: Settings, handler: Handler, signal?: AbortSignal): QueueConsumer {
    const { ring, definition, concurrency } = settings;
    const found = findRoute(ring, definition.name) as QueueConsumer | undefined;
    const consumer =
      found && !found.#stopping.signal.aborted
        ? found
        : new QueueConsumer(settings, handler, found);
    if (consumer.#handler !== handler || !consumer.#slots !== !concurrency) {
      const name = JSON.stringify(definition.name);
      throw invalid(`this tab already consumes ${name} with another handler; close that first`);
    }
    consumer.#cleanups.push(onAbort(signal, () => consumer.#stop(false)));
    return consumer;
  }

  constructor(settings: Settings, handler: Handler, previous: QueueConsumer | undefined) {
    super();
    const { ring, definition, concurrency } = settings;
    this.#settings = settings;
    this.#handler = handler;
    this.#slots = concurrency === null ? null : new Semaphore(concurrency);
    this.#previous = previous;
    this.#cleanups = [
      addRoute(ring, definition.name, this),
      ring.on('lineagechange', () => this.#onLineageChange()),
      onLeave(ring, () => {
        this.#stop(true);
        return this.stopped;
      }),
    ];
    this.stopped = this.#run()
      .catch((error: unknown) => this.#onFatal(error))
      .finally(() => this.#cleanups.forEach(cleanup => cleanup()));
  }

  get lanes(): readonly number[] {
    return this.#laneConsumers.flatMap((consumer, index) => (consumer.lane ? [index] : []));
  }

  /** Whether `stopped` waits for a handler. */
  get #isHandling(): boolean {
    return this.#runningCount > 0 || (this.#previous !== undefined && this.#previous.#isHandling);
  }

  close(): Closing {
    this.#stop(false);
    // A handler that awaits this would wait for itself.
    return closing(this.#settings.ring.environment, this.#isHandling || this.stopped);
  }

  stop(): Promise<void> {
    this.#stop(false);
    return this.stopped;
  }

  #stop(isAbrupt: boolean): void {
    this.#stopping.abort();
    for (const consumer of this.#laneConsumers) consumer.stop(isAbrupt);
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
    await new Promise<void>(resolve => onAbort(signal, resolve));
    await Promise.all(this.#runs);
  }

  #runLane(lane: Lane): Promise<void> {
    const handler = async (message: Message, context: unknown): Promise<void> => {
      this.#runningCount += 1;
      try {
        await this.#handler(message, context as never);
      } finally {
        this.#runningCount -= 1;
      }
    };
    if (this.#slots) return new WorkRunner(lane, handler, this.#slots, this.#stopping.signal).run();
    return new TransactRunner(lane, handler).run();
  }

  #onLineageChange(): void {
    this.#settings.merged.clear();
    for (const consumer of this.#laneConsumers) consumer.onNews();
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
    if (written.includes(RELEASED_KEY)) {
      for (const consumer of this.#laneConsumers) consumer.onNews();
    }
    this.#addSeats(usedLaneCount(written));
    if (written.some(sortKey => sortKey.startsWith(JOB_PREFIX))) this.#startJobs();
  }

  #startJobs(): void {
    if (this.#hasJobs) return;
    this.#hasJobs = true;
    const { sender, priority, onError } = this.#settings;
    const { signal } = this.#stopping;
    const isFirst = (): boolean => this.lanes.includes(0);
    const running = runJobs({ sender, signal, priority, isFirst, onError });
    this.#runs.push(running.catch((error: unknown) => this.#onFatal(error)));
  }

  /** The queue was deleted, unless this tab is moving to a lineage that does not have it yet. */
  #onShapeGone(): void {
    if (this.#lineage === this.#settings.ring.lineage.id) this.#stop(true);
  }

  #addSeats(count: number): void {
    const { ring, definition } = this.#settings;
    while (this.#laneConsumers.length < count && !this.#stopping.signal.aborted) {
      const lane = this.#laneConsumers.length;
      const load = (): number => this.#laneConsumers.filter(consumer => consumer.isCounted).length;
      const check = (holder: PeerId, onReply: (reply: Reply) => void): Promise<void> =>
        this.#checks.run(async () => {
          const others = load() - Number(consumer.isCounted);
          const request = { type: 'check', queue: definition.name, lane, load: others } as const;
          onReply(await askHolder(ring, holder, request, CHECK_TIMEOUT_MS));
        });
      const consumer = new LaneConsumer(this.#settings, lane, {
        load,
        check,
        run: one => this.#runLane(one),
      });
      this.#laneConsumers.push(consumer);
      this.#runs.push(consumer.run().catch((error: unknown) => this.#onFatal(error)));
    }
  }

  async answer(request: Request, from: PeerId, context: HandlerContext): Promise<Reply> {
    if (this.#previous) return this.#previous.answer(request, from, context);
    const consumer = this.#laneConsumers[request.lane];
    if (!consumer) return { type: 'absent' };
    if (request.type === 'check') return consumer.onCheck(from, request.load);
    if (request.type === 'hold') {
      consumer.hold(request.forMs);
      return { type: 'running' };
    }
    const hasSegment = request.type === 'store' || request.type === 'append';
    if (hasSegment && consumer.isLoading) {
      await consumer.awaitLoad();
      if (consumer.isLoading) return { type: 'loading' };
    }
    if (!consumer.lane) return { type: 'absent' };
    if (hasSegment) return consumer.lane.intake.offer(request, context.deadlineMs);
    if (request.type === 'find') {
      return { type: 'found', ids: consumer.lane.findWaiting(request.ids) };
    }
    const summary = await consumer.lane.summarize(context.signal);
    return summary ? { type: 'summary', summary } : { type: 'absent' };
  }
}
