import type { Environment } from '../../api/platform/environment.ts';
import { HAS_ENDED } from '../../api/platform/simulated-storage.ts';
import type { PageLifecycleListener } from '../../runtime/lifecycle/page-lifecycle.ts';
import type { EventLoop } from './event-loop.ts';
import { TIMER_MS_MIN } from './peer-clocks.ts';
import type { SimulatedPeer } from './peer-run.ts';
import type { Random } from './random.ts';

/** What a page needs of the simulation. */
export interface PageClockWorld {
  readonly loop: EventLoop;
  after(delayMs: number, happening: () => void): void;
  /** The time since the page was loaded, on the tab's own clock, which may drift. */
  clockMs(host: SimulatedPeer): number;
  /** The time on the wall clock of the tab's browser, which may be wrong. */
  wallMs(host: SimulatedPeer): number;
  clockRate(host: SimulatedPeer): number;
  isPaused(host: SimulatedPeer): boolean;
}

/**
 * One load of a simulated tab. All its timers and events pass through here, so its code waits while the tab is paused,
 * and stops for good when the tab crashes or closes.
 */
export class Page {
  readonly environment: Environment;
  /** The tab's own peer. `continueWithout` replaces it. */
  host: SimulatedPeer;
  /** Peers of networks that the tab has left with `continueWithout`. They run beside its own. */
  readonly formerHosts: SimulatedPeer[] = [];
  /** Called when the tab is closed, but not when it crashes. */
  readonly onClose = new Set<() => void>();
  /** Called when its phone stops it. */
  readonly onStop = new Set<() => void>();
  /** Called when it has ended, in whatever way. */
  readonly onEnd = new Set<() => void>();
  /** Called when its phone has stopped it, and runs it again. */
  readonly onWake = new Set<() => void>();
  /** Whether its phone has stopped it. */
  isStopped = false;
  /** Whether its phone has hidden it, with an event. */
  isHidden = false;
  lifecycle: PageLifecycleListener | null = null;
  readonly #world: PageClockWorld;
  readonly #tasks: (() => void)[] = [];
  #frozenCount = 0;
  #isOver = false;

  constructor(world: PageClockWorld, host: SimulatedPeer, random: Random) {
    this.#world = world;
    this.host = host;
    this.environment = {
      now: () => world.clockMs(this.host),
      wallMs: () => Math.floor(world.wallMs(this.host)),
      after: (delayMs, callback) => this.#after(delayMs, callback),
      timeout: delayMs => {
        const controller = new AbortController();
        const reason = () => new DOMException('signal timed out', 'TimeoutError');
        this.#after(delayMs, () => controller.abort(reason()));
        return controller.signal;
      },
      random: () => random.next(),
      randomBytes: bytes => {
        bytes.set(bytes.map(() => random.below(256)));
        return bytes;
      },
      reportError: error => world.loop.fail(error),
      external: work => world.loop.external(work),
      ...{ [HAS_ENDED]: () => this.#isOver },
    };
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Whether the tab is paused, frozen or stopped. */
  get isSuspended(): boolean {
    return this.isStopped || this.#frozenCount > 0 || this.#world.isPaused(this.host);
  }

  /** Runs a task after the current event. Tasks that one event posts run together, as those of a real peer's step. */
  post(task: () => void): void {
    if (this.#isOver) return;
    if (this.#tasks.push(task) === 1) this.#world.after(0, () => this.runTasks());
  }

  /** Runs the tasks that wait, unless the tab is paused or frozen. */
  runTasks(): void {
    if (this.#tasks.length === 0 || this.isSuspended) return;
    for (const task of this.#tasks.splice(0)) this.#run(task);
  }

  /** Freezes the page as a mobile browser does: it is told before, and again when it resumes. */
  freeze(forMs: number): void {
    if (this.#frozenCount++ === 0) this.#run(() => this.lifecycle?.onPause('the page is frozen'));
    this.#world.after(forMs, () => {
      if (--this.#frozenCount > 0) return;
      this.#run(() => this.lifecycle?.onResume());
      this.runTasks();
    });
  }

  setHidden(isHidden: boolean): void {
    this.isHidden = isHidden;
    this.post(() => this.lifecycle?.onVisibility?.(isHidden));
    this.runTasks();
  }

  /** Settles like the promise, or resolves to undefined when the page ends first. */
  whileOpen<T>(promise: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      const onEnd = (): void => resolve(undefined);
      if (this.#isOver) onEnd();
      else this.onEnd.add(onEnd);
      void promise.then(resolve, reject).then(() => this.onEnd.delete(onEnd));
    });
  }

  end(): void {
    this.#isOver = true;
    this.#tasks.length = 0;
    for (const onEnd of this.onEnd) onEnd();
    this.#world.loop.wake();
  }

  #after(delayMs: number, callback: () => void): () => void {
    let wanted: (() => void) | null = callback;
    const waitMs = delayMs / this.#world.clockRate(this.host);
    this.#world.after(waitMs > 0 ? Math.max(waitMs, TIMER_MS_MIN) : 0, () => {
      if (!wanted || this.#isOver) return;
      this.#tasks.push(() => wanted?.());
      this.runTasks();
    });
    return () => void (wanted = null);
  }

  #run(task: () => void): void {
    if (this.#isOver) return;
    this.#world.loop.wake();
    try {
      task();
    } catch (error) {
      this.#world.loop.fail(error);
    }
  }
}

/** The code of a page that is gone does not continue. */
export function never(): Promise<never> {
  return new Promise(() => {});
}
