import type { Environment } from '../../../../index.ts';
import { randomHex } from '../../../../kit/bytes.ts';
import { codeOf, isVaultFull } from '../../../../kit/errors.ts';
import type { Listeners } from '../../../../kit/listeners.ts';
import { Semaphore } from '../../../../kit/semaphore.ts';
import { Deferred, onAbort, sleep, unlessAborted, withSignals } from '../../../../kit/waiting.ts';
import { isFileId } from '../../model/attachment.ts';
import type { DraftRun } from './copy/draft.ts';
import type { Device } from './disk/device.ts';
import { failureOf, isTransient } from './disk/failures.ts';
import { idOf, type Action, type Failure, type SavedAction } from './disk/records.ts';
import { EarlierEdits, orderOf, type Order } from './edit-order.ts';
import type { Mirror } from './outbox/mirror.ts';
import type { SavedFiles } from './saved-files.ts';
import type { Edits } from './saved-holds.ts';

const UPLOADS_AT_ONCE = 3;
/** Half of the writers that a receipt remembers, so that it forgets none whose action is still in the outbox. */
const WRITER_COUNT_MAX = 16;
const RETRY_MS = 1_000;
/** An upload pins its file for a day. */
const FRESH_MS = 3_600_000;

/** What the waiting room needs of the outbox. */
export interface WaitingPorts {
  readonly device: Device;
  readonly mirror: Mirror;
  readonly listeners: Listeners;
}

interface RoomPorts extends WaitingPorts {
  readonly environment: Environment;
  /** Fires when the client or the ring ends. */
  readonly signal: AbortSignal;
  readonly saved: SavedFiles;
  /** Outlasts outages. With `isOnce` it may reject with a transient error instead. */
  upload(id: string, rows: Order['rows'], signal: AbortSignal, isOnce: boolean): Promise<void>;
  /** Gives up some reservations of other files than these, and resolves to their number. Only a client has a quota. */
  abandon?(keeps: string[], signal: AbortSignal): Promise<unknown>;
  /** Hears of the edits with files. Only a peer has holds, which follow them. */
  readonly follow?: (edits: Edits) => Promise<void>;
  /** Further files that must stay saved, because the ring does not have their holds yet. */
  owed?(): Promise<string[]>;
}

/** The work for one waiting edit. `outcome` is set when its files are uploaded, or one is refused. */
interface Job {
  readonly ending: AbortController;
  outcome?: { readonly refusal: Failure | null };
}

/**
 * Keeps the edits that name a saved file out of the outbox until the network has the file. They are saved and shown like
 * all others. Later edits pass them, unless their order may matter.
 *
 * 1. A waiting edit has a writer of its own, because a receipt counts each writer's actions in their order.
 * 2. It leaves the room and enters the outbox in one transaction of the disk, so only one tab moves it.
 * 3. Every edit ends in the outbox, also one that is refused or withdrawn. Its dependents are rejected as usual.
 */
export class WaitingRoom {
  readonly #ports: RoomPorts;
  readonly #jobs = new Map<string, Job>();
  /** When the files of each pending edit were uploaded by this tab. */
  readonly #uploadedMs = new Map<string, number>();
  readonly #places = new Semaphore(UPLOADS_AT_ONCE);
  readonly #lines = new Map<string, { readonly turns: Semaphore; count: number }>();
  /** The lists of the mirror that the last pass has seen. */
  #seen: readonly unknown[] = [];
  /** The files that edits named at the last sweep; null before the first. */
  #named: ReadonlySet<string> | null = null;
  /** The pending edits that `follow` has last heard of; null before the first pass. */
  #followedIds: string | null = null;
  #isDue = false;
  #isRunning = false;

