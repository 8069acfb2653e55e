import type { Doubt } from './doubt.ts';

export type Decimal = '.' | ',';

const LENGTH_MAX = 80;

/** Digits with one point or comma, or with one sign between thousands and the other before a fraction. */
const NUMBER =
  /^([+-]?)(\d*[.,]?\d*|[1-9]\d{0,2}(?:\.\d{3})+(?:,\d*)?|[1-9]\d{0,2}(?:,\d{3})+(?:\.\d*)?)(e[+-]?\d+)?$/i;

interface Parts {
  readonly sign: string;
  readonly digits: string;
  readonly exponent: string;
}

/** The decimal sign that this number proves. Null if it allows both, or is not a number. */
export function decimalOf(text: string): Decimal | null {
  const parts = /\d/.test(text) && /[.,．，]/.test(text) ? partsOf(text) : null;
  return parts && provenDecimal(parts.digits);
}

function provenDecimal(digits: string): Decimal | null {
  const signs = digits.replaceAll(/\d/g, '');
  const last = signs.at(-1);
  if (last !== '.' && last !== ',') return null;
  const other = last === '.' ? ',' : '.';
  if (signs.length > 1) return signs.startsWith(last) ? other : last;
  return /^[1-9]\d{0,2}[.,]\d{3}$/.test(digits) ? null : last;
}

/** What a column is known to use, and what says so. */
export interface Known<T> {
  readonly value: T;
  readonly source: string;
}

/** `usual` is the decimal sign that goes with the file's separator. It counts if nothing is `known`. */
export function readNumber(
  text: string,
  known: Known<Decimal> | null,
  usual: Decimal | null,
): { readonly value: number; readonly doubt?: Doubt } | null {
  const parts = partsOf(text);
  if (!parts) return null;
  const { sign, digits, exponent } = parts;
  const proven = provenDecimal(digits);
  const decimal = proven ?? known?.value ?? (usual && digits.includes(usual) ? usual : null);
  const plain = digits.replaceAll(decimal === ',' ? '.' : ',', '').replace(',', '.');
  const value = Number(sign + plain + exponent);
  if (known && proven && proven !== known.value) {
    return { value, doubt: { problem: `has a different decimal sign than ${known.source}` } };
  }
  if (decimal === null && /[.,]/.test(digits)) {
    const advice = ['decimal', "set { decimal: ',' } or { decimal: '.' }"] as const;
    return {
      value,
      doubt: { problem: 'is ambiguous: its separator may mark decimals or thousands', advice },
    };
  }
  if (isExact(plain + exponent)) return { value };
  return { value, doubt: { problem: 'has more digits than a number can hold' } };
}

/** False for an overflow, and for an integer whose last digits would change. Fractions are rounded as usual. */
export function isExact(unsigned: string): boolean {
  const value = Number(unsigned);
  if (value <= Number.MAX_SAFE_INTEGER) return true;
  if (!Number.isFinite(value)) return false;
  const integer = /^0*(\d+)(?:\.0*)?$/.exec(unsigned)?.[1];
  return integer === undefined || integer === String(value) || BigInt(integer) === BigInt(value);
}

/**
 * Removes currencies and the spaces or apostrophes between thousands. Brackets and a trailing minus are negative. A dash
 * right behind the decimal sign stands for no cents, as in `12,-`.
 */
function partsOf(text: string): Parts | null {
  // Normalization would turn 5² into 52.
  if (text.length > LENGTH_MAX || /\p{No}/u.test(text)) return null;
  const plain = /^-?[\d.,]+$/.test(text)
    ? text
    : text
        .normalize('NFKC')
        .trim()
        .replace(/[\u2212\u2013]/, '-')
        .replace(/^([(+-]?)\s*\p{Sc}\s*|\s*\p{Sc}(\)?)$/u, '$1$2')
        .replaceAll(/(?<=(?<!\d)\d{1,3})[\s'’](?=\d{3}(?!\d))/g, '')
        .replace(/(?<=\d[.,])[-\u2212\u2013\u2014]{1,2}(?=\)?$)/, '00')
        .replace(/^\(([\d.,]+)\)$|^([\d.,]+)-$/, '-$1$2');
  const [, sign = '', digits = '', exponent = ''] = NUMBER.exec(plain) ?? [];
  return /\d/.test(digits) ? { sign, digits, exponent } : null;
}
