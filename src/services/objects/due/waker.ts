import { backoffMs } from '../../../kit/waiting.ts';
import type { ObservedRowChange } from '../../../index.ts';
import { Route, type Network } from '../caller/route.ts';
import { fromErrorData } from '../errors.ts';
import { lineageOf } from '../refs.ts';
import { KEYS, parseRow, PLACES, senderOf, type Timer } from '../rows.ts';
import { reportUnexpected, type Tab } from '../tab.ts';

const WAKES_MAX = 32;
const SENDERS_MAX = 32;
const SEGMENTS_MAX = 100;
/** A standing object is asked this often whether it still runs. */
export const PING_MS = 15_000;
/** Timers may stand still during sleep, so long waits are measured again. */
const WAIT_MS_MAX = 60_000;
/** A host whose time is behind is asked again after this time. */
const EARLY_MS = 1_000;

type TimerRow = Timer & { notBeforeMs: number; pingMs: number; readonly stopWatching: () => void };

/** The rows of the `due` partition for one object. */
class Due {
  readonly route: Route;
  /** Segments by id; false once a host has run them. */
  readonly segments = new Map<string, boolean>();
  readonly timers = new Map<string, TimerRow>();
  isWaking = false;
  failures = 0;
  restUntilMs = 0;
  cancel = (): void => undefined;

  constructor(route: Route) {
    this.route = route;
  }
}

/** The work of a type's keeper: it observes the `due` partition, and wakes objects in time. */
export class Waker {
  readonly #tab: Tab;
  readonly #network: Network;
  readonly #type: string;
  readonly #isUsable: (lineage: string) => boolean;
  readonly #objects = new Map<string, Due>();
  readonly #waiting = new Set<Due>();
  readonly #stopObserving: () => void;
  readonly #stopListening: () => void;
  #wakeCount = 0;
  #isStopped = false;

  /** `isUsable`: whether the rows of a lineage are complete. */
  constructor(network: Network, type: string, isUsable: (lineage: string) => boolean) {
    this.#tab = network.tab;
    this.#network = network;
    this.#type = type;
    this.#isUsable = isUsable;
    this.#stopListening = this.#tab.time.on('step', () => this.considerAll());
    const due = this.#tab.ring.partition(PLACES.due(type));
    this.#stopObserving = due.observe({ prefix: KEYS.work }, changes => {
      for (const object of new Set(changes.map(change => this.#record(change)))) {
        this.#consider(object);
      }
    });
  }

  considerAll(): void {
    for (const due of this.#objects.values()) this.#consider(due);
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopObserving();
    this.#stopListening();
    this.#waiting.clear();
    for (const due of this.#objects.values()) {
      due.cancel();
      for (const timer of due.timers.values()) timer.stopWatching();
    }
  }

  #record({ sortKey, value }: ObservedRowChange): Due {
    const [name = '', kind, ...rest] = sortKey.slice(KEYS.work.length).split('\t');
    const id = rest.join('\t');
    const due =
      this.#objects.get(name) ?? new Due(new Route(this.#network, { type: this.#type, name }));
    this.#objects.set(name, due);
    if (kind === 'post') {
      if (value === undefined) due.segments.delete(id);
      else due.segments.set(id, due.segments.get(id) ?? true);
      return due;
    }
    due.timers.get(id)?.stopWatching();
    due.timers.delete(id);
    try {
      const timer = kind === 'timer' ? parseRow('timer', value) : null;
      if (timer) due.timers.set(id, this.#follow(due, timer));
    } catch (error) {
      this.#tab.reportError(error);
    }
    return due;
  }

  #follow(due: Due, timer: Timer): TimerRow {
    const host = timer.standing?.host;
    const onLoss = (): void => {
      row.pingMs = 0;
      this.#consider(due);
    };
    const stopWatching = host ? this.#network.peers.watch(host, onLoss) : () => undefined;
    const row = { ...timer, notBeforeMs: 0, pingMs: timer.standing ? 0 : Infinity, stopWatching };
    if (timer.standing && timer.standing.epoch !== due.route.location?.epoch) {
      due.route.location = undefined;
    }
    return row;
  }

