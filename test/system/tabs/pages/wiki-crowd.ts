import { openWiki } from '../../../../demo/wiki/collections.ts';
import { savePage } from '../../../../demo/wiki/save.ts';
import { Tabring } from '../../../../src/index.ts';

/** A tab of the wiki without its page: somebody who writes and reads as fast as it goes. */
export interface Writer {
  /** Adds pages, from a number to another one. */
  create(from: number, to: number): Promise<void>;
  /** Changes pages at random until `stop`: each time the line that is this writer's own. */
  write(name: string, pageCount: number): void;
  stop(): Promise<void>;
  /** The last line of each page that was confirmed, and how many were. */
  confirmed(): { readonly lines: Readonly<Record<string, string>>; readonly count: number };
  /** Opens pages at random for so long; how many. */
  read(forMs: number, pageCount: number): Promise<number>;
  /** Titles of what is found, and how long it took. */
  search(text: string): Promise<{ readonly titles: readonly string[]; readonly ms: number }>;
  text(title: string): Promise<string | undefined>;
  /** Pages whose revisions are not all there, in their order. */
  gaps(): Promise<readonly string[]>;
}

declare global {
  interface Window {
    writer: Writer | undefined;
  }
}

const LINES = 12;
const AT_ONCE = 2;

const ring = await Tabring.join({ network: 'wiki crowd' });
const wiki = openWiki(ring);

const titleOf = (number: number): string => `Page ${number}`;
const anyTitle = (pageCount: number): string => titleOf(Math.floor(Math.random() * pageCount));

const lines = new Map<string, string>();
let count = 0;
let isWriting = false;
let writing: Promise<void> = Promise.resolve();

const committed = (title: string) =>
  ring.transaction(tx => wiki.pages.in(tx).get(title.toLowerCase()));

async function change(name: string, title: string): Promise<void> {
  const { rows, isLocal } = await wiki.pages.where({ id: title.toLowerCase() }).page();
  // If the ring is slow, the offline copy answers. It may not have the newest pages yet.
  const page = rows[0] ?? (isLocal ? await committed(title) : undefined);
  if (!page) throw new Error(`${title} is not there`);
  const line = `${name} has been here, the ${count + 1}. time.`;
  const old = page.text.split('\n');
  const own = Number(name) % LINES;
  const text = old.with(own, line).join('\n');
  const draft = { title, text, base: page.revision, author: name, note: '' };
  const outcome = await savePage(wiki, draft);
  if (outcome.type === 'conflict') return;
  lines.set(title, line);
  count += 1;
}

window.writer = {
  async create(from, to) {
    const add = async (first: number): Promise<void> => {
      for (let number = first; number < to; number += AT_ONCE) {
        const title = titleOf(number);
        const link = `See [[${titleOf(number + 1)}]]. [[category:Tens ${number % 10}]]`;
        const text = [...Array.from({ length: LINES }, (_, i) => `Line ${i}.`), link].join('\n');
        await savePage(wiki, { title, text, base: 0, author: 'first', note: '' });
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, (_, i) => add(from + i)));
  },
  write(name, pageCount) {
    isWriting = true;
    const writeOn = async (): Promise<void> => {
      await change(name, anyTitle(pageCount));
      if (isWriting) await writeOn();
    };
    writing = writeOn();
  },
  async stop() {
    isWriting = false;
    await writing;
  },
  confirmed: () => ({ lines: Object.fromEntries(lines), count }),
  async read(forMs, pageCount) {
    let readCount = 0;
    for (const untilMs = performance.now() + forMs; performance.now() < untilMs; readCount++) {
      await wiki.pages.get(anyTitle(pageCount).toLowerCase());
    }
    return readCount;
  },
  async search(text) {
    const sinceMs = performance.now();
    const { hits, isComplete } = await wiki.pages.search(text, { waitMs: 60_000 });
    if (!isComplete) throw new Error('the copy for the search is not complete');
    return { titles: hits.map(({ row }) => row.title), ms: performance.now() - sinceMs };
  },
  text: async title => (await committed(title))?.text,
  async gaps() {
    const revisions = new Set((await wiki.revisions.where({}).all()).map(({ id }) => id));
    const numbers = new Map<string, number[]>();
    for (const { page, number } of await wiki.changes.where({}).all()) {
      numbers.set(page, [...(numbers.get(page) ?? []), number]);
    }
    const isWhole = (id: string, last: number): boolean => {
      const known = new Set(numbers.get(id));
      for (let number = 1; number <= last; number++) {
        if (!known.has(number) || !revisions.has(`${id}\n${number}`)) return false;
      }
      return known.size === last;
    };
    const pages = await wiki.pages.where({}).all();
    return pages.filter(({ id, revision }) => !isWhole(id, revision)).map(({ title }) => title);
  },
};
