import type { Tabring, Transaction } from '../../../index.ts';
import type { StorePage } from '../../collections/remote/client-side.ts';
import { receiptsName, type Receipt } from '../../collections/remote/gateway-side.ts';

const KEPT_COUNT_MAX = 32;
const DROPPED_COUNT_MAX = 128;
const ALL = { limit: 1_000 };

/** No action of an outbox with a higher position or a later time has been decided. */
type Mark = Receipt['evicted'];

/** The outboxes of one device. Like a receipt, it is stored for each lineage, so a merge loses none. */
type Outboxes = {
  /** Those that have receipts. The first ones are dropped next. */
  readonly kept: readonly string[];
  readonly dropped: readonly (Mark & { readonly browser: string })[];
  /** Covers the dropped ones that are no longer listed. */
  readonly forgotten: Mark;
};

const NO_MARK: Mark = { position: 0, atMs: 0 };
const NONE: Outboxes = { kept: [], dropped: [], forgotten: NO_MARK };

/**
 * The receipts of one outbox of a device. An outbox in memory is new in each run of a script, so a device keeps the
 * receipts of a few outboxes only. A dropped receipt leaves a mark, and the actions below it get `outcome-unknown`.
 */
export class DeviceReceipts {
  readonly #device: string;
  readonly #browser: string;
  readonly #lineage: string;

  constructor(device: string, { browser, lineage }: { browser: string; lineage: string }) {
    this.#device = device;
    this.#browser = browser;
    this.#lineage = lineage;
  }

  get name(): string {
    return this.#nameOf(this.#browser);
  }

  async read(ring: Tabring): Promise<StorePage['entries']> {
    const { entries } = await ring.partition(this.name).range(ALL);
    return entries.length > 0 ? forClient(entries) : this.recall(ring);
  }

  /** What stands for the receipts of an outbox that has none. */
  async recall(from: Tabring | Transaction): Promise<StorePage['entries']> {
    const { entries } = await this.#outboxes(from as Transaction).range(ALL);
    const evicted = highest(
      entries.map(
        ([, { dropped, forgotten }]) =>
          dropped.find(({ browser }) => browser === this.#browser) ?? forgotten,
      ),
    );
    const receipt: Receipt = { counters: [], evicted, failures: [] };
    return evicted.position === 0 ? [] : [[this.#lineage, receipt]];
  }

  /** Makes room for the outbox's first receipt, which takes over its mark. */
  async enroll(tx: Transaction): Promise<void> {
    const outboxes = this.#outboxes(tx);
    const before = (await outboxes.get(this.#lineage)) ?? NONE;
    const own = {
      kept: [...before.kept.filter(browser => browser !== this.#browser), this.#browser],
      dropped: before.dropped.filter(({ browser }) => browser !== this.#browser),
      forgotten: before.forgotten,
    };
    outboxes.put(this.#lineage, own.kept.length > KEPT_COUNT_MAX ? await this.#drop(tx, own) : own);
  }

  /** Drops the idler of the first two, so that a process that keeps writing keeps its receipt. */
  async #drop(tx: Transaction, { kept, dropped, forgotten }: Outboxes): Promise<Outboxes> {
    const read = async (browser = '') => {
      const partition = tx.partition<Receipt>(this.#nameOf(browser));
      const { entries } = await partition.range(ALL);
      const mark = highest(entries.flatMap(([, { counters, evicted }]) => [...counters, evicted]));
      return { browser, partition, entries, mark };
    };
    const [first, second] = await Promise.all([read(kept[0]), read(kept[1])]);
    const [idle, spared] = first.mark.atMs <= second.mark.atMs ? [first, second] : [second, first];
    for (const [lineage] of idle.entries) idle.partition.delete(lineage);
    // By time, so that one run with a clock far ahead does not put all later runs in doubt.
    const marks = [...dropped, { browser: idle.browser, ...idle.mark }].sort(
      (a, b) => a.atMs - b.atMs,
    );
    return {
      kept: [...kept.slice(2), spared.browser],
      dropped: marks.slice(-DROPPED_COUNT_MAX),
      forgotten: highest([forgotten, ...marks.slice(0, -DROPPED_COUNT_MAX)]),
    };
  }

  #outboxes(from: Transaction) {
    return from.partition<Outboxes>(`tabring/outboxes/${this.#device}`);
  }

  /** Receipts are named by the device of the proof, so no client can read or advance those of another. */
  #nameOf(browser: string): string {
    return receiptsName(`${this.#device}/${browser}`);
  }
}

/** Receipts without the hashes of stored values. An action may have written rows that its caller must not read. */
export function forClient(receipts: StorePage['entries']): StorePage['entries'] {
  return receipts.map(([lineage, receipt]) => {
    const { own: _, ...verdicts } = receipt as Receipt;
    return [lineage, verdicts];
  });
}

function highest(marks: readonly Mark[]): Mark {
  return {
    position: Math.max(0, ...marks.map(({ position }) => position)),
    atMs: Math.max(0, ...marks.map(({ atMs }) => atMs)),
  };
}
