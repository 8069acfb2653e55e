import type { Outbox, PeerId } from '../../../kernel/machine.ts';
import type {
  LineageExchange,
  LineageExchangeOk,
  LineageSettle,
  LineageSettleOk,
} from '../lineage-message.ts';

export type Request = Omit<LineageSettle, 'batch'> | Omit<LineageExchange, 'batch'>;
export type OnDone = (answer: LineageSettleOk | LineageExchangeOk | null) => void;
type Batch = { readonly contact: PeerId; readonly untilMs: number; readonly onDone: OnDone };
type Out = Outbox<LineageSettle | LineageExchange, never>;

/** Timeout of a batch; longer than the receiver's own timeout. */
const BATCH_MS = 7_000;

/** Sends items to be put back to peers of the other network, and receives the results. */
export class SettlePost {
  readonly #batches = new Map<number, Batch>();
  #nextBatch = 1;

  send(contact: PeerId, request: Request, onDone: OnDone, out: Out): void {
    const batch = this.#nextBatch++;
    this.#batches.set(batch, { contact, untilMs: out.now + BATCH_MS, onDone });
    out.send(contact, { ...request, batch });
  }

  /** Returns false for an answer to no open batch. */
  onAnswer(from: PeerId, answer: LineageSettleOk | LineageExchangeOk): boolean {
    const { batch } = answer;
    const open = this.#batches.get(batch);
    if (open?.contact !== from) return false;
    this.#batches.delete(batch);
    open.onDone(answer);
    return true;
  }

  onLost(contact: PeerId): void {
    this.#end(batch => batch.contact === contact);
  }

  expire(nowMs: number): void {
    this.#end(batch => batch.untilMs <= nowMs);
  }

  /** Drops all open batches without calling back. */
  clear(): void {
    this.#batches.clear();
  }

  #end(isDue: (batch: Batch) => boolean): void {
    for (const [number, batch] of [...this.#batches]) {
      if (!isDue(batch)) continue;
      this.#batches.delete(number);
      batch.onDone(null);
    }
  }
}
