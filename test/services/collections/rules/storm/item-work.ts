import * as v from 'valibot';
import type { Tabring, Transaction, TransactionOptions } from '../../../../../src/index.ts';
import { sleep } from '../../../../../src/kit/waiting.ts';
import { collection } from '../../../../../src/services/collections/index.ts';
import type { Random, Simulation } from '../../../../../src/simulation/index.ts';
import { LARGE, splitAt, weakened, type Control } from '../bookings.ts';
import { inWords, PAGE_SIZE, type Commit, type Question, type Step } from './replay.ts';

const FIELDS = {
  id: v.string(),
  room: v.string(),
  at: v.number(),
  tag: v.number(),
  note: v.string(),
};
export const BY_ROOM = ['room', 'at'] as const;
const BY_SHELF = ['shelf', 'at'] as const;

const VALUES = { room: ['a', 'b'], shelf: ['inbox', 'done'] } as const;
/** The rows that transactions change. */
const IDS = Array.from({ length: 24 }, (_, i) => `item ${i}`);
const AT_END = 40;
/** The time between the queries of a transaction and its commit, at most. */
const THINK_MS = 80;

export const CALL = { timeoutMs: 1_000, priority: 'normal' } as const;

/** The older page knows no shelves, so its rows go through the backlog. */
export function openItems(ring: Tabring) {
  const row = v.object({ ...FIELDS, shelf: v.optional(v.string(), 'inbox') });
  return {
    ring,
    items: collection(ring, 'items', { row, indexes: { room: BY_ROOM, shelf: BY_SHELF } }),
    older: collection(ring, 'items', { row: v.object(FIELDS) }),
  };
}

type Page = ReturnType<typeof openItems>;

/** A call that may have been committed. `endMs` is null until that is confirmed. */
type Call = { steps: readonly Step[]; startMs: number; endMs: number | null };

/** Random transactions with queries, and the history that the checker needs. */
export class ItemWork {
  readonly counts = { commits: 0, queries: 0, reruns: 0, unconfirmed: 0, splits: 0 };
  readonly #sim: Simulation;
  readonly #random: Random;
  readonly #control: Control | undefined;
  /** With each call, a test for whether it was committed without a confirmation. */
  readonly #calls = new Map<Call, (page: Page) => Promise<unknown>>();
  #lastNumber = 0;

  constructor(sim: Simulation, control: Control | undefined) {
    this.#sim = sim;
    this.#random = sim.random.fork();
    this.#control = control;
  }

  prepare(page: Page): Promise<void> {
    return this.insertMany(page, IDS.slice(0, 16));
  }

