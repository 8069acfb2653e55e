import { handedTo } from '../../kit/claims/index.ts';
import { asService } from '../../kit/transactions.ts';
import type { CallOptions, PeerId, Tabring, Transaction } from '../../index.ts';
import { Call } from './call.ts';
import { SHAPE_KEY, usedLaneCount, type Definition } from './definition.ts';
import { QueueError } from './errors.ts';
import { IdArchive } from './id-archive.ts';
import { messageCountOf, Mirror } from './mirror.ts';
import { askHolder, type Question, type Reply } from './protocol.ts';
import { addCounts, countBits, headRowOf, NEW_HEAD, partitionOf } from './rows.ts';
import type { LaneStats, QueueStats } from './types.ts';

const ASK_MS = 2_000;
/** How long a consumer stands still for one commit of a purge, if the purging tab disappears. */
const HOLD_MS = 10_000;
/** A purge reads the rows that it deletes, to count their messages. */
const PURGE_ROWS_MAX = 100;
const DELETE_ROWS_MAX = 250;

/** Throws `no-majority` where changing stored messages could contradict the other side. */
export function checkMajority(ring: Tabring, what: string): void {
  if (!ring.lineage.isContinuation) return;
  throw new QueueError(
    'no-majority',
    `${what} must wait while the network continues without a majority`,
  );
}

function chunksOf<T>(items: readonly T[], size: number): T[][] {
  const count = Math.ceil(items.length / size);
  return Array.from({ length: count }, (_, i) => items.slice(i * size, (i + 1) * size));
}

/** One call of `ready`, `stats`, `pause`, `resume`, `purge` or `delete`. */
export class Administration {
  readonly #ring: Tabring;
  readonly #definition: Definition;
  readonly #call: Call;

  constructor(definition: Definition, options: CallOptions) {
    this.#ring = definition.ring;
    this.#definition = definition;
    this.#call = new Call(definition.ring, options);
  }

  async open(): Promise<void> {
    await this.#call.wait(() => this.#definition.open());
  }

  async stats(): Promise<QueueStats> {
    await this.open();
    const [lanes, dead] = await Promise.all([
      this.#eachLane(lane => this.#statsOf(lane)),
      this.#ring.partition(this.#partition('dead')).size(this.#call.options),
    ]);
    return {
      ...lanes.reduce(addCounts, NEW_HEAD.counts),
      waiting: lanes.reduce((sum, { waiting }) => sum + waiting, 0),
      deadLetters: dead.rows,
      isPaused: lanes.some(lane => lane.isPaused),
      lanes,
    };
  }

