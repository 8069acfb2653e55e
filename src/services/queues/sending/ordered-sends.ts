import { beforeCommit } from '../../../kit/before-commit.ts';
import type { Tabring, Transaction } from '../../../index.ts';
import type { Outgoing } from '../arguments.ts';
import { invalid } from '../errors.ts';
import { SEGMENT_BYTES_MAX, SEGMENT_MESSAGES_MAX } from '../limits.ts';
import { corrected, needsTime, untilTimeKnown } from '../stamps.ts';
import type { Gauge } from './gauge.ts';
import { Sequence } from './sequence.ts';

type Draft = { readonly outgoing: Outgoing[]; bytes: number; countedBytes: number };

const byTransaction = new WeakMap<Transaction, OrderedSends>();

/**
 * The messages of one run of a transaction that need their lane's sequence, or the shared time. `send` cannot wait for
 * either, so they are written after the transaction's function has returned. Reading the counter that late also
 * leaves other senders the least time to change it.
 */
export class OrderedSends {
  readonly #ring: Tabring;
  readonly #tx: Transaction;
  readonly #sender: string;
  /** By partition: two declarations of a queue have two gauges. */
  readonly #lanes = new Map<string, { readonly gauge: Gauge; readonly drafts: Draft[] }>();
  #needsTime = false;
  #isClosed = false;

  static of(ring: Tabring, tx: Transaction, sender: string): OrderedSends {
    return byTransaction.get(tx) ?? new OrderedSends(ring, tx, sender);
  }

  constructor(ring: Tabring, tx: Transaction, sender: string) {
    this.#ring = ring;
    this.#tx = tx;
    this.#sender = sender;
    byTransaction.set(tx, this);
    beforeCommit(tx, () => this.#write());
  }

  add(gauge: Gauge, outgoing: Outgoing): void {
    if (this.#isClosed) throw invalid("the transaction's function has already returned");
    const lane = this.#lanes.get(gauge.partition) ?? { gauge, drafts: [] };
    this.#lanes.set(gauge.partition, lane);
    let draft = lane.drafts.at(-1);
    const isFull = draft?.outgoing.length === SEGMENT_MESSAGES_MAX;
    if (!draft || isFull || draft.bytes + outgoing.bytes > SEGMENT_BYTES_MAX) {
      draft = { outgoing: [], bytes: 0, countedBytes: 0 };
      lane.drafts.push(draft);
    }
    draft.outgoing.push(outgoing);
    draft.bytes += outgoing.bytes;
    this.#needsTime ||= needsTime(outgoing);
  }

  /** Adds the messages so far to the fill of their lanes. */
  count(): void {
    for (const { gauge, drafts } of this.#lanes.values()) {
      for (const draft of drafts) {
        const { bytes, countedBytes } = draft;
        gauge.add(bytes - countedBytes, countedBytes === 0 ? 1 : 0);
        draft.countedBytes = bytes;
      }
    }
  }

  async #write(): Promise<void> {
    const ring = this.#ring;
    this.#isClosed = true;
    this.count();
    if (this.#needsTime) await untilTimeKnown(ring);
    const writes = [...this.#lanes].map(async ([partition, { drafts }]) => {
      const sequence = await Sequence.read(ring, this.#tx.partition(partition));
      for (const { outgoing } of drafts) {
        const messages = outgoing.map(one => corrected(ring, one));
        sequence.append(this.#sender, messages);
      }
    });
    await Promise.all(writes);
  }
}
