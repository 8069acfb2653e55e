/*
 * All that the meters page does with queues. Every tab runs this code:
 *
 *   meters → readings → bills
 *                └────→ alarms (a topic) → log, pager
 */
import type { Tabring, Transaction } from 'tabring';
import {
  queue,
  topic,
  type Message,
  type Queue,
  type SendResult,
  type Topic,
} from 'tabring/queues';

export const METERS = ['Bakery', 'Cinema', 'Clinic', 'Garage', 'Library', 'School'] as const;

/** A reading above this raises an alarm, and one above twice as much wakes the pager. */
export const LIMIT_WH = 500;

export type Reading = { readonly wattHours: number };
export type Alarm = { readonly meter: string; readonly wattHours: number; readonly atMs: number };

export interface Listeners {
  /** Called in the transaction that handles a reading. */
  onReading(): void;
  /** An effect outside the ring. */
  onPage(alarm: Alarm): void;
}

const LOG_LENGTH = 5;

export class Utility {
  readonly readings: Queue<Reading>;
  readonly bills: Queue<Reading>;
  readonly #alarms: Topic<Alarm>;

  constructor(ring: Tabring) {
    // The smallest capacity, so that a flood soon fills the lanes.
    this.readings = queue(ring, 'readings', { lanes: 4, capacity: 65_536, attempts: 3 });
    this.bills = queue(ring, 'bills', { lanes: 2, capacity: 65_536 });
    this.#alarms = topic(ring, 'alarms');
  }

  /** The key keeps the readings of one meter in order. */
  report(meter: string, reading: Reading, { isDroppable = false } = {}): Promise<SendResult> {
    return this.readings.send(reading, { key: meter, isDroppable });
  }

  /** Makes this tab a consumer of every stage. The tabs share the lanes among themselves. */
  async consume(listeners: Listeners, signal: AbortSignal): Promise<void> {
    const log = await this.#alarms.subscribe('log');
    const pager = await this.#alarms.subscribe('pager', { prefix: 'severe/' });

    const meter = (message: Message<Reading>, tx: Transaction): Promise<void> => {
      listeners.onReading();
      return this.#meter(message, tx);
    };
    // The page lists the dead letters of broken readings, so they need no report.
    this.readings.transact(meter, { signal, onFailure: () => {} });
    this.bills.transact(({ key, body }, tx) => add(tx, `billed/${key}`, body), { signal });
    log.transact(({ body }, tx) => record(tx, body), { signal });
    // `work` is for effects that a transaction cannot undo. After a crash they may be repeated.
    pager.work(({ body }) => listeners.onPage(body), { signal });
  }

  /** The total, the bill and the alarm commit together with the acknowledgement of the reading. */
  async #meter({ key, body, sentAtMs }: Message<Reading>, tx: Transaction): Promise<void> {
    const { wattHours } = body;
    if (!(wattHours >= 0)) {
      throw new RangeError(`a reading must not be negative, got ${wattHours}`);
    }
    await add(tx, `metered/${key}`, body);
    this.bills.in(tx).send(body, { key });
    if (wattHours <= LIMIT_WH) return;
    const subject = `${wattHours > 2 * LIMIT_WH ? 'severe' : 'high'}/${key}`;
    await this.#alarms.in(tx).publish(subject, { meter: key, wattHours, atMs: sentAtMs });
  }
}

async function add(tx: Transaction, total: string, { wattHours }: Reading): Promise<void> {
  const totals = tx.partition<number>('totals');
  totals.put(total, ((await totals.get(total)) ?? 0) + wattHours);
}

async function record(tx: Transaction, alarm: Alarm): Promise<void> {
  const older = (await tx.get<Alarm[]>('alarm log')) ?? [];
  tx.put('alarm log', [alarm, ...older].slice(0, LOG_LENGTH));
}
