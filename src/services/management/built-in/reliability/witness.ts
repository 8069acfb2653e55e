import type { Metrics } from '../../../../index.ts';
import { FadingCount } from '../fading-count.ts';
import { growth, shortId } from '../shared.ts';

/** The time between observations; `Metrics.lagMs` covers as much. Each one counts at most one incident of a peer. */
export const OBSERVE_MS = 5_000;

/** Incidents count only while they go on: old ones make a new one weigh more, but demote no tab by themselves. */
const RECENT_MS = 30_000;

/** The record of a peer without a link is dropped when it has faded to this. */
const FORGOTTEN_COUNT = 0.25;

type PeerRecord = { readonly incidents: FadingCount; counter: number; isLinked: boolean };

/** Counts this tab's own pauses, and the late votes and silences that it sees of other peers. */
export class Witness {
  readonly #pauses = new FadingCount();
  readonly #peers = new Map<string, PeerRecord>();
  #observedMs = Infinity;

  get lastPauseMs(): number {
    return this.#pauses.lastMs;
  }

  pauses(nowMs: number): number {
    return recent(this.#pauses, nowMs);
  }

  /** The recent incidents of each linked peer, by its short id. */
  incidents(nowMs: number): Record<string, number> {
    const linked = [...this.#peers].filter(([, { isLinked }]) => isLinked);
    return Object.fromEntries(
      linked.map(([peer, { incidents }]) => [shortId(peer), recent(incidents, nowMs)]),
    );
  }

  /** Counts an incident that another loop has seen. */
  blame(peer: string, nowMs: number): void {
    this.#peers.get(peer)?.incidents.add(1, nowMs);
  }

  observe(
    { atMs, lagMs, links }: Pick<Metrics, 'atMs' | 'lagMs' | 'links'>,
    pauseMs: number,
  ): void {
    const hasPaused = Math.max(lagMs, atMs - this.#observedMs - OBSERVE_MS) > pauseMs;
    this.#observedMs = atMs;
    if (hasPaused) this.#pauses.add(1, atMs);
    for (const record of this.#peers.values()) record.isLinked = false;
    for (const { peer, lateVotes, wrongSuspicions } of links) {
      const counter = lateVotes + wrongSuspicions;
      const record = this.#peers.get(peer) ?? {
        incidents: new FadingCount(),
        counter,
        isLinked: true,
      };
      // To a tab that has paused, all others seem late.
      if (!hasPaused && growth(record.counter, counter) > 0) record.incidents.add(1, atMs);
      this.#peers.set(peer, { ...record, counter, isLinked: true });
    }
    for (const [peer, { incidents, isLinked }] of this.#peers) {
      if (!isLinked && incidents.at(atMs) < FORGOTTEN_COUNT) this.#peers.delete(peer);
    }
  }
}

function recent(count: FadingCount, nowMs: number): number {
  return nowMs - count.lastMs > RECENT_MS ? 0 : Math.round(count.at(nowMs));
}
