import type { From } from '../../routing/router.ts';
import { rowsIn } from '../content/own-replica.ts';
import type { PartitionReader, RangeVersions } from '../content/partition-reader.ts';
import { compareVersions } from '../content/version.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { CheckRequests, PAUSE_MS, STEP_MS, textOf, type Subject } from './crowd-requests.ts';
import type { ObserveCheck } from './observe-message.ts';

/** The pause grows by this much with each row, up to `STEP_MS`: the other owners may have to send its version. */
const PAUSE_MS_EACH = 1;

/** How long, and how often, this replica is awaited: a commit that another owner has applied is usually on its way. */
const LAG_MS = 50;
const LAG_COUNT_MAX = 20;

type OnDigest = (digest: string | null) => void;

/**
 * Lets the observers of a crowd catch up with a majority, without holding any writer up.
 *
 * An observer that catches up needs all earlier commits of a range, and no state of one moment. So its teller makes sure,
 * once for all that have asked, that its own replica has those commits. It then names the digest of that replica. The
 * reports follow the replica, so they lead to this digest however busy the writers are.
 *
 * Invariant: a result is the digest of rows that include every commit before the arrival of the request.
 */
export class CrowdCatchUps {
  readonly #parts: ReplicaParts;
  readonly #reader: PartitionReader;
  readonly #requests: CheckRequests;
  /** True in the pause after a check has begun. Checks may overlap, so that none waits for the writers of an earlier one. */
  #isPausing = false;

  constructor(parts: ReplicaParts, reader: PartitionReader) {
    this.#parts = parts;
    this.#reader = reader;
    this.#requests = new CheckRequests(parts);
  }

  onCheck(request: ObserveCheck, from: From, out: ReplicaOut): void {
    this.#requests.add(request, from, out);
    if (!this.#isPausing) this.#begin(out);
  }

  #begin(out: ReplicaOut): void {
    const ranges = new Map<string, Subject>();
    const requests = this.#requests.take(ranges);
    this.#isPausing = requests.length > 0;
    if (!this.#isPausing) return;

    const { items, locks } = this.#parts;
    const subjects = [...ranges.values()];
    const rowCount = subjects.reduce((sum, one) => sum + items.sizeOf(one.partition).count, 0);
    const pauseMs = Math.min(PAUSE_MS + PAUSE_MS_EACH * rowCount, STEP_MS);
    this.#reader.after(pauseMs, () => this.#begin(out), out);

    const digests = new Map<string, string | null>();
    let isLocked = false;
    for (const [text, subject] of ranges) {
      this.#compare(subject, out, digest => {
        digests.set(text, digest);
        isLocked ||= !digest && locks.writersIn(subject.partition, [subject.range]).length > 0;
        if (digests.size < ranges.size) return;
        this.#requests.answer(requests, one => digests.get(textOf(one)) ?? null, isLocked);
      });
    }
  }

  /** A comparison is enough if a majority has the rows that this replica has before or after it. */
  #compare(subject: Subject, out: ReplicaOut, onDigest: OnDigest): void {
    const { partition, range } = subject;
    const content = this.#digestOf(subject);
    const known = { partition, range, content, wantsContent: true } as const;

    this.#reader.compare(known, STEP_MS, out, (_, isCurrent, failure, found) => {
      if (failure) onDigest(null);
      else if (isCurrent) onDigest(content);
      else if (found?.content === this.#digestOf(subject)) onDigest(found.content);
      else this.#readVersions(subject, out, onDigest);
    });
  }

  #readVersions(subject: Subject, out: ReplicaOut, onDigest: OnDigest): void {
    this.#reader.readVersions(subject, STEP_MS, out, found => {
      if (!found) return onDigest(null);

      const look = (count: number): void => {
        if (this.#includes(subject, found)) onDigest(this.#digestOf(subject));
        else if (count === LAG_COUNT_MAX) onDigest(null);
        else this.#reader.after(LAG_MS, () => look(count + 1), out);
      };
      look(0);
    });
  }

  /** Whether this replica has each of these versions, or a later one. */
  #includes({ partition, range }: Subject, { newest, collected }: RangeVersions): boolean {
    const { items } = this.#parts;
    for (const [key, { version, isIn }] of newest) {
      const own = items.get(key);
      // A deletion of a row that this replica does not have changes no digest.
      if (own ? compareVersions(own.version, version) < 0 : isIn) return false;
    }

    // A row of which the majority knows nothing is a later one, unless it may have forgotten that row's deletion.
    const rows = rowsIn(items, { partition, range, isReverse: false, countMax: Infinity });
    return rows.every(({ key, version }) => newest.has(key) || version.counter > collected);
  }

  #digestOf({ partition, range }: Subject): string {
    return this.#parts.items.rangeContent(partition, range);
  }
}
