import * as v from 'valibot';
import { codeOf } from '../../../src/kit/errors.ts';
import { collection, type Collection } from '../../../src/services/collections/index.ts';
import type { Tabring } from '../../../src/index.ts';
import type { Random } from '../../../src/simulation/index.ts';
import type { History } from './history.ts';

const ROW = v.object({ id: v.string(), room: v.string() });

/** So few for each day that people often want the same. */
const ROOM_COUNT = 2;

/** The short deadline passes within an outage, and the long one outlasts it. */
const TIMEOUTS_MS = [1_000, 10_000];

export type Booking = v.InferOutput<typeof ROW>;

type Attempt = Booking & { outcome: 'confirmed' | 'refused' | 'unknown' };

export function bookingsOf(ring: Tabring): Collection<Booking> {
  return collection(ring, 'bookings', { row: ROW, unique: { room: ['room'] } });
}

/** Bookings are never cancelled, so a room of a day may be confirmed only once in the whole month. */
export class Bookings {
  readonly #random: Random;
  readonly #history: History;
  readonly #attempts: Attempt[] = [];

  constructor(random: Random, history: History) {
    this.#random = random;
    this.#history = history;
  }

  /** Books a room for today or tomorrow, so that the value can be taken on either side of a night. */
  async book(bookings: Collection<Booking>): Promise<void> {
    const day = this.#history.day + this.#random.below(2);
    const room = `${this.#random.below(ROOM_COUNT)} on day ${day}`;
    await this.#insert(bookings, room, this.#random.pick(TIMEOUTS_MS));
  }

  /** The rows are those that people were told, a taken room is still refused, and a free one is granted. */
  async checkEnd(bookings: Collection<Booking>): Promise<void> {
    const history = this.#history;
    const rows = await bookings.where({}).all();
    const roomOf = new Map(rows.map(({ id, room }) => [id, room]));
    for (const { id, room, outcome } of this.#attempts) {
      const allowed = { confirmed: [room], refused: [undefined], unknown: [room, undefined] };
      if (allowed[outcome].some(one => one === roomOf.get(id))) continue;
      history.report(`${id} of room ${room} was ${outcome}, but has the room ${roomOf.get(id)}`);
    }
    if (new Set(roomOf.values()).size < rows.length) history.report('two rows have one room');
    for (const { room } of this.#random.sample(rows, 3)) {
      if (await this.#insert(bookings, room)) history.report(`the taken room ${room} is granted`);
    }
    if (!(await this.#insert(bookings, 'spare'))) history.report('a free room is refused');
  }

  /** Resolves to false if the room is taken. */
  async #insert(bookings: Collection<Booking>, room: string, timeoutMs = 10_000): Promise<boolean> {
    const history = this.#history;
    const id = `booking ${this.#attempts.length}`;
    const attempt: Attempt = { id, room, outcome: 'unknown' };
    this.#attempts.push(attempt);
    try {
      await bookings.insert({ id, room }, { timeoutMs });
    } catch (error) {
      if (codeOf(error) !== 'outcome-unknown') attempt.outcome = 'refused';
      if (codeOf(error) !== 'duplicate') throw error;
      history.counts.duplicates += 1;
      return false;
    }
    const rival = this.#attempts.find(one => one.room === room && one.outcome === 'confirmed');
    if (rival) history.report(`room ${room} was given to ${rival.id} and to ${id}`);
    attempt.outcome = 'confirmed';
    history.counts.bookings += 1;
    return true;
  }
}