  #consider(due: Due): void {
    due.cancel();
    if (due.isWaking || this.#isStopped) return;
    if (due.segments.size + due.timers.size === 0) {
      this.#waiting.delete(due);
      this.#objects.delete(due.route.ref.name);
      return;
    }
    const { environment } = this.#tab;
    const waitMs = Math.max(this.#untilDueMs(due), due.restUntilMs - environment.now());
    if (waitMs <= 0) this.#waiting.add(due);
    else if (waitMs < Infinity) {
      due.cancel = environment.after(Math.min(waitMs, WAIT_MS_MAX), () => this.#consider(due));
    }
    this.#startWakes();
  }

  #startWakes(): void {
    for (const next of this.#waiting) {
      if (this.#wakeCount >= WAKES_MAX) break;
      this.#waiting.delete(next);
      void this.#wake(next);
    }
  }

  #untilDueMs(due: Due): number {
    const nowMs = this.#tab.environment.now();
    const timeMs = this.#tab.time.now();
    for (const [id, isOpen] of due.segments) {
      if (isOpen && this.#isUsable(lineageOf(senderOf(id)))) return 0;
    }
    const waits = [...due.timers]
      .filter(([birth]) => this.#isUsable(lineageOf(birth)))
      .map(([, { atMs, notBeforeMs, pingMs }]) =>
        Math.min(pingMs - nowMs, Math.max((atMs ?? Infinity) - timeMs, notBeforeMs - nowMs)),
      );
    return Math.min(Infinity, ...waits);
  }

  /** The first open segments of some senders. A random start keeps blocked senders from hiding others. */
  #choose(due: Due): string[][] {
    const bySender = new Map<string, string[]>();
    for (const [id, isOpen] of due.segments) {
      if (!isOpen || !this.#isUsable(lineageOf(senderOf(id)))) continue;
      const ids = bySender.get(senderOf(id)) ?? [];
      bySender.set(senderOf(id), ids);
      ids.push(id);
    }
    const lists = [...bySender.values()];
    const start = due.failures > 0 ? Math.floor(this.#tab.environment.random() * lists.length) : 0;
    const chosen = [...lists.slice(start), ...lists.slice(0, start)].slice(0, SENDERS_MAX);
    return chosen.map(ids => ids.sort().slice(0, SEGMENTS_MAX));
  }

  async #wake(due: Due): Promise<void> {
    const { environment } = this.#tab;
    const lists = this.#choose(due);
    const timers = [...due.timers.values()];
    const startTimeMs = this.#tab.time.now();
    due.isWaking = true;
    this.#wakeCount += 1;
    try {
      const answer = await due.route.wake(lists.flatMap(ids => ids.slice(-1)));
      if (answer.kind === 'failed') throw fromErrorData(answer.error);
      due.failures = answer.kind === 'done' ? 0 : due.failures + 1;
    } catch (error) {
      // A lasting failure is reported once, and then retried quietly.
      if (due.failures++ === 0) reportUnexpected(this.#tab, error);
    }
    const nowMs = environment.now();
    due.restUntilMs = due.failures > 1 ? nowMs + backoffMs(environment, due.failures - 2) : 0;
    if (due.failures === 0) {
      for (const id of lists.flat()) if (due.segments.has(id)) due.segments.set(id, false);
      for (const timer of timers) {
        if (timer.atMs !== null && timer.atMs <= startTimeMs) timer.notBeforeMs = nowMs + EARLY_MS;
        if (timer.standing) timer.pingMs = nowMs + PING_MS;
      }
    }
    due.isWaking = false;
    this.#wakeCount -= 1;
    this.#consider(due);
    this.#startWakes();
  }
}
