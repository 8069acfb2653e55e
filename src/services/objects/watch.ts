import { guarded } from '../../kit/listeners.ts';
import { inMicrotask } from '../../kit/microtask.ts';
import { sleep } from '../../kit/waiting.ts';
import type { ObservedRowChange, Value } from '../../index.ts';
import { hasCode } from './errors.ts';
import { KEYS, parseRow, PLACES, type Head } from './rows.ts';
import type { Fault, ObjectView, Watcher } from './space-types.ts';
import { currentHead, reaches, type Snapshot } from './store/directory.ts';
import { reportUnexpected, type Tab } from './tab.ts';
import type { Ref } from './types.ts';
import { clone } from './values.ts';

/** While a fault is temporary, the object is asked this often whether it is back. */
const PROBE_INTERVAL_MS = 2_000;

/** What a tab shows of an object. A state that it cannot migrate is shown as it is stored. */
export function viewOf(tab: Tab, ref: Ref, { head, state }: Snapshot): ObjectView {
  let value = state?.value ?? null;
  try {
    value = tab.classes.find(ref.type)?.stateFrom(state) ?? value;
  } catch (error) {
    if (!hasCode(error, 'migration-failed')) throw error;
  }
  return { ...placeOf(head), state: clone(value), exists: state !== null };
}

function placeOf(head: Head | null): Omit<ObjectView, 'state' | 'exists'> {
  const { revision = 0, holder: host = null, epoch = 0, version = 0 } = head ?? {};
  return { revision, host, epoch, version };
}

type Subscriber = {
  readonly ref: Ref;
  readonly watcher: Watcher;
  /** What it has been told. */
  view: ObjectView | null;
  stateName: string | null;
  fault: Fault | null;
};

/** Observes one object for all its watchers in this tab. */
export class Watch {
  /** The latest commit that has arrived completely; null before the first. */
  snapshot: Snapshot | null = null;
  readonly subscribers = new Set<Subscriber>();
  readonly #tab: Tab;
  readonly #ref: Ref;
  readonly #probe: () => Promise<boolean>;
  readonly #rows = new Map<string, Value>();
  #observation = new AbortController();
  #fault: Fault = 'ok';
  #isProbing = false;
  /** The revision up to which events are delivered, or are older than this watch. */
  #eventsAt: number | null = null;

  /** `probe` resolves to whether a host has answered. */
  constructor(tab: Tab, ref: Ref, probe: () => Promise<boolean>) {
    this.#tab = tab;
    this.#ref = ref;
    this.#probe = probe;
    this.restart();
  }

  /** Observes from the start, as is necessary in another lineage. */
  restart(): void {
    this.stop();
    this.#observation = new AbortController();
    this.#rows.clear();
    this.#eventsAt = null;
    const { signal } = this.#observation;
    const rows = this.#tab.ring.partition(PLACES.object(this.#ref));
    const onChanges = guarded(this.#tab, this.#onChanges.bind(this));
    rows.observe({ prefix: KEYS.watched }, onChanges, { signal });
  }

  stop(): void {
    this.#observation.abort();
  }

  /** The first callback is never synchronous. */
  add(ref: Ref, watcher: Watcher): Subscriber {
    const subscriber = { ref, watcher, view: null, stateName: null, fault: null };
    this.subscribers.add(subscriber);
    inMicrotask(() => this.#inform(subscriber));
    return subscriber;
  }

  /** A call, or the ring, has found this out. */
  setFault(fault: Fault): void {
    if (fault === this.#fault) return;
    this.#fault = fault;
    for (const subscriber of [...this.subscribers]) this.#inform(subscriber);
    if (!this.#isProbing) void this.#probeWhileFaulty();
  }

  async #probeWhileFaulty(): Promise<void> {
    this.#isProbing = true;
    const isFaulty = (): boolean => this.#fault !== 'ok' && !this.#observation.signal.aborted;
    while (isFaulty()) {
      await sleep(this.#tab.environment, PROBE_INTERVAL_MS, this.#observation.signal);
      try {
        if (isFaulty() && (await this.#probe())) this.setFault('ok');
      } catch (error) {
        this.setFault(hasCode(error, 'no-host') ? 'no-host' : 'unreachable');
        reportUnexpected(this.#tab, error);
      }
    }
    this.#isProbing = false;
  }

  #onChanges(changes: readonly ObservedRowChange[]): void {
    for (const { sortKey, value } of changes) {
      if (value === undefined) this.#rows.delete(sortKey);
      else this.#rows.set(sortKey, value);
    }
    const heads = [...this.#rows]
      .filter(([key]) => key.startsWith(KEYS.head('')))
      .map(([, value]) => parseRow('head', value) as Head);
    const head = currentHead(this.#tab, heads);
    // The birth of another network waits for its adoption.
    if (!head && heads.length > 0) return;
    const isLive = head?.status === 'live';
    const state = isLive ? parseRow('state', this.#rows.get(KEYS.state(head.birth))) : null;
    // After a gap, the rows of one commit may arrive apart.
    if (isLive && state?.revision !== head.stateAt) return;
    const before = this.snapshot?.head;
    this.snapshot = { head, state };
    if (head) this.#tab.copies.setHead(this.#ref, { head, version: undefined });
    const row = head && parseRow('events', this.#rows.get(KEYS.events(head.birth)));
    const events = row && row.revision > (this.#eventsAt ?? Infinity) ? row.events : [];
    this.#eventsAt = head ? Math.max(this.#eventsAt ?? head.revision, row?.revision ?? 0) : 0;
    const hasConflict = (head?.conflicts.length ?? 0) > (before?.conflicts.length ?? 0);
    for (const subscriber of [...this.subscribers]) {
      const { ref, watcher } = subscriber;
      this.#inform(subscriber);
      if (!reaches(ref, head) && ref.birth !== head?.birth) continue;
      for (const event of events) this.#tell(subscriber, () => watcher.event?.(clone(event)));
      if (hasConflict) this.#tell(subscriber, () => watcher.conflict?.());
    }
  }

  /** Tells a subscriber the view and the fault state, if they are new to it. */
  #inform(subscriber: Subscriber): void {
    const { ref, watcher } = subscriber;
    const { head = null, state = null } = this.snapshot ?? {};
    const isDeleted = this.snapshot !== null && (head?.status === 'deleted' || !reaches(ref, head));
    if (this.snapshot && watcher.change) {
      const stateName = state && !isDeleted ? `${head?.birth} ${state.revision}` : '';
      const last = subscriber.view;
      const place = placeOf(head);
      if (!last || stateName !== subscriber.stateName) {
        subscriber.view = viewOf(this.#tab, ref, { head, state: isDeleted ? null : state });
      } else if (place.host !== last.host || place.epoch !== last.epoch) {
        subscriber.view = { ...last, ...place };
      }
      subscriber.stateName = stateName;
      const { view } = subscriber;
      if (view && view !== last) this.#tell(subscriber, () => watcher.change?.(view));
    }
    const fault = isDeleted ? 'deleted' : this.#fault;
    if (fault === subscriber.fault || (fault === 'ok' && !this.snapshot)) return;
    subscriber.fault = fault;
    this.#tell(subscriber, () => watcher.fault?.(fault));
  }

  #tell(subscriber: Subscriber, callback: () => void): void {
    if (this.subscribers.has(subscriber)) guarded(this.#tab, callback)();
  }
}
