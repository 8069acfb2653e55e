import { codeOf } from '../../../kit/errors.ts';
import { asService } from '../../../kit/transactions.ts';
import { TabringError, type KeyVersion, type Tabring, type Value } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { DROP_FILL, SESSION_COUNT_MAX } from '../limits.ts';
import type { Question, Reply, Segment } from '../protocol.ts';
import type { SequenceRow } from '../rows.ts';
import { keyCountOf, storeSegments, type Offered, type Stored } from '../sending/store-segments.ts';
import type { IdSources } from '../sending/used-ids.ts';
import type { Inbox } from './inbox.ts';

const KEY_COUNT_MAX = 250;
const BYTES_MAX = 2 ** 20;
/** A sender commits its segment itself after a second, so a longer wait helps nobody. */
const TIMEOUT_MS = 3_000;

export interface IntakePorts extends IdSources {
  readonly ring: Tabring;
  readonly partition: string;
  readonly inbox: Inbox;
  fill(): number;
  spawn(task: Promise<void>): void;
}

type Written = { readonly row: Value; readonly version: KeyVersion };

type Offer = {
  readonly segment: Offered;
  readonly deadlineMs: number;
  readonly answer: (reply: Reply) => void;
};

/**
 * Stores the segments that senders pass to the consumer, those of all senders in one commit. That
 * commit needs no stamp, so a slow handler does not delay it.
 */
export class Intake {
  readonly #ports: IntakePorts;
  /** The rows of senders and the sequence as this tab has written them, which saves reading them. */
  readonly #written = new Map<string, Written>();
  readonly #offers: Offer[] = [];
  #sequence: SequenceRow | null = null;
  #isBusy = false;

  constructor(ports: IntakePorts) {
    this.#ports = ports;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  async offer(
    request: Extract<Question, { readonly segment: Segment }>,
    deadlineMs: number,
  ): Promise<Reply> {
    const fill = this.#ports.fill();
    if (fill >= (request.hasDroppable ? DROP_FILL : 1)) return { type: 'refused', fill };
    return new Promise(answer => {
      const segment = { ...request.segment, isOrdered: request.type === 'append' };
      this.#offers.push({ segment, deadlineMs, answer });
      if (!this.#isBusy) this.#ports.spawn(this.#run());
    });
  }

  async #run(): Promise<void> {
    this.#isBusy = true;
    while (this.#offers.length > 0) {
      const offers = this.#takeBatch();
      if (offers.length > 0) await this.#store(offers);
    }
    this.#isBusy = false;
  }

  #takeBatch(): Offer[] {
    const nowMs = this.#ports.ring.environment.now();
    const batch = new Map<string, Offer>();
    let keyCount = 0;
    let bytes = 0;
    for (const offer of this.#offers.splice(0)) {
      const { segment } = offer;
      if (offer.deadlineMs < nowMs) {
        offer.answer({ type: 'absent' });
        continue;
      }
      keyCount += keyCountOf(segment);
      bytes += sizeOf(segment);
      const isFull = batch.size > 0 && (keyCount > KEY_COUNT_MAX || bytes > BYTES_MAX);
      if (isFull || batch.has(segment.session)) this.#offers.push(offer);
      else batch.set(segment.session, offer);
    }
    return [...batch.values()];
  }

  async #store(offers: readonly Offer[]): Promise<void> {
    const { inbox } = this.#ports;
    const segments = offers.map(({ segment }) => segment);
    const sessions = segments.map(({ session }) => session);
    const hasOrdered = segments.some(({ isOrdered }) => isOrdered);
    if (this.#sequence && hasOrdered) sessions.push(this.#sequence.session);
    inbox.expect(sessions);
    let stored: Stored | undefined;
    try {
      stored = await this.#commit(segments).catch((error: unknown) => {
        if (codeOf(error) !== 'conflict') throw error;
        return this.#commit(segments); // A sender has written one of the rows. This time they are read.
      });
    } catch (error) {
      // The senders commit their segments themselves, and get the error if it lasts.
      if (!(error instanceof TabringError) && codeOf(error) !== 'damaged') throw error;
    }
    inbox.settle(sessions, stored?.added ?? []);
    offers.forEach(({ answer }, i) => {
      const receipt = stored?.receipts[i];
      if (receipt?.type !== 'stored') return answer({ type: receipt?.type ?? 'unknown' });
      answer({ type: 'stored', duplicates: receipt.session.duplicates, fill: this.#ports.fill() });
    });
  }

  async #commit(segments: readonly Offered[]): Promise<Stored> {
    const { ring, partition } = this.#ports;
    // Rows leave the cache until the commit has succeeded.
    const taken = new Map<string, Written | undefined>();
    const { result, versionOf } = await asService(ring).commit(
      tx => {
        const assume = (sortKey: string): Value | undefined => {
          const known = taken.get(sortKey) ?? this.#written.get(sortKey);
          taken.set(sortKey, known);
          this.#written.delete(sortKey);
          if (known) tx.partition(partition).assume(sortKey, known.version);
          return known?.row;
        };
        return storeSegments(ring, tx, { ...this.#ports, segments, assume });
      },
      { timeoutMs: TIMEOUT_MS },
    );
    const remember = (sortKey: string, row: Value): void => {
      const version = versionOf(partition, sortKey);
      if (version) this.#written.set(sortKey, { row, version });
    };
    if (this.#written.size > SESSION_COUNT_MAX) this.#written.clear();
    segments.forEach(({ session }, i) => {
      const receipt = result.receipts[i];
      if (receipt?.type === 'stored') remember(`p/${session}`, receipt.session);
    });
    if (result.sequence) {
      const { sortKey, before, after } = result.sequence;
      // While transactions advance it too, an assumed version would mostly cost a failed commit.
      const isUndisturbed = before.last === (this.#sequence ?? before).last;
      if (after.last > 0 && isUndisturbed) remember(sortKey, after);
      this.#sequence = after;
    }
    return result;
  }
}