  constructor(ports: RoomPorts) {
    this.#ports = ports;
    const { mirror, listeners, signal } = ports;
    const onChange = (): void => {
      const lists = [mirror.waiting, mirror.actions, mirror.rejected];
      if (lists.some((list, at) => list !== this.#seen[at])) this.#wake();
      this.#seen = lists;
    };
    onAbort(signal, listeners.add(onChange));
    onChange();
  }

  /** Returns the action as it is to be saved: with `files` if it has to wait. */
  readonly admit = async (given: Action, run: DraftRun): Promise<Action> => {
    const { mirror, saved, environment } = this.#ports;
    const ids = [...new Set(fileIdsIn(given.args))];
    const headers = await Promise.all(ids.map(id => saved.header(id)));
    const files = ids.filter((_, at) => headers[at]);
    const waiting = [...mirror.waiting, ...mirror.fresh.keys()].filter(one => one.files);
    if (files.length + waiting.length === 0) return given;
    const action = { ...given, order: orderOf(given, run) };
    const earlier = new EarlierEdits();
    for (const one of files.length > 0 ? [] : waiting) earlier.add(one);
    if (files.length === 0 && !earlier.isBehind(action)) return given;
    const writer = randomHex(environment, 8);
    return { ...action, creation: action.creation ?? idOf(action), writer, number: 1, files };
  };

  /**
   * Uploads the files of an action in the outbox again, unless that has just been done: others collect a file that no row
   * names. Resolves to the refusal, if there is one.
   */
  async confirm(action: Action, signal: AbortSignal): Promise<Failure | null> {
    if (this.isFresh(action)) return null;
    try {
      await this.#uploadAll(action, signal);
      return null;
    } catch (error) {
      if (signal.aborted || (isTransient(error) && !isVaultFull(error))) throw error;
      return failureOf(error);
    }
  }

  /** Whether this tab has uploaded the files of the action lately. */
  isFresh(action: Action): boolean {
    const atMs = this.#uploadedMs.get(idOf(action)) ?? -Infinity;
    return Math.abs(this.#ports.environment.wallMs() - atMs) < FRESH_MS;
  }

  #wake(): void {
    this.#isDue = true;
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    const { environment, signal } = this.#ports;
    this.#isRunning = true;
    while (this.#isDue && !signal.aborted) {
      this.#isDue = false;
      try {
        await this.#pass();
      } catch (error) {
        if (!isTransient(error)) environment.reportError(error);
        else if (!signal.aborted) await sleep(environment, RETRY_MS, signal);
        this.#isDue ||= isTransient(error);
      }
    }
    this.#isRunning = false;
  }

  async #pass(): Promise<void> {
    const { mirror } = this.#ports;
    if (!mirror.meta) await mirror.catchUp();
    await this.#follow();
    const waitingIds = new Set(mirror.waiting.map(idOf));
    for (const [id, { ending }] of this.#jobs) {
      if (waitingIds.has(id)) continue;
      ending.abort();
      this.#jobs.delete(id);
    }
    const earlier = new EarlierEdits();
    let room = WRITER_COUNT_MAX - new Set(mirror.actions.map(({ writer }) => writer)).size;
    const ready: SavedAction[] = [];
    for (const action of mirror.waiting) {
      const { outcome } = earlier.isBehind(action) ? ({} as Job) : this.#jobOf(action);
      if (outcome && room > 0) {
        room -= 1;
        ready.push({ ...action, ...(outcome.refusal && { refusal: outcome.refusal }) });
      } else earlier.add(action);
    }
    if (ready.length > 0) await mirror.release(ready);
    await this.#sweep();
  }

  #jobOf(action: Action): Job {
    const known = this.#jobs.get(idOf(action));
    if (known) return known;
    const job: Job = { ending: new AbortController() };
    this.#jobs.set(idOf(action), job);
    if (action.files?.length) void this.#upload(action, job);
    else job.outcome = { refusal: null };
    return job;
  }

