export type Expense = {
  id: string;
  at: number;
  who: string;
  title: string;
  note: string;
  cents: number;
  isPaid: boolean;
};

/** The application, which each library's page implements. It shows the latest rows. */
export interface Club {
  /** Resolves when the list shows this row. */
  untilShown(id: string): Promise<void>;
  /** Resolves when the library has confirmed the rows as far as it can. */
  fill(rows: readonly Expense[]): Promise<void>;
  add(row: Expense): Promise<void>;
}

declare global {
  interface Window {
    club: Promise<Club>;
    /** What data channels have sent and received. */
    channelBytes: number;
  }
}

export const SHOWN_COUNT = 50;

/** The server's address, as the benchmark has put it into that of the page. */
export const SERVER = new URLSearchParams(location.search).get('server') ?? '';

/** Set for the visit that calls `fill`. It need not show the rows before that has ended. */
export const IS_FILLING = new URLSearchParams(location.search).has('filling');

/** The list on the page. */
export class List {
  readonly #waiting = new Map<string, () => void>();
  #rows: readonly Expense[] = [];

  draw(rows: readonly Expense[]): void {
    this.#rows = rows;
    document.body.textContent = rows.map(({ title }) => title).join(', ');
    for (const { id } of rows) this.#waiting.get(id)?.();
  }

  readonly untilShown = (id: string): Promise<void> =>
    new Promise(resolve => {
      if (this.#rows.some(row => row.id === id)) resolve();
      else this.#waiting.set(id, resolve);
    });
}
