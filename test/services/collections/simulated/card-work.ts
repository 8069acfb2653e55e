import * as v from 'valibot';
import { codeOf, isContended } from '../../../../src/kit/errors.ts';
import { collection, type Collection } from '../../../../src/services/collections/index.ts';
import { Layout } from '../../../../src/services/collections/ring/layout.ts';
import type { Tabring } from '../../../../src/index.ts';
import type { Random } from '../../../../src/simulation/world/random.ts';
import { auditRow } from './index-audit.ts';

/** `writes`: the numbers of all writes that have changed the card. */
const CARD = v.object({
  id: v.string(),
  rank: v.number(),
  slug: v.nullable(v.string()),
  code: v.string(),
  writes: v.array(v.number()),
});

export type Card = v.InferOutput<typeof CARD>;

const OLD_SCHEMA = { row: CARD, indexes: { rank: ['rank'] }, unique: { slug: ['slug'] } } as const;
const NEW_SCHEMA = { ...OLD_SCHEMA, unique: { slug: ['slug'], code: ['code'] } } as const;

/** Cards that never change. With the hot ones nearly a full run, so that the storm splits it. */
const STILL_COUNT = 215;
/** Cards that all tabs change. */
const HOT_COUNT = 15;
/** So few that tabs often want the same. */
const SLUG_COUNT = 20;
const BATCH_COUNT = 20;

export type Page = {
  readonly ring: Tabring;
  readonly cards: Collection<Card>;
  readonly layout: Layout;
};

/** What the caller was told of a write to some cards. */
type Write = { readonly ids: readonly string[]; outcome: 'done' | 'refused' | 'unknown' };

export function openPage(ring: Tabring, isNew: boolean): Page {
  const cards = collection(ring, 'cards', isNew ? NEW_SCHEMA : OLD_SCHEMA);
  return { ring, cards, layout: new Layout(ring, 'cards') };
}

/** Whether a call may end like this in a storm. */
export function isExpected(error: unknown): boolean {
  const others: unknown[] = ['left', 'busy', 'duplicate', 'index-building'];
  return isContended(error) || others.includes(codeOf(error));
}

/** What pages do with a collection of cards, and what they must see. */
export class CardWork {
  readonly counts = { writes: 0, duplicates: 0, audits: 0, walks: 0 };
  readonly #random: Random;
  readonly #report: (text: string) => void;
  readonly #writes: Write[] = [];
  /** Cards whose insertion was confirmed, and which no tab has tried to delete. */
  readonly #inserted: string[] = [];
  /** Whether the deletion of a card was confirmed. */
  readonly #deletions = new Map<string, boolean>();
  readonly #still: readonly string[];
  readonly #hot: readonly string[];
  #idCount = 0;

  constructor(random: Random, report: (text: string) => void) {
    this.#random = random;
    this.#report = report;
    this.#still = this.#newIds(STILL_COUNT);
    this.#hot = this.#newIds(HOT_COUNT);
  }

