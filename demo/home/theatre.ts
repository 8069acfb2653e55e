import type { CommitTrace, Tabring } from 'tabring';
import { collection } from 'tabring/collections';
import { peerName } from 'tabring/elements';
import { find } from '../frame/find.ts';
import { onWaitingChange, whyWaiting } from '../frame/waiting.ts';
import { counted, inWords } from '../frame/words.ts';
import type { AddedPeer } from '../tour/added-peer.ts';
import type { Written } from '../tour/tour.ts';
import { BoxOffice } from './box-office.ts';
import { SEAT_COUNT, SeatMap } from './seat-map.ts';
import { StatusLine } from './status-line.ts';

const isWaiting = (): boolean => whyWaiting() !== null;

/** The seats of the first page: shows them, books them, and starts races. */
export class Theatre {
  readonly #map = new SeatMap(find('#seats', HTMLElement), seat => void this.#book(seat));
  readonly #status = new StatusLine(find('#seats-status', HTMLElement));
  readonly #onCommit: (commit: CommitTrace) => void;
  #office: BoxOffice | undefined;
  /** Whether the seats shown are this browser's copy, which no majority has confirmed yet. */
  #isLocal = false;
  #stopObserving: (() => void) | undefined;

  /** `onCommit` gets the commit of each booking of this tab, and that of the winner of each race that it starts. */
  constructor(onCommit: (commit: CommitTrace) => void) {
    this.#onCommit = onCommit;
    find('#free-seats', HTMLButtonElement).addEventListener('click', () => void this.#freeAll());
    onWaitingChange(() => {
      this.#refuseWhileWaiting('Seats cannot be booked now.');
      this.#update();
    });
  }

  /** Shows the seats of this ring, in place of those of an earlier one. */
  open(ring: Tabring): void {
    this.#stopObserving?.();
    this.#office = new BoxOffice(ring, collection, this.#sayError);
    this.#office.enterRaces();
    this.#stopObserving = this.#office.seats.where({}).observe(
      (seats, { isLocal }) => {
        this.#map.show(seats);
        this.#isLocal = isLocal;
        this.#update();
      },
      { localFirst: true },
    );
    ring.on('ringchange', () => this.#update());
  }

  /** Lets a peer of this tab take part in races. */
  async admit(peer: AddedPeer): Promise<void> {
    const collections = await peer.loadCollections();
    new BoxOffice(peer.ring, collections.collection, this.#sayError).enterRaces();
  }

  /** Has all peers try one free seat. Rejects if none gets it. */
  async race(): Promise<Written> {
    this.#status.clear();

    const { freeSeats } = this.#map;
    const seat = freeSeats[Math.floor(Math.random() * freeSeats.length)];
    if (seat === undefined) throw new Error('All seats are taken. Press “Free all seats” first.');

    const { winners, refusedCount, unanswered } = await this.#opened.race(seat);
    const silent = unanswered > 0 ? ` ${counted(unanswered, 'peer')} did not answer.` : '';
    const [winner] = winners;
    if (!winner) throw new Error(`Seat ${seat} was taken already.${silent}`);

    if (winner.commit) this.#onCommit(winner.commit);
    // All winners are named, so that the page could not hide a second one.
    const names = winners.map(({ peer }) => peerName(peer)).join(' and ');
    const others = refusedCount === 1 ? '1 other peer was' : `${refusedCount} other peers were`;
    const rivals = refusedCount > 0 ? `, and ${others} refused` : '';
    const subject = `${names} got seat ${seat}${rivals}.${silent} The booking`;
    return { subject, commit: winner.commit };
  }

  get #opened(): BoxOffice {
    if (!this.#office) throw new Error('This tab has not joined yet.');
    return this.#office;
  }

  #update(): void {
    // Every visit begins with the last known seats. That is worth a word only while the page waits for others.
    find('#seats-outdated', HTMLElement).hidden = !this.#isLocal || !isWaiting();
    this.#status.check();
  }

  /** A press is not kept for later: the seats may be quite different when the data is back. */
  #refuseWhileWaiting(refusal: string): boolean {
    const why = whyWaiting();
    if (why !== null) this.#status.say(`${refusal} ${why}`, isWaiting);
    return why !== null;
  }

  async #book(seat: number): Promise<void> {
    if (this.#refuseWhileWaiting(`Seat ${seat} was not booked.`)) return;
    this.#status.say(`Booking seat ${seat}…`);

    try {
      const booking = await this.#opened.book(seat);
      if (booking?.commit) this.#onCommit(booking.commit);

      const holder = (): string | undefined => this.#map.bookingOf(seat)?.peer;
      if (booking) {
        this.#status.say(`Seat ${seat} is yours, in every tab.`, () => holder() === booking.peer);
      } else {
        const by = holder() === this.#opened.peer ? 'yours already' : 'taken';
        const isTaken = (): boolean => this.#map.bookingOf(seat) !== undefined;
        this.#status.say(`Refused: seat ${seat} is ${by}.`, isTaken);
      }
    } catch (error) {
      this.#sayError(error);
    }
  }

  async #freeAll(): Promise<void> {
    if (this.#refuseWhileWaiting('No seat was freed.')) return;

    try {
      await this.#opened.seats.where({}).delete();
      this.#status.say('All seats are free.', () => this.#map.freeSeats.length === SEAT_COUNT);
    } catch (error) {
      this.#sayError(error);
    }
  }

  /** An error that came while the page waited for others ends with that wait. */
  readonly #sayError = (error: unknown): void => {
    this.#status.say(inWords(error), isWaiting);
  };
}