  async setPaused(isPaused: boolean): Promise<void> {
    await this.open();
    const lanes = await this.#eachLane(async lane => lane);
    await asService(this.#ring).transaction(tx => {
      for (const rows of lanes.map(lane => tx.partition(this.#partition(lane)))) {
        if (isPaused) rows.put('paused', true);
        else rows.delete('paused');
      }
    }, this.#call.options);
    if (!isPaused) return;
    // A consumer that does not answer hears of the pause from its observer.
    await Promise.all(
      lanes.map(async lane => this.#ask(await this.#holderOf(lane), lane, { type: 'sync' })),
    );
  }

  async purge(): Promise<number> {
    checkMajority(this.#ring, 'purge');
    await this.open();
    const counts = await this.#eachLane(lane => this.#purgeLane(lane));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  /** The shape goes first, which stops the consumers. The list of lanes goes last, so this can be repeated. */
  async delete(): Promise<void> {
    checkMajority(this.#ring, 'delete');
    const { control } = this.#definition;
    await this.#call.wait(() => this.#definition.forget());
    await this.#ring.partition(control).delete(SHAPE_KEY, this.#call.options);
    await this.#eachLane(async lane => {
      await this.#clear(this.#partition(lane));
      const { partitions } = new IdArchive(this.#ring, this.#definition.name, lane);
      await Promise.all(partitions.map(partition => this.#clear(partition)));
    });
    await this.#clear(this.#partition('dead'));
    await this.#clear(control);
  }

  #partition(part: number | 'dead'): string {
    return partitionOf(this.#definition.name, part);
  }

  async #eachLane<T>(task: (lane: number) => Promise<T>): Promise<T[]> {
    const control = this.#ring.partition(this.#definition.control);
    const { entries } = await control.range({ ...this.#call.options, prefix: 'lanes/' });
    const length = usedLaneCount(entries.map(([sortKey]) => sortKey));
    return Promise.all(Array.from({ length }, (_, lane) => task(lane)));
  }

  async #holderOf(lane: number): Promise<PeerId | null> {
    const row = headRowOf(this.#ring, this.#partition(lane), this.#ring.lineage.id);
    return (await row.read(this.#call.options)).head.holder;
  }

  async #send(holder: PeerId | null, lane: number, question: Question): Promise<Reply> {
    if (holder === null) return { type: 'absent' };
    const request = { ...question, queue: this.#definition.name, lane };
    return askHolder(this.#ring, holder, request, ASK_MS);
  }

  #ask(holder: PeerId | null, lane: number, question: Question): Promise<Reply> {
    return this.#call.wait(() => this.#send(holder, lane, question));
  }

  /** The consumer knows the numbers. Without one, the whole lane is read. */
  async #statsOf(lane: number): Promise<LaneStats> {
    const consumer = await this.#holderOf(lane);
    const reply = await this.#ask(consumer, lane, { type: 'sync' });
    if (reply.type === 'summary') return { ...reply.summary, consumer };
    const mirror = await Mirror.read(this.#ring, this.#partition(lane), this.#call.options);
    const summary = mirror.summarize(this.#definition.shape.capacity);
    return { ...summary, consumer: null, isBlocked: false };
  }

  async #purgeLane(lane: number): Promise<number> {
    const holder = await this.#holderOf(lane);
    const hold = (): Promise<Reply> => this.#ask(holder, lane, { type: 'hold', forMs: HOLD_MS });
    let count = 0;
    try {
      await hold();
      const mirror = await Mirror.read(this.#ring, this.#partition(lane), this.#call.options);
      for (const sortKeys of chunksOf([...mirror.messageRows.keys()], PURGE_ROWS_MAX)) {
        await hold();
        const purge = (tx: Transaction): Promise<number> =>
          this.#purgeRows(tx, lane, sortKeys, mirror);
        count += await asService(this.#ring).transaction(purge, this.#call.options);
      }
    } finally {
      // The hold ends even if the caller has given up. If this fails, it ends by itself.
      const release = Promise.allSettled([this.#send(holder, lane, { type: 'hold', forMs: 0 })]);
      await Promise.allSettled([this.#call.wait(() => release)]);
    }
    return count;
  }

  /** The new epoch tells the consumer that its memory is outdated. */
  async #purgeRows(
    tx: Transaction,
    lane: number,
    sortKeys: readonly string[],
    { overhead }: Mirror,
  ): Promise<number> {
    const rows = tx.partition(this.#partition(lane));
    const headRow = headRowOf(this.#ring, this.#partition(lane), this.#ring.lineage.id);
    const values = await Promise.all(sortKeys.map(sortKey => rows.get(sortKey)));
    const head = await headRow.get(tx);
    const taken = { ...head.taken };
    let purged = 0;
    sortKeys.forEach((sortKey, i) => {
      purged += Math.max(0, messageCountOf(values[i]) - countBits(taken[sortKey]));
      delete taken[sortKey];
      rows.delete(sortKey);
    });
    const counts = addCounts(head.counts, { purged });
    headRow.put(tx, { ...handedTo(head, head.holder), taken, counts, overhead });
    return purged;
  }

  /** Heads go first: after that no consumer can commit. A second pass finds what one did before. */
  async #clear(partition: string): Promise<void> {
    for (let pass = 0; pass < 2; pass++) {
      const { sortKeys } = await Mirror.read(this.#ring, partition, this.#call.options);
      const isHead = (sortKey: string): number => Number(sortKey.startsWith('head/'));
      sortKeys.sort((a, b) => isHead(b) - isHead(a));
      for (const chunk of chunksOf(sortKeys, DELETE_ROWS_MAX)) {
        const remove = (tx: Transaction): void =>
          chunk.forEach(sortKey => tx.partition(partition).delete(sortKey));
        await asService(this.#ring).transaction(remove, this.#call.options);
      }
      if (sortKeys.length === 0) return;
    }
  }
}
