import {
  handedTo,
  patienceMs,
  randomName,
  watchHolder,
  type Known,
} from '../../../kit/claims/index.ts';
import { isTransient } from '../../../kit/errors.ts';
import { asUpkeep } from '../../../kit/transactions.ts';
import { backoffMs, sleep } from '../../../kit/waiting.ts';
import type { PeerId } from '../../../index.ts';
import type { Reply } from '../protocol.ts';
import { headRowOf, partitionOf, type Head } from '../rows.ts';
import { Wakeup } from '../support/wakeup.ts';
import { Lane } from './lane.ts';
import type { Settings } from './settings.ts';
import { LaneLost, type LanePlace } from './tenure.ts';

/** How often a tab without the lane asks its holder whether it still consumes it. */
const CHECK_MS = 3_000;
/** Tabs that consume more lanes wait this much longer for each, so that a free lane goes to another. */
const STAGGER_MS = 100;
const CLAIM_MS = 5_000;
/** The rest after losing a lane doubles this often, if the losses follow each other within `LOSS_MS`. */
const REST_DOUBLINGS_MAX = 3;
const LOSS_MS = 120_000;
/** Senders wait for a new consumer's load for this time at most. Then they commit their segments themselves. */
const LOAD_MS = 2_000;
/** They get an answer after this time, before they would give the consumer up. */
const LOAD_REPLY_MS = 400;

/** The row of the control partition that is written when a lane is released. */
export const RELEASED_KEY = 'released';

export interface LaneConsumerPorts {
  /** The number of lanes that this tab holds or is about to get. */
  load(): number;
  /** Asks the holder whether it still runs the lane, or would hand it over. */
  check(holder: PeerId, onReply: (reply: Reply) => void): Promise<void>;
  /** Runs the handlers of a loaded lane until it ends. */
  run(lane: Lane): Promise<void>;
}

/** This tab's part in one lane: it stands by, takes the lane over, runs it, and releases it. */
export class LaneConsumer {
  readonly #settings: Settings;
  readonly #index: number;
  readonly #partition: string;
  readonly #ports: LaneConsumerPorts;
  readonly #stopping = new AbortController();
  readonly #wakeup = new Wakeup();
  readonly #loaded = new Wakeup();
  #loadingUntilMs = -Infinity;
  #lane: Lane | null = null;
  /** `invited`: the holder will hand the lane to this tab. `holding` includes claiming and loading. */
  #state: 'standby' | 'invited' | 'holding' = 'standby';
  /** The tab that gets the lane when it is drained. */
  #heir: PeerId | null = null;
  #heldUntilMs = 0;
  /** Whether this tab's last tenure ended against its will. */
  #wasInterrupted = false;
  /** The last time that another tab took the lane from this one, and how often before in a row. */
  #loss = { atMs: -Infinity, stalls: 0 };
  /** Whether the head may have changed since it was read. */
  #hasNews = false;

  constructor(settings: Settings, lane: number, ports: LaneConsumerPorts) {
    this.#settings = settings;
    this.#index = lane;
    this.#partition = partitionOf(settings.definition.name, lane);
    this.#ports = ports;
  }

  /** The lane, while this tab runs it. */
  get lane(): Lane | null {
    return this.#lane?.isOpen ? this.#lane : null;
  }

  /** Whether senders should wait, because this tab is about to run the lane. */
  get isLoading(): boolean {
    return this.#settings.ring.environment.now() < this.#loadingUntilMs;
  }

  get isCounted(): boolean {
    return this.#state !== 'standby' && this.#heir === null;
  }

  /** Resolves after `stop`. Rejects if the lane cannot be consumed at all. */
  async run(): Promise<void> {
    const { environment } = this.#settings.ring;
    const { signal } = this.#stopping;
    for (let failureCount = 0; !signal.aborted;) {
      try {
        await this.#round();
        failureCount = 0;
      } catch (error) {
        if (!isTransient(error)) throw error;
        await sleep(environment, backoffMs(environment, failureCount++), signal);
      }
    }
  }

