import * as v from 'valibot';
import type { Metrics, PeerId, Tabring } from '../../../../index.ts';
import type { Kit } from '../../kit.ts';
import { FadingCount } from '../fading-count.ts';
import type { Witness } from '../reliability/witness.ts';
import { growth, isOnRing, numberField, whenStopped } from '../shared.ts';
import { BURST_SECONDS, verdicts, type Conduct, type Verdict } from './verdicts.ts';

export interface ProtectionSettings {
  /** The messages, requests and broadcasts that one peer may send to a tab. Default 500. */
  readonly messagesPerSecond: number;
  /** The same in bytes. Default 8,000,000. */
  readonly bytesPerSecond: number;
  /** A peer with more recent malformed frames is cut off. Default 20. */
  readonly malformedFramesMax: number;
  /** The time of a first cut-off, and the time that a slowed peer must keep its limit. Default 10,000. */
  readonly cutOffMs: number;
  /** A peer shares the newcomers' budget for this long after this tab first saw it. Default 60,000. */
  readonly newcomerMs: number;
}

const SETTINGS = v.object({
  messagesPerSecond: numberField(500, 10),
  bytesPerSecond: numberField(8_000_000, 65_536),
  malformedFramesMax: numberField(20, 1),
  cutOffMs: numberField(10_000, 1_000, 3_600_000),
  newcomerMs: numberField(60_000, 0),
});

/** The ring allows 256 budgets; the rest is left to the application. */
const LIMITED_COUNT_MAX = 192;

/** The record of a peer that has been out of sight for this long is dropped. */
const FORGET_MS = 1_800_000;
const RECORD_COUNT_MAX = 1_024;

/** Slows peers that send over their budget, and cuts off those that go on. */
export function startProtection(kit: Kit, witness: Witness): void {
  const settings = kit.section<ProtectionSettings>('protection', SETTINGS);
  const guard = new Guard(kit.ring, settings);
  kit.commandLoop<Verdict[], Verdict[]>({
    name: 'protection',
    scope: 'tab',
    domain: 'traffic',
    rank: 'protection',
    everyMs: 500,
    label: 'peers that need a limit',
    goal: { max: 0 },
    detect: () => {
      if (!isOnRing(kit.ring)) return null;
      const due = verdicts(guard.observe(kit.metrics()), settings());
      return { value: due.length, detail: due.slice(0, Math.min(64, guard.room)) };
    },
    analyse: ({ detail: [first, ...others] }) =>
      first ? { command: [first, ...others], why: describe(first, others) } : null,
    actuator: {
      name: 'budgets',
      settleMs: 1_000,
      apply(all) {
        for (const verdict of all) {
          guard.impose(verdict);
          if (verdict.share === 0) witness.blame(verdict.peer, kit.ring.environment.now());
        }
      },
      restore: () => guard.liftAll(),
    },
  });
  whenStopped(kit, 'protection', () => guard.liftAll());
}

function describe({ peer, share, forMs, reason }: Verdict, others: readonly Verdict[]): string {
  const action = share === 0 ? `cut it off for ${forMs / 1_000} s` : 'slow it down';
  const cutCount = others.filter(other => other.share === 0).length;
  const cut = cutCount > 0 ? `, and cut off ${cutCount} more` : '';
  const slowed = others.length > cutCount ? `, and slow ${others.length - cutCount} more` : '';
  return `${peer} ${reason}: ${action}${cut}${slowed}`;
}

type PeerRecord = {
  readonly firstMs: number;
  seenMs: number;
  counters: { messages: number; bytes: number; malformedFrames: number };
  load: number;
  excess: number;
  malformed: FadingCount;
  readonly cutOffs: FadingCount;
  limit: { readonly share: number; readonly forMs: number; untilMs: number } | null;
};

/** Keeps an account for each peer, and sets and lifts the ring's budgets. */
class Guard {
  readonly #ring: Tabring;
  readonly #settings: () => ProtectionSettings;
  readonly #records = new Map<PeerId, PeerRecord>();
  #observedMs: number | null = null;

  constructor(ring: Tabring, settings: () => ProtectionSettings) {
    this.#ring = ring;
    this.#settings = settings;
  }

