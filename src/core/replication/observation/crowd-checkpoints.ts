import { pushTo, type PeerId } from '../../kernel/machine.ts';
import { isVaultPeer } from '../../kernel/vault-peer.ts';
import type { ElementRange } from '../content/partition-key.ts';
import type { PartitionReader } from '../content/partition-reader.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { distinctOwners } from '../views/view.ts';
import { CROWD_DELAY_MS } from './crowd-rounds.ts';
import type { ObserveConfig } from './observe-contract.ts';
import { KEYS_MAX, type ObserveChecked } from './observe-message.ts';

/** How often a checkpoint is sought before the caller has to do without. */
const ATTEMPT_COUNT_MAX = 4;

/** So many of those attempts go to the teller if a range only has to catch up. Later ones also find a teller that fails. */
const TELLER_ATTEMPT_COUNT = 2;

/** So many attempts that a slow writer has held up do not count. A turn would make all other writers wait for it, too. */
const LOCKED_COUNT_MAX = 8;

/** How long a checker may take for its result, with the check before it and the pause between them. */
const RESULT_MS = 5_000;

/** A checker that has not answered is passed over for this long, if there is another. */
const AVOID_MS = 30_000;

/** Called with the digest after each report. `isLeap`: the report may have skipped states. */
export type OnDigest = (digest: string, isLeap: boolean) => void;

/** The rows of a range at an observer, as they change. */
export interface Tracked {
  readonly partition: string;
  readonly range: ElementRange;
  readonly isCrowded: boolean;
  readonly content: string;
  readonly listeners: Set<OnDigest>;
  /** False once nothing waits for these rows any more. */
  isWanted(): boolean;
  /** The reports have twice failed to lead to the digest of a majority. */
  onTellerLate(): void;
}

/** One digest for each range, or null if that has none. */
type OnResult = (digests: ObserveChecked['digests'], isLocked?: boolean) => void;

/** With `tellerOf`, the ranges only have to catch up: see `CrowdCatchUps`. It returns undefined while there is no teller. */
type Wanted = { readonly ranges: readonly Tracked[]; readonly tellerOf?: () => PeerId | undefined };

type Asked = Wanted & { readonly onResult: OnResult };

type OnReached = (digests: readonly string[] | null) => void;

/**
 * The observer's side of `CrowdChecker`. A checkpoint is a digest for each of some ranges, all of one moment after the
 * call. It is reached when the reports of each range have led to its digest. The observer then knows, without reading a
 * row, that it has all earlier commits, and that the rows with those digests were there together.
 *
 * The reports nearly always lead through the digests, because no writer was busy at that moment: the teller has applied
 * the commits before it earlier than those after it. If they do not, the observer asks for a new checkpoint.
 */
export class CrowdCheckpoints {
  readonly #parts: ReplicaParts;
  readonly #config: ObserveConfig;
  readonly #timers: Pick<PartitionReader, 'after'>;
  /** Calls that wait for others of the same task, so that they share a request. */
  readonly #queued: Asked[] = [];
  /** The requests without a result, by their numbers. */
  readonly #open = new Map<number, OnResult>();
  /** Until when an owner is not asked to check. */
  readonly #avoided = new Map<PeerId, number>();
  /** The number of the last request; 0 before the first. */
  #number = 0;

  constructor(parts: ReplicaParts, config: ObserveConfig, timers: Pick<PartitionReader, 'after'>) {
    this.#parts = parts;
    this.#config = config;
    this.#timers = timers;
  }

  /** Calls back with the digests of a checkpoint once it is reached, or with null if none could be. */
  reach(ranges: readonly Tracked[], out: ReplicaOut, onDone: OnReached): void {
    this.#reach({ ranges }, out, onDone);
  }

  /** Like `reach`, but the digest only has all earlier commits of the range, so no writer has to wait for it. */
  catchUp(
    range: Tracked,
    tellerOf: () => PeerId | undefined,
    out: ReplicaOut,
    onDone: OnReached,
  ): void {
    this.#reach({ ranges: [range], tellerOf }, out, onDone);
  }

