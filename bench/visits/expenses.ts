import { Random } from '../../src/simulation/index.ts';
import type { Expense } from './pages/club.ts';

const WORD_COUNT = 3_000;
const PEOPLE = ['ann', 'bob', 'cyd', 'dan', 'eve'];

/** Rows of about 200 bytes as JSON. They compress as real ones do: their ids are random, and few words are frequent. */
export function expensesOf(count: number): Expense[] {
  const random = new Random(1);
  const pick = (from: ArrayLike<string>): string =>
    from[Math.floor(random.next() * from.length)] ?? '';
  const repeat = (length: number, make: () => string, gap = ''): string =>
    Array.from({ length }, make).join(gap);
  const syllable = (): string => pick('bcdfghklmnprstvw') + pick('aeiou');
  const words = Array.from(
    { length: WORD_COUNT },
    (_, at) => repeat(1 + (at % 3), syllable) + pick('nrst'),
  );
  const word = (): string => words[Math.floor(WORD_COUNT ** random.next()) - 1] ?? '';
  return Array.from({ length: count }, (_, at) => ({
    id: [8, 4, 4, 4, 12].map(length => repeat(length, () => pick('0123456789abcdef'))).join('-'),
    at: 1.6e12 + Math.floor((at + random.next()) * 1e6),
    who: pick(PEOPLE),
    title: repeat(3, word, ' '),
    note: repeat(9, word, ' '),
    cents: Math.floor(random.next() * 20_000),
    isPaid: random.next() < 0.9,
  }));
}