  /** The number of further peers that may be limited. */
  get room(): number {
    const limited = [...this.#records.values()].filter(({ limit }) => limit);
    return Math.max(0, LIMITED_COUNT_MAX - limited.length);
  }

  observe(metrics: Metrics): Conduct[] {
    const { atMs } = metrics;
    this.#account(metrics);
    for (const [peer, record] of this.#records) {
      const { limit } = record;
      // A slowed peer keeps its limit for as long as it needs one.
      const isNeeded = limit && limit.share > 0 && record.load > 0.9 * limit.share;
      if (isNeeded && this.#deserves(record, atMs)) limit.untilMs = atMs + limit.forMs;
      if (limit && atMs >= limit.untilMs) this.#expire(peer, record);
      const isOld = atMs - record.seenMs > (this.#records.size > RECORD_COUNT_MAX ? 0 : FORGET_MS);
      if (isOld && !record.limit) this.#records.delete(peer);
    }
    return [...this.#records].map(([peer, record]) => ({
      peer,
      isNewcomer: this.#isNewcomer(record, atMs),
      load: record.load,
      excess: record.excess,
      malformedFrames: record.malformed.at(atMs),
      share: record.limit?.share ?? null,
      cutOffs: record.cutOffs.at(atMs),
    }));
  }

  impose({ peer, share, forMs }: Omit<Verdict, 'reason'>): void {
    const record = this.#records.get(peer as PeerId);
    if (!record) return;
    const { messagesPerSecond, bytesPerSecond } = this.#settings();
    const nowMs = this.#ring.environment.now();
    this.#ring.limit(peer as PeerId, {
      messagesPerSecond: share * messagesPerSecond,
      bytesPerSecond: share * bytesPerSecond,
    });
    record.limit = { share, forMs, untilMs: nowMs + forMs };
    if (share > 0) return;
    record.cutOffs.add(1, nowMs);
    record.malformed = new FadingCount();
  }

  liftAll(): void {
    for (const [peer, record] of this.#records) if (record.limit) this.#lift(peer, record);
  }

  /** A peer that is still over its budget goes back to being slowed, so that its flood never passes whole. */
  #expire(peer: PeerId, record: PeerRecord): void {
    if (record.load <= 1) return this.#lift(peer, record);
    this.impose({ peer, share: 1, forMs: this.#settings().cutOffMs });
  }

  #lift(peer: PeerId, record: PeerRecord): void {
    this.#ring.limit(peer, null);
    record.limit = null;
  }

  #isNewcomer({ firstMs }: PeerRecord, nowMs: number): boolean {
    return nowMs - firstMs < this.#settings().newcomerMs;
  }

  /** A share below 1 is for newcomers only. */
  #deserves(record: PeerRecord, nowMs: number): boolean {
    return record.limit?.share === 1 || this.#isNewcomer(record, nowMs);
  }

  #account({ atMs, senders, links }: Metrics): void {
    const { messagesPerSecond, bytesPerSecond } = this.#settings();
    const isFirst = this.#observedMs === null;
    const seconds = (atMs - (this.#observedMs ?? atMs)) / 1_000;
    this.#observedMs = atMs;
    const sent = new Map(senders.map(sender => [sender.peer, sender]));
    const linked = new Map(links.map(link => [link.peer, link]));
    for (const record of this.#records.values()) record.load = 0;
    for (const peer of new Set([...sent.keys(), ...linked.keys()])) {
      if (peer === this.#ring.id) continue;
      const { messages = 0, bytes = 0 } = sent.get(peer) ?? {};
      const record = this.#records.get(peer) ?? newRecord(isFirst ? -Infinity : atMs);
      const before = record.counters;
      const { malformedFrames = 0 } = linked.get(peer) ?? {};
      record.counters = { messages, bytes, malformedFrames };
      record.seenMs = atMs;
      this.#records.set(peer, record);
      if (seconds === 0) continue;
      const used = Math.max(
        growth(before.messages, messages) / messagesPerSecond,
        growth(before.bytes, bytes) / bytesPerSecond,
      );
      record.load = used / seconds;
      record.excess = Math.min(2 * BURST_SECONDS, Math.max(0, record.excess + used - seconds));
      record.malformed.add(growth(before.malformedFrames, malformedFrames), atMs);
    }
  }
}

function newRecord(firstMs: number): PeerRecord {
  const counters = { messages: 0, bytes: 0, malformedFrames: 0 };
  const counts = { malformed: new FadingCount(), cutOffs: new FadingCount() };
  return { firstMs, seenMs: firstMs, counters, load: 0, excess: 0, limit: null, ...counts };
}