  prepare({ cards }: Page): Promise<number> {
    return cards.insertAll([...this.#still, ...this.#hot].map(id => this.#card(id, [])));
  }

  /** One piece of work, by chance. */
  async act(page: Page): Promise<void> {
    const chance = this.#random.next();
    try {
      if (chance < 0.06) await this.#insertTogether(page);
      else if (chance < 0.25) await this.#insert(page);
      else if (chance < 0.3) await this.#insertMany(page);
      else if (chance < 0.6) await this.#update(page);
      else if (chance < 0.7) await this.#delete(page);
      else if (chance < 0.95) await this.#audit(page);
      else await this.#walk(page);
    } catch (error) {
      if (!isExpected(error)) page.ring.environment.reportError(error);
    }
  }

  /** A list that a query has shown has no card, and no unique value, twice. */
  checkShown(cards: readonly Card[]): void {
    for (const values of [cards.map(({ id }) => id), cards.flatMap(({ slug }) => slug ?? [])]) {
      if (new Set(values).size === values.length) continue;
      const twice = values.find((value, at) => values.indexOf(value) < at);
      this.#report(`a live query shows ${twice} twice`);
    }
  }

  /** In the end each confirmed write is in the cards once, no refused one is, and any other wholly or not at all. */
  checkEnd(cards: readonly Card[]): void {
    const byId = new Map(cards.map(card => [card.id, card]));
    for (const [number, { ids, outcome }] of this.#writes.entries()) {
      const kept = ids.filter(id => !this.#deletions.has(id));
      const all = [...new Set(kept)].flatMap(id => byId.get(id)?.writes ?? []);
      const count = all.filter(one => one === number).length;
      const allowed = { done: [kept.length], refused: [0], unknown: [0, kept.length] }[outcome];
      if (allowed.includes(count)) continue;
      this.#report(`write ${number} to ${kept.join()} was ${outcome}, and is there ${count} times`);
    }
    for (const [id, isDone] of this.#deletions) {
      if (isDone && byId.has(id)) this.#report(`${id} was deleted, and is back`);
    }
    this.#checkStill(cards);
  }

  /** One card or two, which a transaction inserts at once. */
  async #insert({ ring, cards }: Page): Promise<void> {
    const ids = this.#newIds(1 + this.#random.below(2));
    await this.#write(ids, number => {
      const added = ids.map(id => ({ ...this.#card(id, [number]), slug: this.#slug() }));
      return ring.transaction(tx => Promise.all(added.map(card => cards.in(tx).insert(card))));
    });
    this.#inserted.push(...ids);
  }

  /** Transactions that begin together share a plan. */
  async #insertTogether(page: Page): Promise<void> {
    const ends = await Promise.allSettled([0, 1, 2].map(() => this.#insert(page)));
    for (const end of ends) {
      if (end.status === 'rejected' && !isExpected(end.reason)) throw end.reason;
    }
  }

  async #insertMany({ cards }: Page): Promise<void> {
    const ids = this.#newIds(BATCH_COUNT); // One transaction.
    await this.#write(ids, number => cards.insertAll(ids.map(id => this.#card(id, [number]))));
  }

  /** One change or two at once, perhaps of the same card. */
  async #update({ ring, cards }: Page): Promise<void> {
    const random = this.#random;
    const ids = Array.from({ length: 1 + random.below(2) }, () => random.pick(this.#hot));
    await this.#write(ids, number => {
      const change = (card: Card): Card => ({
        ...this.#card(card.id, [...card.writes, number]),
        slug: this.#slug(),
      });
      return ring.transaction(tx => Promise.all(ids.map(id => cards.in(tx).update(id, change))));
    });
  }

  async #delete({ cards }: Page): Promise<void> {
    const id = this.#inserted.shift();
    if (id === undefined) return;
    this.#deletions.set(id, false);
    if (!(await cards.delete(id))) this.#report(`${id} was inserted, and is gone`);
    this.#deletions.set(id, true);
  }

  async #audit({ layout }: Page): Promise<void> {
    const id = this.#random.pick([...this.#hot, ...this.#inserted]);
    for (const fault of await auditRow(layout, id)) this.#report(fault);
    this.counts.audits += 1;
  }

  /** From page to page, every card that stays comes exactly once. */
  async #walk({ cards }: Page): Promise<void> {
    const field = this.#random.pick(['id', 'rank'] as const);
    const query = cards.where({}).orderBy(field, { reverse: this.#random.next() < 0.5 });
    let page = await query.page({ size: 70 });
    const seen = [...page.rows];
    while (page.end !== null) {
      page = await query.page({ size: 70, after: page.end });
      seen.push(...page.rows);
    }
    this.#checkStill(seen);
    this.counts.walks += 1;
  }

  #checkStill(cards: readonly Card[]): void {
    for (const id of this.#still) {
      const count = cards.filter(card => card.id === id).length;
      if (count !== 1) this.#report(`${id} never changed, and is shown ${count} times`);
    }
  }

  async #write(ids: readonly string[], call: (number: number) => Promise<unknown>): Promise<void> {
    const write: Write = { ids, outcome: 'unknown' };
    try {
      await call(this.#writes.push(write) - 1);
      write.outcome = 'done';
      this.counts.writes += 1;
    } catch (error) {
      if (codeOf(error) !== 'outcome-unknown') write.outcome = 'refused';
      if (codeOf(error) === 'duplicate') this.counts.duplicates += 1;
      throw error;
    }
  }

  #card(id: string, writes: number[]): Card {
    return { id, rank: this.#random.below(100), slug: null, code: `code ${id}`, writes };
  }

  #slug(): string | null {
    return this.#random.next() < 0.5 ? `slug ${this.#random.below(SLUG_COUNT)}` : null;
  }

  /** In no order, so that splits move rows. */
  #newIds(count: number): string[] {
    return Array.from({ length: count }, () => `${this.#random.below(1_000)}/${++this.#idCount}`);
  }
}
