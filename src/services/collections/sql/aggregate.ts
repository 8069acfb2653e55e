import type { AggregateName } from './syntax.ts';
import { compare, finite, isInt64, toNumeric, ValueError, type Datum } from './values.ts';

/** `values` has no nulls. Without values, every aggregate except `count` is null. */
export function aggregate(name: AggregateName, values: readonly Datum[]): Datum {
  if (name === 'count') return BigInt(values.length);
  if (values.length === 0) return null;
  if (name === 'min' || name === 'max') {
    const sign = name === 'min' ? 1 : -1;
    return values.reduce((best, value) => (compare(value, best) * sign < 0 ? value : best));
  }
  const total = sum(values.map(toNumeric));
  if (name === 'avg') return Number(total) / values.length;
  if (typeof total === 'bigint' && !isInt64(total)) throw new ValueError('integer overflow');
  return total;
}

/** Exact for integers. Otherwise compensated (Kahan-Babuška-Neumaier), as in SQLite. */
function sum(numbers: readonly (bigint | number)[]): bigint | number {
  if (numbers.every(number => typeof number === 'bigint')) return numbers.reduce((a, b) => a + b);
  let total = 0;
  let lost = 0;
  for (const number of numbers.map(Number)) {
    const next = total + number;
    lost += Math.abs(total) > Math.abs(number) ? total - next + number : number - next + total;
    total = next;
  }
  return finite(total + lost);
}
