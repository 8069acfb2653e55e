import { TIMER_SLACK } from '../core/kernel/machine.ts';
import { inNextTask } from './next-task.ts';
import { trustedWorkerUrl } from './trusted-url.ts';

/** Time and timers for a driver. */
export interface Clock {
  /** Milliseconds; never runs backwards. */
  now(): number;
  /** Calls `callback` once, after about this long, in hidden tabs, too. Returns a function that cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /** Alarms may be a minute late in a hidden page, because no worker keeps time. */
  readonly isLateWhenHidden?: boolean;
  /** Set if this clock ticks while it has an alarm. The clock under it does not, so a page at rest uses that one. */
  readonly real?: Clock;
}

/**
 * The worker is a plain alarm clock: it receives a number and a delay, and returns the number after that delay. A new
 * order replaces the last one. An order with a name is from `answerWhileBusy`.
 */
const WORKER_SOURCE = `let timer;
const channels = new Map();
onmessage = ({ data }) => {
  if (data.name) {
    channels.get(data.name)?.close();
    channels.delete(data.name);
    if (!data.isOn) return;
    const channel = new BroadcastChannel(data.name);
    channel.onmessage = event => event.data === 'ping' && channel.postMessage('busy');
    return void channels.set(data.name, channel);
  }
  const [bell, delayMs] = data;
  clearTimeout(timer);
  timer = setTimeout(() => postMessage(bell), delayMs);
};`;

type Alarm = {
  readonly dueMs: number;
  /** The alarm may wait until then for others, so that the page wakes up once for all of them. */
  readonly latestMs: number;
  readonly callback: () => void;
};

/** Alarms that are due within this time ring now: timers are no more exact than that. */
const EARLY_MS = 1;

/** `setTimeout` fires at once for a longer delay. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** The longest time by which alarms may be late that are at least `EXACT_BELOW_MS` away. */
const SLACK_MS_MAX = 250;
const EXACT_BELOW_MS = 1_000;

/**
 * Timers of a hidden page fire once a second at best; those of a worker are not throttled. So a worker keeps the time
 * where the page's content security policy allows one, and the page itself elsewhere.
 *
 * A peer resets its timers with nearly every message. A bell is ordered only for an alarm that is due before all
 * others; the other alarms are checked when it rings.
 */
class PageClock implements Clock {
  #worker: Worker | null = makeWorker();
  readonly #alarms = new Set<Alarm>();
  /** The number of the last bell that was ordered. */
  #bell = 0;
  /** When that bell rings; Infinity when it has rung. */
  #bellMs = Infinity;
  /** Callbacks often cancel the alarms that they have just set. So the next bell is ordered after the last of them. */
  #isRinging = false;

  constructor() {
    if (!this.#worker) return;
    this.#worker.onmessage = ({ data }: MessageEvent<number>) => this.#onBell(data);
    // Some policies refuse the worker only now, when alarms have been set: the page takes those over.
    this.#worker.onerror = () => {
      this.#worker = null;
      this.#bellMs = Infinity;
      this.#order();
    };
  }

  get isLateWhenHidden(): boolean {
    return this.#worker === null;
  }

  now(): number {
    return performance.now();
  }

  after(delayMs: number, callback: () => void): () => void {
    if (delayMs <= 0) return afterThisTask(callback);
    const dueMs = this.now() + delayMs;
    const slackMs = delayMs < EXACT_BELOW_MS ? 0 : Math.min(delayMs * TIMER_SLACK, SLACK_MS_MAX);
    const alarm = { dueMs, latestMs: dueMs + slackMs, callback };
    this.#alarms.add(alarm);
    if (!this.#isRinging) this.#order(alarm.latestMs);
    return () => void this.#alarms.delete(alarm);
  }

  answerWhileBusy(name: string, isOn: boolean): void {
    this.#worker?.postMessage({ name, isOn });
  }

  #order(atMs = this.#nextMs()): void {
    if (atMs >= this.#bellMs) return;
    const bell = ++this.#bell;
    this.#bellMs = atMs;
    const delayMs = Math.min(Math.max(0, atMs - this.now()), DELAY_MS_MAX);
    if (this.#worker) this.#worker.postMessage([bell, delayMs]);
    else setTimeout(() => this.#onBell(bell), delayMs);
  }

  /** A loop, because there may be more alarms than `Math.min` takes arguments. */
  #nextMs(): number {
    let nextMs = Infinity;
    for (const { latestMs } of this.#alarms) nextMs = Math.min(nextMs, latestMs);
    return nextMs;
  }

  #onBell(bell: number): void {
    // If an earlier bell has been ordered since, that one still rings.
    if (bell === this.#bell) this.#bellMs = Infinity;
    const untilMs = this.now() + EARLY_MS;
    const due = [...this.#alarms].filter(({ dueMs }) => dueMs <= untilMs);

    this.#isRinging = true;
    for (const alarm of due.sort((a, b) => a.dueMs - b.dueMs)) {
      if (!this.#alarms.delete(alarm)) continue; // Cancelled by an earlier callback.
      try {
        alarm.callback();
      } catch (error) {
        reportError(error); // As with separate timers: the other alarms still ring.
      }
    }
    this.#isRinging = false;

    this.#order();
  }
}

function makeWorker(): Worker | null {
  try {
    const url = URL.createObjectURL(new Blob([WORKER_SOURCE], { type: 'text/javascript' }));
    return new Worker(trustedWorkerUrl(url), { name: 'tabring clock' });
  } catch {
    return null; // Refused: timers of hidden tabs are slower, and nothing else is lost.
  }
}

let shared: PageClock | null = null;

/** The clock of this page, one for all its peers. */
export function pageClock(): Clock {
  shared ??= new PageClock();
  return shared;
}

/**
 * Has the clock's worker answer `'ping'` with `'busy'` on a broadcast channel, if there is a worker. It keeps running
 * during a long task of the page, but not while the browser suspends the page. Returns a function that stops this.
 */
export function answerWhileBusy(name: string): () => void {
  const clock = (shared ??= new PageClock());
  clock.answerWhileBusy(name, true);
  return () => clock.answerWhileBusy(name, false);
}

/** A callback with no delay runs after the current task, without a timer. */
function afterThisTask(callback: () => void): () => void {
  let isWanted = true;
  inNextTask(() => {
    if (isWanted) callback();
  });
  return () => void (isWanted = false);
}
