import { randomName } from '../../../kit/claims/index.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import { hasLeft } from '../../../kit/errors.ts';
import { backoffMs, onAbort, sleep, deadlineClock } from '../../../kit/waiting.ts';
import type { PeerId } from '../../../index.ts';
import { aborted } from '../arguments.ts';
import { fromErrorData, hasCode, ObjectsError, toErrorData } from '../errors.ts';
import { LIMITS } from '../limits.ts';
import type { Answer, BatchCall } from '../messages.ts';
import { keyOf } from '../refs.ts';
import { isWaiting, locationOf, type Location } from '../rows.ts';
import type { Fault, WaitOptions } from '../space-types.ts';
import { checkReaches, deleted, reaches, readObject } from '../store/directory.ts';
import { checkWritable, closed, isPassing, type Tab } from '../tab.ts';
import type { Ref } from '../types.ts';
import type { Call } from './call.ts';
import { runRead } from './reads.ts';
import { Route, unreachable, type Network } from './route.ts';
import { settle, type Finding, type Sent } from './settle.ts';

const BATCH_CALLS_MAX = 256;
/** A message has 64 KiB. */
const BATCH_BYTES_MAX = 48 * 1024;
const CALL_BYTES = 32;
const READ_TIMEOUT_MS = 5_000;

interface Batch extends Sent {
  readonly calls: readonly Call[];
  readonly encoded: readonly BatchCall[];
  /** A try may have run. The batch must then be repeated unchanged, or settled. */
  isUnsure: boolean;
  mustSettle: boolean;
  controller: AbortController;
}

/**
 * This tab's calls of one object: one session.
 *
 * 1. One batch is under way at a time. Further calls wait, and form the next.
 * 2. A batch that may have run is repeated with the same number until it is answered or settled.
 * 3. A batch that has certainly not run is dissolved, and its calls go first in the next one.
 */
export class Link {
  readonly route: Route;
  readonly #tab: Tab;
  readonly #ref: Ref;
  readonly #session: string;
  readonly #onFault: (fault: Fault) => void;
  #queue: Call[] = [];
  #batch: Batch | null = null;
  #number = 0;
  #isRunning = false;
  #failures = 0;
  /** Why calls are waiting, for those whose deadline passes. */
  #obstacle: unknown = null;
  #wake = (): void => undefined;

  constructor(network: Network, ref: Ref, onFault: (fault: Fault) => void) {
    this.route = new Route(network, ref);
    this.#tab = network.tab;
    this.#ref = ref;
    this.#session = randomName(network.tab.environment);
    this.#onFault = onFault;
  }

  get isIdle(): boolean {
    return !this.#isRunning;
  }

