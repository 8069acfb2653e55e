import type { Environment } from '../../../../../index.ts';
import { heldLocks, waitForLock } from '../../../../../kit/locks.ts';
import { isPhone } from '../../../../../kit/phone.ts';
import { sleep } from '../../../../../kit/waiting.ts';

/** A waiting tab calls the holder this often. Calls are counted and not timed, because a paused page has not listened. */
const CALL_MS = 250;

/** The holder counts as suspended after so many calls without an answer. Beside a phone's visible page, it is hidden. */
const SILENT_COUNT_MAX = { usual: 10, besideVisible: 1 };

/** A tab of a release up to 0.6.0 never answers. One that holds the lock for this long may be suspended. */
const STEAL_AFTER_MS = 45_000;

/**
 * The Web Lock of an outbox. Safari suspends a page without releasing its locks, so a waiting tab takes the lock from a
 * holder that does not answer. A wrong guess costs only a round: each write of the outbox checks what the tab has read.
 */
export class OutboxLock {
  readonly #name: string;
  /** Of the channel for calls, and of a shared lock by which a holder or a waiting tab shows that it answers them. */
  readonly #callName: string;
  readonly #environment: Environment;
  readonly #channel: BroadcastChannel;
  /** Ends the current wait for the lock. */
  #patience: AbortController | undefined;
  #silentCount = 0;
  #isHeld = false;
  #isClosed = false;

  constructor(name: string, environment: Environment) {
    this.#name = name;
    this.#callName = `${name}/holder`;
    this.#environment = environment;
    this.#channel = new BroadcastChannel(this.#callName);
    this.#channel.onmessage = ({ data }) => {
      if (data === 'pong') this.#silentCount = 0;
      else if (this.#isHeld) this.#channel.postMessage('pong');
    };
  }

  /** Rejects if another tab takes the lock away. */
  async run(work: () => Promise<void>): Promise<void> {
    await navigator.locks.request(this.#callName, { mode: 'shared' }, () =>
      this.#take(() => {
        this.#isHeld = true;
        return work();
      }).finally(() => (this.#isHeld = false)),
    );
  }

  close(): void {
    this.#isClosed = true;
    this.#channel.close();
    this.#patience?.abort();
  }

  async #take(work: () => Promise<void>): Promise<void> {
    const patience = new AbortController();
    this.#patience = patience;
    const waiting = new AbortController();
    if (this.#isClosed) patience.abort();
    const cancel = this.#environment.after(STEAL_AFTER_MS, () => patience.abort());
    waiting.signal.addEventListener('abort', cancel);
    void this.#untilSuspended(waiting.signal).then(() => {
      if (!waiting.signal.aborted) patience.abort();
    });
    try {
      await waitForLock(navigator.locks, this.#name, { signal: patience.signal }, () => {
        waiting.abort();
        return work();
      });
    } catch (error) {
      waiting.abort();
      if (!patience.signal.aborted || this.#isClosed) throw error;
      await navigator.locks.request(this.#name, { steal: true }, work);
    }
  }

  /** Also resolves when the signal fires. */
  async #untilSuspended(signal: AbortSignal): Promise<void> {
    for (this.#silentCount = 0; ;) {
      await sleep(this.#environment, CALL_MS, signal);
      if (signal.aborted || this.#isClosed) return;
      this.#channel.postMessage('ping');
      const isInFront = typeof document !== 'undefined' && !document.hidden && isPhone();
      if (++this.#silentCount <= SILENT_COUNT_MAX[isInFront ? 'besideVisible' : 'usual']) continue;
      this.#silentCount = 0;
      const held = await heldLocks(navigator.locks);
      const holder = held.find(({ name }) => name === this.#name)?.clientId;
      if (held.some(({ name, clientId }) => name === this.#callName && clientId === holder)) return;
    }
  }
}