  /** New rows as one batch. By default no later transaction changes them. */
  async insertMany({ items }: Page, ids = [0, 1].map(() => `new ${++this.#lastNumber}`)) {
    const rows = ids.map(id => this.#item(id));
    const steps = rows.map(item => ({ id: item.id, item }));
    const call: Call = { steps, startMs: this.#sim.nowMs, endMs: null };
    this.#calls.set(call, page => page.items.get(ids[0]!));
    await items.insertAll(rows, CALL);
    call.endMs = this.#sim.nowMs;
  }

  /** Queries and writes in a random order. A control sees no writes of its transaction, so it asks first. */
  async transact(page: Page, options: TransactionOptions = CALL): Promise<void> {
    const random = this.#random;
    const shapes = ['q', 'qw', 'qw', 'qqw', 'w', 'w', ...(this.#control ? [] : ['wqw', 'wwq'])];
    const plans = Array.from(random.pick(shapes), kind =>
      kind === 'q' ? this.#ask() : this.#write(),
    );
    const thinkMs = random.between(0, THINK_MS);
    const call: Call = { steps: [], startMs: 0, endMs: null };
    let mark: string | null = null;
    this.#calls.set(call, async ({ ring }) => (mark === null ? undefined : ring.get(mark)));
    await page.ring.transaction(async tx => {
      const { conflictCount } = tx.attempt!;
      if (conflictCount > 0) this.counts.reruns += 1;
      const steps: Step[] = [];
      for (const plan of plans) steps.push(await plan(page, tx));
      await sleep(page.ring.environment, thinkMs);
      mark = steps.every(step => 'question' in step) ? null : `mark ${++this.#lastNumber}`;
      if (mark !== null) tx.put(mark, true);
      Object.assign(call, { steps, startMs: this.#sim.nowMs });
    }, options);
    call.endMs = this.#sim.nowMs;
  }

  async split({ items }: Page): Promise<void> {
    const random = this.#random;
    const [fields, value] = random.pick([
      [BY_ROOM, random.pick(VALUES.room)],
      [BY_SHELF, random.pick(VALUES.shelf)],
      [null, random.pick(IDS)],
    ] as const);
    await items.get(''); // Opens the collection.
    if (await splitAt(items, fields, fields ? [value, random.below(AT_END)] : [value])) {
      this.counts.splits += 1;
    }
  }

  /** All committed calls, and at their end a reading of all rows outside a transaction. */
  async history(page: Page): Promise<Commit[]> {
    const commits: Commit[] = [];
    for (const [call, probe] of this.#calls) {
      if (call.endMs === null && (await probe(page)) === undefined) continue;
      if (call.endMs === null) this.counts.unconfirmed += 1;
      commits.push({ ...call, endMs: call.endMs ?? this.#sim.nowMs });
      this.counts.commits += 1;
      this.counts.queries += call.steps.filter(step => 'question' in step).length;
    }
    const steps: Step[] = [];
    for (const value of VALUES.room) {
      const rows = await page.items.where({ room: value }).all();
      const question = { field: 'room', value, from: 0, to: AT_END, reverse: false } as const;
      steps.push({ question: { ...question, call: 'all' }, answer: inWords(rows) });
    }
    return [...commits, { steps, startMs: this.#sim.nowMs + 1, endMs: Infinity }];
  }

  #ask(): (page: Page, tx: Transaction) => Promise<Step> {
    const random = this.#random;
    const [field, from] = [random.pick(['room', 'shelf'] as const), random.below(AT_END - 5)];
    const question: Question = {
      ...{ field, value: random.pick(VALUES[field]), from, to: from + 1 + random.below(AT_END) },
      reverse: random.next() < 0.5,
      call: random.pick(['first', 'pages', 'all', 'count'] as const),
    };
    // No index serves a second range, which every row meets.
    const scanned = random.next() < 0.15 && { tag: { from: 0 } };
    return async ({ ring, items }, tx) => {
      const { value, to, reverse, call } = question;
      const query = items
        .in(weakened(ring, tx, this.#control))
        .where({ [field]: value, at: { from, to }, ...scanned }, { scan: true })
        .orderBy('at', { reverse });
      if (call === 'count') return { question, answer: String(await query.count()) };
      if (call === 'all') return { question, answer: inWords(await query.all()) };
      if (call === 'first') {
        const first = await query.first();
        return { question, answer: inWords(first ? [first] : []) };
      }
      const one = await query.page({ size: PAGE_SIZE });
      const two = await query.page({ size: PAGE_SIZE, after: one.end });
      return { question, answer: inWords([...one.rows, ...two.rows], two.end !== null) };
    };
  }

  #write(): (page: Page, tx: Transaction) => Promise<Step> {
    const [chance, id] = [this.#random.next(), this.#random.pick(IDS)];
    const item = this.#item(id);
    return async ({ items, older }, tx) => {
      if (chance > 0.45) return { id, item: await items.in(tx).put(item) };
      await older.in(tx).delete(id);
      if (chance > 0.2) return { id, item: null };
      return { id, item: { ...(await older.in(tx).insert(item)), shelf: 'inbox' } };
    };
  }

  #item(id: string) {
    const random = this.#random;
    return {
      ...{ id, room: random.pick(VALUES.room), at: random.below(AT_END), tag: ++this.#lastNumber },
      ...{ shelf: random.pick(VALUES.shelf), note: random.next() < 0.2 ? LARGE.note : '' },
    };
  }
}