  async #upload(action: Action, job: Job): Promise<void> {
    await withSignals([job.ending.signal, this.#ports.signal], async signal => {
      try {
        await this.#uploadAll(action, signal, () => this.#makeRoom(action, signal));
        job.outcome = { refusal: null };
      } catch (error) {
        if (!signal.aborted) job.outcome = { refusal: failureOf(error) };
      }
    });
    this.#wake();
  }

  /** With `makeRoom` the edit waits: for the network, and for room if a file is over the quota. */
  async #uploadAll(
    action: Action,
    signal: AbortSignal,
    makeRoom?: () => Promise<void>,
  ): Promise<void> {
    const { upload, environment } = this.#ports;
    const rows = action.order?.rows ?? [];
    for (const id of action.files ?? []) {
      // Waiting edits keep their turn until the outbox is online. So the outbox itself must not wait for one.
      const send = (): Promise<void> =>
        makeRoom
          ? this.#inTurn(id, () => upload(id, rows, signal, false), signal)
          : upload(id, rows, signal, true);
      await send().catch(async (error: unknown) => {
        if (!makeRoom || codeOf(error) !== 'over-quota') throw error;
        await makeRoom();
        await send();
      });
    }
    this.#uploadedMs.set(idOf(action), environment.wallMs());
  }

  /** Earlier edits may delete files, and withdrawn or rejected ones may have left reservations. */
  async #makeRoom(action: Action, signal: AbortSignal): Promise<void> {
    const { mirror, listeners, environment } = this.#ports;
    const pending = (): Action[] => [...mirror.actions, ...mirror.waiting];
    const ids = pending().map(idOf);
    const earlier = new Set(ids.slice(0, Math.max(0, ids.indexOf(idOf(action)))));
    const decided = new Deferred<void>();
    const check = (): void => {
      if (!pending().some(one => earlier.has(idOf(one)))) decided.reach();
    };
    check();
    await unlessAborted(decided.reached, signal, why => why).finally(listeners.add(check));
    for (let count: unknown; count !== 0;) {
      await mirror.catchUp();
      const keeps = [...new Set(pending().flatMap(({ files = [] }) => files))];
      try {
        count = (await this.#ports.abandon?.(keeps, signal)) ?? 0;
      } catch (error) {
        if (signal.aborted || !isTransient(error)) throw error;
        await sleep(environment, RETRY_MS, signal);
      }
    }
  }

  /** Edits that name one file take one place among them. */
  async #inTurn(id: string, upload: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const line = this.#lines.get(id) ?? { turns: new Semaphore(1), count: 0 };
    this.#lines.set(id, line);
    line.count += 1;
    try {
      await line.turns.run(() => this.#places.run(upload, signal), signal);
    } finally {
      if (--line.count === 0) this.#lines.delete(id);
    }
  }

  /** Runs before an edit leaves the room, so that none commits unheard of. */
  async #follow(): Promise<void> {
    const { mirror, follow } = this.#ports;
    const actions = [...mirror.waiting, ...mirror.actions].filter(({ files }) => files?.length);
    const pending = new Map(actions.map(action => [idOf(action), action.files ?? []]));
    const ids = [...pending.keys()].sort().join();
    if (!follow || ids === this.#followedIds) return;

    const mayHaveCommitted = (id: string): boolean =>
      mirror.rejected.some(
        one => idOf(one.action) === id && one.failure.code === 'outcome-unknown',
      );
    const hasFailed = (id: string): boolean => mirror.isRejected(id) && !mayHaveCommitted(id);
    await follow({ pending, hasFailed });
    this.#followedIds = ids;
  }

  /** A rejected edit keeps its files, because it may be retried. */
  async #sweep(): Promise<void> {
    const { mirror, saved } = this.#ports;
    const rejected = mirror.rejected.map(({ action }) => action);
    const all = [...mirror.waiting, ...mirror.actions, ...mirror.fresh.keys(), ...rejected];
    const named = new Set(all.flatMap(({ files = [] }) => files));
    if (!this.#named || [...this.#named].some(id => !named.has(id))) {
      await saved.sweep(new Set([...named, ...((await this.#ports.owed?.()) ?? [])]));
    }
    this.#named = named;
    const ids = new Set(all.map(idOf));
    for (const id of this.#uploadedMs.keys()) if (!ids.has(id)) this.#uploadedMs.delete(id);
  }
}

function fileIdsIn(value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return isFileId(value) ? [value] : [];
  return ArrayBuffer.isView(value) ? [] : Object.values(value).flatMap(fileIdsIn);
}
