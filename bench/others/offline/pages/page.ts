import { rest } from '../../pages/clock.ts';
import { tasksOf, type Task } from '../../tables/task.ts';

const PAGE_SIZE = 50;
/** Long enough that no edit waits for the one before. */
const EDIT_REST_MS = 50;

/** What each library does. Its writes resolve when they are saved. */
export type List = {
  addAll(tasks: readonly Task[]): Promise<unknown>;
  rename(id: string, title: string): Promise<unknown>;
  /** A live query of the first rows by `due`. */
  observe(size: number, tell: (tasks: readonly Task[]) => void): void;
};

/** Shows the first page of a list, and times what happens to it. */
export class TimedList {
  /** From the start of the navigation, so it includes loading the library. */
  readonly firstRowsMs: Promise<number>;
  readonly #list: List;
  #rows: readonly Task[] = [];
  #onRows = (): void => {};

  constructor(list: List) {
    this.#list = list;
    this.firstRowsMs = this.#until(() => this.#rows.length === PAGE_SIZE);
    list.observe(PAGE_SIZE, rows => {
      this.#rows = rows;
      this.#onRows();
    });
  }

  async fill(count: number): Promise<void> {
    await this.#list.addAll(tasksOf(count));
  }

  /** Renames rows of the page, one after the other. */
  async edit(count: number): Promise<{ shown: number[]; saved: number[] }> {
    const [shown, saved]: [number[], number[]] = [[], []];
    for (const { id } of this.#rows.slice(0, count)) {
      const title = `renamed ${id}`;
      const showing = this.#until(() => this.#rows.some(row => row.title === title));
      const beganMs = performance.now();
      await this.#list.rename(id, title);
      saved.push(performance.now() - beganMs);
      shown.push((await showing) - beganMs);
      await rest(EDIT_REST_MS);
    }
    return { shown, saved };
  }

  #until(isShown: () => boolean): Promise<number> {
    return new Promise(resolve => {
      this.#onRows = () => {
        if (isShown()) resolve(performance.now());
      };
    });
  }
}

declare global {
  interface Window {
    list: TimedList;
  }
}
