import { codeOf } from '../../../kit/errors.ts';
import { asService } from '../../../kit/transactions.ts';
import { TabringError, type KeyVersion, type Tabring } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import { DROP_FILL, SESSION_COUNT_MAX } from '../limits.ts';
import type { Reply, Segment } from '../protocol.ts';
import type { SessionRow } from '../rows.ts';
import { keyCountOf, storeSegments, type Receipt } from '../sending/store-segments.ts';
import type { FindWaiting } from '../sending/used-ids.ts';
import type { Inbox } from './inbox.ts';

const KEY_COUNT_MAX = 250;
const BYTES_MAX = 2 ** 20;
/** A sender commits its segment itself after a second, so a longer wait helps nobody. */
const TIMEOUT_MS = 3_000;

export interface IntakePorts {
  readonly ring: Tabring;
  readonly partition: string;
  readonly inbox: Inbox;
  readonly findWaiting: FindWaiting;
  fill(): number;
  spawn(task: Promise<void>): void;
}

type Offer = {
  readonly segment: Segment;
  readonly deadlineMs: number;
  readonly answer: (reply: Reply) => void;
};

/**
 * Stores the segments that senders pass to the consumer, those of all senders in one commit. That
 * commit needs no stamp, so a slow handler does not delay it.
 */
export class Intake {
  readonly #ports: IntakePorts;
  /** The rows of senders as this tab has written them, which saves reading them. */
  readonly #sessions = new Map<string, { row: SessionRow; version: KeyVersion }>();
  readonly #offers: Offer[] = [];
  #isBusy = false;

  constructor(ports: IntakePorts) {
    this.#ports = ports;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  async offer(
    request: { readonly segment: Segment; readonly hasDroppable: boolean },
    deadlineMs: number,
  ): Promise<Reply> {
    const fill = this.#ports.fill();
    if (fill >= (request.hasDroppable ? DROP_FILL : 1)) return { type: 'refused', fill };
    return new Promise(answer => {
      this.#offers.push({ segment: request.segment, deadlineMs, answer });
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
    let [keyCount, bytes] = [0, 0];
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
    for (const segment of segments) inbox.expect(segment);
    let receipts: readonly Receipt[] = [];
    try {
      receipts = await this.#commit(segments).catch((error: unknown) => {
        if (codeOf(error) !== 'conflict') throw error;
        return this.#commit(segments); // A sender has written its row itself. This time it is read.
      });
    } catch (error) {
      // The senders commit their segments themselves, and get the error if it lasts.
      if (!(error instanceof TabringError) && codeOf(error) !== 'damaged') throw error;
    }
    offers.forEach(({ segment, answer }, i) => {
      const receipt = receipts[i];
      const isStored = receipt?.type === 'stored';
      inbox.settle(segment.session, isStored ? receipt.added : null);
      if (!isStored) return answer({ type: receipt?.type ?? 'unknown' });
      answer({ type: 'stored', duplicates: receipt.session.duplicates, fill: this.#ports.fill() });
    });
  }

  async #commit(segments: readonly Segment[]): Promise<Receipt[]> {
    const { ring, partition, findWaiting } = this.#ports;
    const cached = new Map(segments.map(({ session }) => [session, this.#sessions.get(session)]));
    for (const session of cached.keys()) this.#sessions.delete(session);
    const { result, versionOf } = await asService(ring).commit(
      tx => {
        const assume = (session: string): SessionRow | undefined => {
          const known = cached.get(session);
          if (known) tx.partition(partition).assume(`p/${session}`, known.version);
          return known?.row;
        };
        return storeSegments(ring, tx, { partition, segments, findWaiting, assume });
      },
      { timeoutMs: TIMEOUT_MS },
    );
    if (this.#sessions.size > SESSION_COUNT_MAX) this.#sessions.clear();
    segments.forEach(({ session }, i) => {
      const [receipt, version] = [result[i], versionOf(partition, `p/${session}`)];
      if (receipt?.type !== 'stored' || !version) return;
      this.#sessions.set(session, { row: receipt.session, version });
    });
    return result;
  }
}
