import type { CommitTrace, PeerId, Tabring } from 'tabring';
import type { collection, Collection } from 'tabring/collections';
import { peerName } from 'tabring/elements';
import { isInternalKey } from '../frame/own-commits.ts';
import { traced } from '../tour/traced.ts';

const RACE = { handler: 'demo-race/1', timeoutMs: 30_000 };
/** Shorter than the race, so that a peer can report why it has failed. */
const BOOKING = { timeoutMs: 20_000 };
/** On a slow line the starter keeps some of its lead. */
const WAIT_MS_MAX = 250;

/** A row of the collection. The page's code sample writes one without `peer`. */
export type Seat = { readonly id: number; readonly name: string; readonly peer?: string };

export type Booking = { readonly peer: PeerId; readonly commit: CommitTrace | null };

/** What one or several peers have got in a race. */
export type RaceResult = { readonly winners: readonly Booking[]; readonly refusedCount: number };

/** Books seats for one peer. Nothing here decides who gets a seat: the collection refuses a second row with its id. */
export class BoxOffice {
  readonly seats: Collection<Seat>;
  readonly #ring: Tabring;

  /** `open` must be from the same window as `ring`. */
  constructor(ring: Tabring, open: typeof collection, onError: (error: unknown) => void) {
    this.#ring = ring;
    this.seats = open<Seat>(ring, 'seats', { onError });
  }

  get peer(): PeerId {
    return this.#ring.id;
  }

  /** From now on, the peer takes part in all races. */
  enterRaces(): void {
    const run = (seat: number, from: PeerId): Promise<RaceResult> => this.#run(seat, from);
    this.#ring.handle<number, RaceResult>(RACE.handler, run, { merge: mergeResults });
  }

  /** Resolves to null if the seat is taken. */
  async book(seat: number): Promise<Booking | null> {
    const { peer } = this;
    const insert = (): Promise<unknown> =>
      this.seats.insert({ id: seat, name: peerName(peer), peer }, BOOKING);

    try {
      const { commit } = await traced(this.#ring, isInternalKey, insert);
      return { peer, commit: commit && withPlainKeys(commit, seat) };
    } catch (error) {
      // An error of an iframe is no instance of this window's classes.
      if ((error as { code?: unknown }).code === 'duplicate') return null;
      throw error;
    }
  }

  /** Has every peer of the ring try to book this seat. Rejects if none has got an answer. */
  async race(seat: number): Promise<RaceResult & { readonly unanswered: number }> {
    const { answer, unanswered, failures } = await this.#ring.ask<RaceResult>(seat, RACE);
    if (!answer) throw new Error(`No peer could book seat ${seat}: ${failures[0]?.message}`);
    return { ...answer, unanswered };
  }

  async #run(seat: number, starter: PeerId): Promise<RaceResult> {
    if (starter === this.#ring.id) await this.#waitForSignal();

    const booking = await this.book(seat);
    return booking ? { winners: [booking], refusedCount: 0 } : { winners: [], refusedCount: 1 };
  }

  /** The starter hears its own signal first. So it waits for as long as that takes to reach the others. */
  async #waitForSignal(): Promise<void> {
    const roundTripsMs = this.#ring.snapshot().links.map(({ roundTripMs }) => roundTripMs ?? 0);
    const waitMs = Math.min(WAIT_MS_MAX, Math.max(0, ...roundTripsMs) / 2);
    await new Promise(resolve => setTimeout(resolve, waitMs));
  }
}

function mergeResults(a: RaceResult, b: RaceResult): RaceResult {
  return { winners: [...a.winners, ...b.winners], refusedCount: a.refusedCount + b.refusedCount };
}

/** The keys of a collection are the library's own, and tell a visitor nothing. */
function withPlainKeys(commit: CommitTrace, seat: number): CommitTrace {
  const items = commit.items.map(item => ({
    ...item,
    key: item.isRead ? 'the list of seats' : `seat ${seat}`,
  }));
  return { ...commit, items };
}