  /** Queues a call. Throws if it is refused at once. */
  add(call: Call, { timeoutMs, signal }: WaitOptions & { readonly timeoutMs: number }): void {
    if (this.#queue.length + (this.#batch?.calls.length ?? 0) >= LIMITS.waitingCalls) {
      throw this.#busy();
    }
    if (!call.isRead) checkWritable(this.#tab);
    this.#queue.push(call);
    call.cleanups.push(
      deadlineClock(this.#tab.environment).after(timeoutMs, () =>
        this.#giveUp(call, this.#lateError(timeoutMs)),
      ),
    );
    if (signal) call.cleanups.push(onAbort(signal, () => this.#giveUp(call, aborted(signal))));
    call.awaitArguments(failure => {
      // In a batch, the host gives the call the error of its argument.
      if (failure && !this.#batch?.calls.includes(call)) call.fail(failure.error);
      this.#wake();
    });
    if (this.#isRunning) return;
    this.#isRunning = true;
    inMicrotask(() => void this.#run());
  }

  close(): void {
    for (const call of this.#queue.splice(0)) call.fail(closed());
    this.#batch?.controller.abort();
    if (this.#batch) this.#conclude(this.#batch, { replies: null, isDeleted: false });
    this.#wake();
  }

  async #run(): Promise<void> {
    const { environment, signal } = this.#tab;
    for (;;) {
      this.#queue = this.#queue.filter(call => !call.isEnded);
      const [first] = this.#queue;
      try {
        if (this.#batch) await this.#repeat(this.#batch);
        else if (first) await this.#start(first);
        else break;
      } catch (error) {
        if (this.#onObstacle(error)) {
          await sleep(environment, backoffMs(environment, this.#failures++), signal);
        }
      }
    }
    this.#isRunning = false;
    this.#failures = 0;
    this.#obstacle = null;
  }

  /** Returns whether to try again after a pause. Otherwise the error has ended a call. */
  #onObstacle(error: unknown): boolean {
    if (hasLeft(error) || this.#tab.signal.aborted) {
      this.close();
      return false;
    }
    if (isPassing(error) || hasCode(error, 'frozen')) {
      this.#obstacle = error;
      if (!hasCode(error, 'frozen')) {
        this.#onFault(hasCode(error, 'no-host') ? 'no-host' : 'unreachable');
      }
      return true;
    }
    const batch = this.#batch;
    if (!batch) this.#queue.find(call => !call.isEnded)?.fail(error);
    else if (batch.mustSettle) this.#conclude(batch, { replies: null, isDeleted: false });
    else batch.mustSettle = true;
    return false;
  }

  async #start(first: Call): Promise<void> {
    if (!first.isReady) return new Promise(resolve => (this.#wake = resolve));
    if (first.isRead && !first.needsHost) return this.#read();
    const { route } = this;
    const known = route.location;
    if (known === undefined || (known && isWaiting(known)) || !reaches(first.ref, known)) {
      const location = await route.read();
      if (first.isEnded) return;
      await checkReaches(this.#tab, first.ref, location);
      if (location && isWaiting(location) && !first.isRead) throw this.#frozen();
    }
    const { peer, location } = await route.reach({ hasCalls: true, needsBirth: true });
    const batch = this.#form(location);
    if (batch) await this.#send(batch, peer);
  }

  /** Runs the reads at the front of the queue on one snapshot. Later calls wait, to keep the order. */
  async #read(): Promise<void> {
    const end = this.#queue.findIndex(call => !call.isRead || call.needsHost || !call.isReady);
    const calls = this.#queue.slice(0, end < 0 ? undefined : end);
    const snapshot = await readObject(this.#tab, this.#ref, { timeoutMs: READ_TIMEOUT_MS });
    this.route.learn(locationOf(snapshot.head));
    await this.#tab.time.ready();
    for (const call of calls) {
      if (call.isEnded) continue;
      if (!reaches(call.ref, snapshot.head)) await checkReaches(this.#tab, call.ref, snapshot.head);
      const reply = await runRead(this.#tab, snapshot, call);
      call.needsHost = !reply;
      if (!reply) return;
      call.reply(reply);
    }
    this.#failures = 0;
  }

  #form(location: Location): Batch | null {
    const calls: Call[] = [];
    const encoded: BatchCall[] = [];
    let bytes = 0;
    this.#queue = this.#queue.filter(call => !call.isEnded);
    for (const call of this.#queue) {
      const args = call.argumentsAfter(calls);
      bytes += call.bytes + CALL_BYTES + 3 * (call.id?.length ?? 0);
      if (!args || !reaches(call.ref, location) || calls.length >= BATCH_CALLS_MAX) break;
      if (calls.length > 0 && bytes > BATCH_BYTES_MAX) break;
      calls.push(call);
      encoded.push({ method: call.method, args, id: call.id });
    }
    if (calls.length === 0) return null;
    this.#queue.splice(0, calls.length);
    const { origin, birth, revision: since } = location;
    const sent = { session: this.#session, number: ++this.#number, origin, birth, since };
    const flags = { isUnsure: false, mustSettle: false, controller: new AbortController() };
    this.#batch = { ...sent, calls, encoded, ...flags };
    return this.#batch;
  }

  async #repeat(batch: Batch): Promise<void> {
    const { route } = this;
    checkWritable(this.#tab);
    if (batch.mustSettle || batch.calls.every(call => call.isEnded)) {
      batch.mustSettle = true;
      return this.#conclude(batch, await settle(this.#tab, this.#ref, batch));
    }
    const isSame = (location: Location | null | undefined): boolean =>
      location?.birth === batch.birth && location.status !== 'deleted';
    batch.mustSettle = !isSame(route.location === undefined ? await route.read() : route.location);
    if (batch.mustSettle) return;
    try {
      const { peer } = await route.reach({ hasCalls: true });
      if (this.#batch === batch) await this.#send(batch, peer);
    } catch (error) {
      // Once it is settled, its calls can end with the real cause instead of `outcome-unknown`.
      batch.mustSettle ||= hasCode(error, 'no-host');
      throw error;
    }
  }

  async #send(batch: Batch, peer: PeerId): Promise<void> {
    const { session, number, birth, since, encoded: calls } = batch;
    const request = { kind: 'batch', ...this.#ref, session, number, birth, since, calls } as const;
    batch.controller = new AbortController();
    const answer = await this.route.send(peer, request, batch.controller);
    if (this.#batch !== batch) return;
    if (answer.kind !== 'done') return this.#onRefusal(batch, answer);
    this.#failures = 0;
    this.#obstacle = null;
    this.#onFault('ok');
    if (!answer.replies) {
      Object.assign(batch, { isUnsure: true, mustSettle: true });
      return;
    }
    this.#conclude(batch, { replies: answer.replies, isDeleted: false });
    // The callers that were just answered may join the next batch.
    if (this.#queue.length > 0) await sleep(this.#tab.environment, 0);
  }

  #onRefusal(batch: Batch, answer: Exclude<Answer, { kind: 'done' }>): void {
    const reason = answer.kind === 'refused' ? answer.reason : 'failed';
    batch.isUnsure ||= answer.mayHaveRun;
    batch.mustSettle ||= reason === 'forgotten' || reason === 'frozen';
    if (!batch.isUnsure) this.#conclude(batch, { replies: [], isDeleted: false });
    if (answer.kind === 'failed') throw fromErrorData(answer.error);
    if (reason === 'frozen') throw this.#frozen();
    if (reason === 'busy' && !batch.isUnsure) {
      return batch.calls.forEach(call => call.fail(this.#busy()));
    }
    // The first refusal names what to do instead. After that the head is the better source.
    if (this.#failures++ === 0) return;
    if (reason === 'moved') this.route.location = undefined;
    if (this.#failures > 2) throw unreachable(this.#ref);
  }

  /** Ends a batch. Calls that have not run go back to the front of the queue. */
  #conclude(batch: Batch, { replies, isDeleted }: Finding): void {
    if (this.#batch !== batch) return;
    this.#batch = null;
    if (!replies && !isDeleted) {
      const cause = this.#tab.signal.aborted
        ? closed().message
        : 'the ring no longer has a record of it';
      this.#doubt(batch.calls, cause);
    }
    const unrun = batch.calls.filter((call, i) => {
      const reply = replies?.[i];
      if (reply) call.reply(reply);
      else call.settleAs(replies ? 'cancelled' : 'unknown');
      if (!reply && isDeleted) call.fail(deleted(this.#ref));
      return !call.isEnded;
    });
    this.#queue.unshift(...unrun);
  }

  /** The caller no longer waits for this call. */
  #giveUp(call: Call, error: ObjectsError): void {
    const batch = this.#batch;
    const position = batch?.calls.indexOf(call) ?? -1;
    if (!batch || position < 0 || call.isRead) call.fail(error);
    else this.#doubt(batch.calls.slice(position), error.message);
    if (batch?.calls.every(one => one.isEnded)) batch.controller.abort();
    this.#wake();
  }

  /** Rejects calls that may have run. Those that wait behind them must not run in their place. */
  #doubt(calls: readonly Call[], cause: string): void {
    const open = calls.filter(call => !call.isEnded);
    if (open.length === 0) return;
    for (const call of open) {
      const text = `${keyOf(this.#ref)}.${call.method} may or may not have taken effect: ${cause}`;
      call.fail(new ObjectsError('outcome-unknown', text, { settled: call.settlement() }));
    }
    const text = `an earlier call of ${keyOf(this.#ref)} has an unknown outcome, so this one did not run`;
    for (const call of this.#queue.splice(0)) call.fail(new ObjectsError('not-run', text));
  }

  #lateError(timeoutMs: number): ObjectsError {
    const cause = this.#obstacle;
    if (hasCode(cause, 'no-host') || hasCode(cause, 'frozen')) return cause;
    const text = `${keyOf(this.#ref)} did not answer within ${timeoutMs} ms`;
    if (cause === null) return new ObjectsError('unreachable', text);
    return new ObjectsError('unreachable', `${text}: ${toErrorData(cause).message}`, { cause });
  }

  #frozen(): ObjectsError {
    return new ObjectsError(
      'frozen',
      `${keyOf(this.#ref)}, or an object that the call reaches, is frozen`,
    );
  }

  #busy(): ObjectsError {
    return new ObjectsError(
      'busy',
      `${LIMITS.waitingCalls} calls already wait for ${keyOf(this.#ref)}`,
    );
  }
}