  #reach(wanted: Wanted, out: ReplicaOut, onDone: OnReached): void {
    const { ranges } = wanted;
    let wasLate = false;
    let lockedCount = 0;
    const attempt = (count: number): void => {
      const isPossible = ranges.length <= KEYS_MAX && ranges.every(one => one.isWanted());
      if (!isPossible || count > ATTEMPT_COUNT_MAX) return onDone(null);

      this.#attempt(
        count <= TELLER_ATTEMPT_COUNT ? wanted : { ranges },
        out,
        (digests, late, isLocked) => {
          if (digests) return onDone(digests);
          if (isLocked && ++lockedCount <= LOCKED_COUNT_MAX) return attempt(count);

          if (wasLate) for (const one of late) one.onTellerLate();
          wasLate = late.length > 0;
          attempt(count + 1);
        },
      );
    };
    attempt(1);
  }

  onChecked({ number, digests, isLocked }: ObserveChecked): void {
    this.#open.get(number)?.(digests, isLocked);
  }

  /** `late`: the ranges whose reports have not led to their digests in time. */
  #attempt(
    wanted: Wanted,
    out: ReplicaOut,
    onDone: (
      digests: readonly string[] | null,
      late: readonly Tracked[],
      isLocked: boolean,
    ) => void,
  ): void {
    const { ranges } = wanted;
    let digests: readonly string[] | null = null;
    let cancelWait = (): void => {};

    // The reports may be faster than the result, so the digests are recorded from now on.
    const trails = ranges.map(tracked => {
      const trail = { tracked, seen: new Set([tracked.content]), hasLeapt: false, listener };
      function listener(digest: string, isLeap: boolean): void {
        trail.seen.add(digest);
        trail.hasLeapt ||= isLeap;
        decide();
      }
      tracked.listeners.add(listener);
      return trail;
    });
    const missing = (): typeof trails =>
      trails.filter(({ seen }, at) => !seen.has(digests?.[at] ?? ''));

    const end = (
      result: readonly string[] | null,
      late: readonly Tracked[] = [],
      isLocked = false,
    ): void => {
      cancelWait();
      for (const { tracked, listener } of trails) tracked.listeners.delete(listener);
      onDone(result, late, isLocked);
    };
    const decide = (): void => {
      if (!digests) return;
      const open = missing();
      if (open.length === 0) end(digests);
      else if (open.some(({ hasLeapt }) => hasLeapt)) end(null);
    };

    this.#ask(wanted, out, (result, isLocked) => {
      const found = result.filter(digest => digest !== null);
      if (found.length !== ranges.length) return end(null, [], isLocked);

      digests = found;
      const onLate = (): void =>
        end(
          null,
          missing().map(({ tracked }) => tracked),
        );
      cancelWait = this.#timers.after(CROWD_DELAY_MS, onLate, out);
      decide();
    });
  }

  #ask(wanted: Wanted, out: ReplicaOut, onResult: OnResult): void {
    const count = this.#queued.push({ ...wanted, onResult });
    if (count === 1) this.#timers.after(0, () => this.#sendQueued(out), out);
  }

  #sendQueued(out: ReplicaOut): void {
    // Checkpoints share their requests, and so do the ranges that catch up at the same teller.
    const byTarget = new Map<string, Asked[]>();
    for (const asked of this.#queued.splice(0)) {
      pushTo(byTarget, asked.tellerOf ? `teller ${asked.tellerOf()}` : 'checker', asked);
    }
    for (const all of byTarget.values()) this.#sendInBatches(all, out);
  }

  #sendInBatches(all: readonly Asked[], out: ReplicaOut): void {
    let batch: Asked[] = [];
    let rangeCount = 0;
    for (const asked of all) {
      if (rangeCount + asked.ranges.length > KEYS_MAX) {
        this.#send(batch, out);
        batch = [];
        rangeCount = 0;
      }
      batch.push(asked);
      rangeCount += asked.ranges.length;
    }
    this.#send(batch, out);
  }

  #send(batch: readonly Asked[], out: ReplicaOut): void {
    const { post, ring } = this.#parts;
    const all = batch.flatMap(({ ranges }) => ranges);
    const share: OnResult = (digests, isLocked) => {
      const rest = [...digests];
      for (const { ranges, onResult } of batch) onResult(rest.splice(0, ranges.length), isLocked);
    };
    const tellerOf = batch[0]?.tellerOf;
    const checker = this.#checkerFor(all, tellerOf?.(), out);
    if (!checker) return share([]);

    // A result for a former run of this peer may be on its way. A random start keeps the numbers apart.
    if (this.#number === 0) this.#number = Math.floor(out.random() * 2 ** 30);
    this.#number += 1;
    const number = this.#number;

    const cancel = this.#timers.after(RESULT_MS, () => this.#open.get(number)?.([]), out);
    this.#open.set(number, (digests, isLocked) => {
      this.#open.delete(number);
      cancel();
      share(digests, isLocked);
    });

    const ranges = all.map(({ partition, range, content }) => ({ partition, range, content }));
    const kind = tellerOf && ({ isCatchUp: true } as const);
    const request = {
      type: 'observe.check',
      observer: ring.self,
      number,
      ranges,
      ...kind,
    } as const;
    post.ask(checker.owner, checker.cell, request, this.#config.requestTimeoutMs, reply => {
      if (reply?.type === 'observe.checkOk' || !this.#open.has(number)) return;
      // The owner is gone, or of a release that does not know the request (wire: up to 0.8.0).
      this.#avoided.set(checker.owner, out.now + AVOID_MS);
      this.#open.get(number)?.([]);
    });
  }

  /**
   * Observers of the same crowd must choose the same checker, or each of several checkers would hold the writers up. So
   * the choice is the first usable owner of the first crowded partition. A vault's peer comes before the other owners,
   * because it has a majority by itself. To catch up, the teller comes first, because the reports follow its replica.
   */
  #checkerFor(
    ranges: readonly Tracked[],
    teller: PeerId | undefined,
    out: ReplicaOut,
  ): { owner: PeerId; cell: number } | null {
    const { slots, placement, post } = this.#parts;
    for (const [owner, untilMs] of this.#avoided) {
      if (untilMs <= out.now) this.#avoided.delete(owner);
    }

    const crowded = ranges.filter(({ isCrowded }) => isCrowded);
    const partitions = (crowded.length > 0 ? crowded : ranges).map(({ partition }) => partition);
    const slot = placement.slotOf(partitions.sort()[0] ?? '');
    const view = slots.view(slot);
    if (!view) return null;

    // If all have failed to answer, the cause was probably not theirs, and a vault's peer has no substitute anyway.
    const present = distinctOwners(view).filter(owner => !post.isSuspected(owner));
    if (present.every(owner => this.#avoided.has(owner))) {
      for (const owner of present) this.#avoided.delete(owner);
    }

    const usable = present.filter(owner => !this.#avoided.has(owner));
    const owner = usable.find(one => one === teller) ?? usable.find(isVaultPeer) ?? usable[0];
    return owner ? { owner, cell: placement.cell(slot, view.owners.indexOf(owner)) } : null;
  }
}
