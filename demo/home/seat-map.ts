import { peerColour } from 'tabring/elements';
import type { Seat } from './box-office.ts';

const ROW_LENGTH = 10;
export const SEAT_COUNT = 2 * ROW_LENGTH;

/** How far each key moves the focus. */
const STEPS: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowRight: 1,
  ArrowUp: -ROW_LENGTH,
  ArrowDown: ROW_LENGTH,
};

/** One button for each seat, in the colour of the peer that has booked it. The Tab key stops at only one of them. */
export class SeatMap {
  readonly #buttons: readonly HTMLButtonElement[];
  #booked: ReadonlyMap<number, Seat> = new Map();

  constructor(container: HTMLElement, onPress: (seat: number) => void) {
    this.#buttons = Array.from({ length: SEAT_COUNT }, (_, index) => {
      const button = document.createElement('button');
      button.textContent = String(index + 1);
      // A tab that waits for the data must not show a booked seat as free.
      button.ariaLabel = `Seat ${index + 1}, not known yet`;
      button.ariaDisabled = 'true';
      button.tabIndex = index === 0 ? 0 : -1;
      button.addEventListener('click', () => onPress(index + 1));
      button.addEventListener('focus', () => this.#onFocus(button));
      button.addEventListener('keydown', event => this.#onKeyDown(event, index));
      return button;
    });

    container.replaceChildren(...this.#buttons);
  }

  get freeSeats(): number[] {
    return this.#buttons.map((_, index) => index + 1).filter(seat => !this.#booked.has(seat));
  }

  /** Undefined if the seat is free. */
  bookingOf(seat: number): Seat | undefined {
    return this.#booked.get(seat);
  }

  show(seats: readonly Seat[]): void {
    this.#booked = new Map(seats.map(seat => [seat.id, seat]));

    for (const [index, button] of this.#buttons.entries()) {
      const seat = this.#booked.get(index + 1);
      const label = `Seat ${index + 1}, ${seat ? `booked by ${seat.name}` : 'free'}`;
      button.ariaLabel = label;
      button.ariaDisabled = null;
      button.title = label;
      button.classList.toggle('booked', seat !== undefined);
      button.style.setProperty(
        '--colour',
        typeof seat?.peer === 'string' ? peerColour(seat.peer) : null,
      );
    }
  }

  #onFocus(focused: HTMLButtonElement): void {
    for (const button of this.#buttons) button.tabIndex = button === focused ? 0 : -1;
  }

  #onKeyDown(event: KeyboardEvent, index: number): void {
    const step = STEPS[event.key];
    if (step === undefined || event.altKey || event.ctrlKey || event.metaKey) return;

    event.preventDefault();
    this.#buttons[index + step]?.focus();
  }
}
