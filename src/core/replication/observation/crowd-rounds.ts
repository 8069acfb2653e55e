import { itemBytes } from '../content/item-bytes.ts';
import { rowsIn } from '../content/own-replica.ts';
import type { ElementRange } from '../content/partition-key.ts';
import { unknownField } from '../lineage/unknown-slots.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { cohortsOf, passOn, type Report } from './crowd-tree.ts';
import type { ObserveConfig } from './observe-contract.ts';
import { ROWS_MAX, type ObserveCommit } from './observe-message.ts';
import { sumOf, type OutgoingStream } from './observe-stream.ts';

/** The pause after a round grows by this much with each observer of this peer, up to the limit. */
const ROUND_MS_EACH = 4;
const ROUND_MS_MAX = 400;

/** After so many unconfirmed rounds in a row, an observer gets its reports directly. */
const MISS_COUNT_MAX = 2;

/** A confirmation may take a millisecond longer for each so many bytes of the round: each level of the tree uploads them. */
const BYTES_PER_MS = 32;

/** The teller sends larger changes only once, and leaves all copies to the observers. */
const ONCE_BYTES = 16_000;

/** The ids of watches that the receivers of one message have together. Longer lists would not leave room for the changes. */
const ID_COUNT_MAX = 8_192;

/** How much later than usual a report may reach a crowd: after a lost round, the next round, and the way through the tree. */
export const CROWD_DELAY_MS = 3_000;

/** What a watch observes. */
type Subject = { readonly key: string; readonly range: ElementRange | null };

/** An observer whose reports are due. */
export type Member = {
  readonly stream: OutgoingStream;
  readonly watches: ReadonlyMap<number, Subject>;
};

/**
 * The teller's side of the tree: sends the reports for a crowd in rounds, a few copies for all observers.
 *
 * Each observer keeps its own stream, with one message under way, as if it were told directly. A round only carries the
 * next message of many streams at once. So the order of reports, and their repetition, are those of `OutgoingStream`.
 */
export class CrowdRounds {
  readonly #parts: ReplicaParts;
  readonly #config: ObserveConfig;
  /** No round begins before this time. */
  #nextMs = 0;
  /** The number of the last round; 0 before the first. */
  #number = 0;

  constructor(parts: ReplicaParts, config: ObserveConfig) {
    this.#parts = parts;
    this.#config = config;
  }

  /** When the stream needs attention: its next message is due, or the round that it has not confirmed counts as missed. */
  dueMs(stream: OutgoingStream): number {
    if (stream.round) return stream.round.untilMs;
    return stream.isCrowded ? Math.max(stream.nextMs, this.#nextMs) : stream.nextMs;
  }

  /** Sends a round. Returns the members that the tree does not reach, so that the caller reports to them directly. */
  send<One extends Member>(due: readonly One[], observerCount: number, out: ReplicaOut): One[] {
    const { post, ring } = this.#parts;
    this.#nextMs = out.now + Math.min(ROUND_MS_EACH * observerCount, ROUND_MS_MAX);
    // Confirmations for a former run of this peer may be on their way. A random start keeps the numbers apart.
    if (this.#number === 0) this.#number = Math.floor(out.random() * 2 ** 30);
    this.#number += 1;

    this.#addRows(due);
    const isReached = ({ stream }: Member): boolean =>
      stream.missCount < MISS_COUNT_MAX && !post.isSuspected(stream.observer.peer);
    const direct = due.filter(member => !isReached(member));
    const reports = due.filter(isReached).map(member => this.#takeReport(member, out));

    // The size of an arc does not depend on the cohort, so that a small cohort costs only one copy.
    const head = { type: 'observe.pass', teller: ring.self, round: this.#number } as const;
    for (const cohort of cohortsOf(reports)) {
      const copyCount = sumOf(cohort.changes) > ONCE_BYTES ? 1 : this.#config.fanCount;
      const idCount = cohort.receivers[0]?.[2].length ?? 1;
      const arcSize = Math.min(observerCount / copyCount, ID_COUNT_MAX / idCount);
      passOn(this.#parts, { ...head, ...cohort }, Math.ceil(arcSize), out);
    }
    return direct;
  }

  #takeReport({ stream, watches }: Member, out: ReplicaOut): Report {
    const { peer, position } = stream.observer;
    const changes = stream.take(out.now);
    const patienceMs = this.#config.requestTimeoutMs + sumOf(changes) / BYTES_PER_MS;
    stream.round = { number: this.#number, untilMs: out.now + patienceMs };

    // The subject of a watch that has ended is unknown, so its report is like no other.
    const subjectOf = (id: number): string => {
      const watch = watches.get(id);
      return watch ? textOf(watch) : `${peer} ${id}`;
    };
    return { peer, position, isBranch: stream.tree === 'branch', changes, subjectOf };
  }

  /** Gives the observers that begin a range its rows, so that they do not all read them. */
  #addRows(due: readonly Member[]): void {
    const bySubject = new Map<string, ObserveCommit['rows']>();
    for (const { stream, watches } of due) {
      stream.addRows(id => {
        const watch = watches.get(id);
        if (!watch) return undefined;
        const text = textOf(watch);
        if (!bySubject.has(text)) bySubject.set(text, this.#rowsOf(watch));
        return bySubject.get(text);
      });
    }
  }

  /** Undefined unless all rows are known here, in memory, and fit into one message. */
  #rowsOf({ key: partition, range }: Subject): ObserveCommit['rows'] {
    if (!range || !isKnownHere(this.#parts, partition)) return undefined;
    const query = { partition, range, isReverse: false, countMax: ROWS_MAX + 1 };
    const held = rowsIn(this.#parts.items, query);
    const rows = held.flatMap(({ key, version, value }) =>
      value instanceof Uint8Array ? [{ key, version, value }] : [],
    );

    const bytes = rows.reduce((sum, row) => sum + itemBytes(row), 0);
    const fits = rows.length <= ROWS_MAX && bytes <= this.#config.portionBytes;
    return fits && rows.length === held.length ? rows : undefined;
  }
}

/** False in a network that continues another one without a copy of the partition, which then only looks empty. */
export function isKnownHere({ items, placement }: ReplicaParts, partition: string): boolean {
  return !unknownField(items, placement.slotOf(partition), partition).unknown;
}

function textOf({ key, range }: Subject): string {
  return JSON.stringify([key, range?.from, range?.to]);
}
