import type { CsvRecord } from './csv.ts';
import { readNumber, type Decimal } from './numbers.ts';
import type { ColumnFacts } from './table-survey.ts';

/** Fractions do not add up exactly in binary. */
const RELATIVE_ERROR_MAX = 1e-9;

type Sum = { value: number; magnitude: number; count: number };

/** Adds up the columns of a table, to find out whether its last line is a spreadsheet's line of totals. */
export class Totals {
  /** Undefined for a column that is not added up. */
  readonly #decimals: readonly (ColumnFacts['decimal'] | undefined)[];
  readonly #usual: Decimal | null;
  readonly #sums: Sum[];
  #last: { readonly line: number; readonly numbers: readonly (number | undefined)[] } | undefined;

  /** `facts` has undefined for a column whose numbers are no amounts. */
  constructor(facts: readonly (ColumnFacts | undefined)[], usual: Decimal | null) {
    this.#decimals = facts.map(one => one?.decimal);
    this.#usual = usual;
    this.#sums = facts.map(() => ({ value: 0, magnitude: 0, count: 0 }));
  }

  add({ line, cells }: Pick<CsvRecord, 'line' | 'cells'>): void {
    for (const [at, sum] of this.#sums.entries()) {
      const number = this.#last?.numbers[at];
      if (!number) continue;
      sum.value += number;
      sum.magnitude += Math.abs(number);
      sum.count += 1;
    }
    const numbers = this.#decimals.map((decimal, at) => {
      const text = cells[at] ?? '';
      const mayBeNumber = decimal !== undefined && /\d/.test(text);
      return mayBeNumber ? readNumber(text, decimal, this.#usual)?.value : undefined;
    });
    this.#last = { line, numbers };
  }

  /** The last line, if its numbers are the sums of their columns; otherwise null. */
  get line(): number | null {
    const { line = null, numbers = [] } = this.#last ?? {};
    const sums = this.#sums.flatMap((sum, at) =>
      numbers[at] === undefined ? [] : { ...sum, given: numbers[at] },
    );
    const right = sums.filter(
      one => Math.abs(one.given - one.value) <= RELATIVE_ERROR_MAX * one.magnitude,
    );
    // A line that repeats the only number above it is no sum. Beside a balance or an average, a sum of two may be chance.
    const countMin = right.length === sums.length ? 2 : 3;
    const isSum = 2 * right.length >= sums.length && right.some(({ count }) => count >= countMin);
    return isSum ? line : null;
  }
}