  /** With `isAbrupt`, running handlers are not awaited, and the lane is not released. */
  stop(isAbrupt: boolean): void {
    this.#stopping.abort();
    if (isAbrupt) this.#lane?.tenure.abort();
    else this.#lane?.tenure.drain();
    this.#wakeup.notify();
  }

  /** A lane has been released, or the lineage has changed. */
  onNews(): void {
    const lineage = this.#settings.ring.lineage.id;
    if (this.#lane?.tenure.place.lineage !== lineage) this.#lane?.tenure.abort();
    this.#hasNews = true;
    this.#wakeup.notify();
  }

  /** Answers a tab that stands by with `load` lanes. It gets this one if that evens the load. */
  async onCheck(from: PeerId, load: number): Promise<Reply> {
    if (this.#state === 'standby') return { type: 'absent' };
    const tenure = this.lane?.tenure;
    if (tenure && !tenure.isEnding && this.#ports.load() >= load + 2) {
      this.#heir = from;
      tenure.drain();
    }
    // A tab that answers but cannot reach the lane's replicas must not keep it: this read rejects.
    if (this.#lane?.tenure.isFailing !== false) {
      await this.#place().row.read({ timeoutMs: CLAIM_MS });
    }
    return { type: this.#heir === from ? 'yielding' : 'running' };
  }

  /** Holds a sender back for a moment. The load reads the lane again and again while senders write to it. */
  awaitLoad(): Promise<void> {
    return this.#loaded.waitAtMost(this.#settings.ring.environment, LOAD_REPLY_MS);
  }

  /** Keeps the claim, but does not run the lane for this time. */
  hold(forMs: number): void {
    this.#heldUntilMs = this.#settings.ring.environment.now() + forMs;
    if (forMs > 0) this.#lane?.tenure.drain();
    this.#wakeup.notify();
  }

  #place(): LanePlace {
    const { ring } = this.#settings;
    const partition = this.#partition;
    const lineage = ring.lineage.id;
    return { index: this.#index, partition, lineage, row: headRowOf(ring, partition, lineage) };
  }

  async #round(): Promise<void> {
    const { ring } = this.#settings;
    const { signal } = this.#stopping;
    const heldMs = this.#heldUntilMs - ring.environment.now();
    if (heldMs > 0) return this.#wakeup.waitAtMost(ring.environment, heldMs);
    if (ring.lineage.isContinuation) {
      this.#state = 'standby'; // The other side may still consume the same messages.
      return this.#wakeup.wait();
    }
    const place = this.#place();
    this.#hasNews = false;
    const { head } = await place.row.read({ timeoutMs: CLAIM_MS });
    const isOrderly = head.holder === ring.id && this.#state !== 'standby';
    if (this.#wasInterrupted && head.holder !== ring.id) this.#onLoss();
    this.#wasInterrupted = false;
    if (head.holder !== ring.id) {
      if (this.#state === 'holding') this.#state = 'standby';
      if (head.holder !== null && !(await this.#standBy(head.holder))) return;
      this.#state = 'standby';
      // Two live tabs that suspect each other would take the lane in turns, and neither would finish.
      const restMs = this.#loss.atMs + patienceMs(this.#loss) - ring.environment.now();
      if (head.holder !== null && restMs > 0) {
        return this.#wakeup.waitAtMost(ring.environment, restMs);
      }
      const delayMs = (this.#ports.load() + ring.environment.random() / 2) * STAGGER_MS;
      if (head.epoch > 0) await sleep(ring.environment, delayMs, signal);
    }
    if (signal.aborted) return;
    const known = await this.#claim(place, head, isOrderly);
    if (known) await this.#consume(place, known);
  }

  #onLoss(): void {
    const atMs = this.#settings.ring.environment.now();
    const count = atMs - this.#loss.atMs < LOSS_MS ? this.#loss.stalls + 1 : 0;
    this.#loss = { atMs, stalls: Math.min(count, REST_DOUBLINGS_MAX) };
  }

  /** Resolves to true if the holder is lost, and to false if the head must be read again. */
  async #standBy(holder: PeerId): Promise<boolean> {
    const { ring } = this.#settings;
    let verdict: boolean | null = null;
    const decide = (isLost: boolean): void => {
      verdict ??= isLost;
      this.#wakeup.notify();
    };
    const isOver = (): boolean =>
      verdict !== null || this.#hasNews || this.#stopping.signal.aborted;
    const stopWatching = watchHolder(ring, holder, () => decide(true));
    let missCount = 0;
    let cancelCheck = (): void => undefined;
    const onReply = ({ type }: Reply): void => {
      if (isOver()) return;
      this.#state = type === 'yielding' ? 'invited' : 'standby';
      missCount = type === 'running' || type === 'yielding' ? 0 : missCount + 1;
      // Two in a row, because an heir is named before it knows. The epoch guards the takeover.
      if (missCount >= 2) return decide(true);
      cancelCheck = ring.environment.after(missCount > 0 ? CHECK_MS / 3 : CHECK_MS, check);
    };
    const check = (): void => {
      this.#ports.check(holder, onReply).catch(this.#settings.onError);
    };
    check();
    while (!isOver()) await this.#wakeup.wait();
    stopWatching();
    cancelCheck();
    return (verdict ??= false);
  }

  async #claim(place: LanePlace, seen: Head, isOrderly: boolean): Promise<Known<Head> | null> {
    const { ring } = this.#settings;
    const change = (taken: Head): Head | null => {
      if (ring.lineage.id !== place.lineage) return null;
      const birth = taken.birth || randomName(ring.environment);
      return { ...taken, birth, stalls: isOrderly ? seen.stalls : taken.stalls };
    };
    this.#state = 'holding';
    const known = await place.row.takeOver(seen.epoch, { change, timeoutMs: CLAIM_MS });
    const { holder, epoch } = known.head;
    return holder === ring.id && epoch > seen.epoch ? known : null;
  }

  async #consume(place: LanePlace, known: Known<Head>): Promise<void> {
    const lane = new Lane(this.#settings, place, known);
    const { tenure } = lane;
    this.#lane = lane;
    if (this.#stopping.signal.aborted) tenure.drain();
    try {
      await this.#load(lane);
      await this.#ports.run(lane);
    } catch (error) {
      tenure.abort(error);
    }
    const isDrained = !tenure.signal.aborted;
    const heir = this.#heir;
    this.#wasInterrupted = !isDrained;
    tenure.abort();
    this.#lane = null;
    try {
      if (!(tenure.signal.reason instanceof LaneLost)) throw tenure.signal.reason;
      const isLeaving = heir !== null || this.#stopping.signal.aborted;
      if (isDrained && isLeaving) await this.#release(place, tenure.head, heir);
    } finally {
      this.#heir = null;
    }
  }

  async #load(lane: Lane): Promise<void> {
    this.#loadingUntilMs = this.#settings.ring.environment.now() + LOAD_MS;
    try {
      await lane.load();
    } finally {
      this.#loadingUntilMs = -Infinity;
      this.#loaded.notify();
    }
  }

  async #release({ row }: LanePlace, held: Head, heir: PeerId | null): Promise<void> {
    const { ring, definition } = this.#settings;
    await asUpkeep(ring).transaction(
      async tx => {
        const head = await row.get(tx);
        if (head.stamp !== held.stamp) return;
        row.put(tx, handedTo(head, heir));
        tx.partition(definition.control).put(RELEASED_KEY, randomName(ring.environment));
      },
      { timeoutMs: CLAIM_MS },
    );
    this.#state = 'standby';
  }
}
