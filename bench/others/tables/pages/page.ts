/**
 * What the page of each library is to the benchmark of tables. The library's part is a `Table`; all
 * that is timed is timed here, in the same way for all of them.
 */

import { nowMs, rest, timed } from '../../pages/clock.ts';
import { idOf, OWNER_COUNT, ownerOf, taskOf, tasksOf, WORDS, type Task } from '../task.ts';

/** One tab's access to the tasks that it shares with the others, in the library's own terms. */
export interface Table {
  /** Many tasks, handed over at once. Resolves, as `add`, when the library takes them for done. */
  addAll(tasks: readonly Task[]): Promise<void>;
  add(task: Task): Promise<void>;
  rename(id: string, title: string): Promise<void>;
  get(id: string): Promise<Task | undefined>;
  /** The first tasks of an owner, by `done` and then `due`. */
  page(owner: string, size: number): Promise<readonly Task[]>;
  /** Resolves when this tab can read so many tasks. */
  untilCount(count: number): Promise<void>;
  /** Tells the title of an owner's first task, if there is one, now and whenever it changes. */
  observe(owner: string, tell: (title: string) => void): void;
  /** How many tasks it finds by a word; null where the library has no such search. */
  readonly search: ((word: string) => Promise<number>) | null;
}

declare global {
  interface Window {
    table: TimedTable;
  }
}

const PAGE_SIZE = 100;

/** What a page is sorted by. Texts have the order of their parts, since all have equal lengths. */
const placeOf = ({ done, due }: Task): string => `${Number(done)} ${due}`;

function check(tasks: readonly Task[], owner: string): void {
  const places = tasks.map(placeOf);
  const isSorted = places.every((place, i) => i === 0 || (places[i - 1] ?? '') <= place);
  const isTheirs = tasks.every(task => task.owner === owner);
  if (tasks.length !== PAGE_SIZE || !isSorted || !isTheirs) throw new Error('that is another page');
}

export class TimedTable {
  readonly #connect: (server?: string) => Promise<Table>;
  #table: Table | undefined;
  #countedMs: Promise<number> = Promise.resolve(NaN);
  #seenMs: Promise<readonly number[]> = Promise.resolve([]);

  constructor(connect: (server?: string) => Promise<Table>) {
    this.#connect = connect;
  }

  /** `server` introduces the tabs of different browsers. */
  async join(server?: string): Promise<void> {
    this.#table = await this.#connect(server);
  }

  /** Adds all at once; when that began, and when it was done. */
  async fill(count: number): Promise<readonly [beganMs: number, endedMs: number]> {
    const tasks = tasksOf(count);
    const beganMs = nowMs();
    await this.#joined.addAll(tasks);
    return [beganMs, nowMs()];
  }

  /** Begins to wait for so many tasks; `counted` tells when this tab had them. */
  count(count: number): void {
    this.#countedMs = this.#joined.untilCount(count).then(nowMs);
  }

  counted(): Promise<number> {
    return this.#countedMs;
  }

  /** Behind those that are there. */
  add(count: number, from: number): Promise<number[]> {
    return timed(count, i => this.#joined.add(taskOf(from + i)));
  }

  /** Any of so many. */
  read(count: number, of: number): Promise<number[]> {
    return timed(count, async () => {
      const id = idOf(Math.floor(Math.random() * of));
      if ((await this.#joined.get(id))?.id !== id) throw new Error(`${id} is missing`);
    });
  }

  /** A page of each owner. Asked for again, it might come out of a cache. */
  async page(): Promise<number[]> {
    const pages: (readonly Task[])[] = [];
    const times = await timed(OWNER_COUNT, async i => {
      pages.push(await this.#joined.page(ownerOf(i), PAGE_SIZE));
    });
    for (const [i, page] of pages.entries()) check(page, ownerOf(i));
    return times;
  }

  /** Each word once; nothing where the library cannot search. */
  async search(): Promise<number[]> {
    const { search } = this.#joined;
    if (!search) return [];
    return timed(WORDS.length, async i => {
      if ((await search(WORDS[i] ?? '')) === 0) throw new Error('the search found nothing');
    });
  }

  /** Adds a task that is its owner's only one. */
  addAlone(id: string): Promise<void> {
    return this.#joined.add({ ...taskOf(0), id, owner: id, title: 'not yet' });
  }

  /** Begins to watch that task; `seen` tells when this tab was shown each of its changes. */
  watch(id: string, count: number): Promise<void> {
    return new Promise(ready => {
      this.#seenMs = new Promise(resolve => {
        const seen: number[] = [];
        this.#joined.observe(id, title => {
          ready();
          const number = Number(title.split(' ').at(-1));
          // Where several changes are shown as one, that is when the first of them is seen, too.
          while (seen.length <= number) seen.push(nowMs());
          if (seen.length === count) resolve(seen);
        });
      });
    });
  }

  seen(): Promise<readonly number[]> {
    return this.#seenMs;
  }

  /** Changes that task again and again, with a rest between; when each change was begun. */
  async change(id: string, count: number, restMs: number): Promise<number[]> {
    const times: number[] = [];
    for (let i = 0; i < count; i++) {
      await rest(restMs);
      times.push(nowMs());
      await this.#joined.rename(id, `change ${i}`);
    }
    return times;
  }

  get #joined(): Table {
    if (!this.#table) throw new Error('the page has not joined yet');
    return this.#table;
  }
}
