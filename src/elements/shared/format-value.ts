import type { Value } from '../../core/kernel/value.ts';

/** Maximum length of a line; longer values are truncated, and their length is shown. */
const LENGTH_MAX = 240;
const BYTES_MAX = 16;

/** The words around a value. */
export interface ValueWords {
  shortened(text: string, count: number): string;
  bytes(bytes: string, count: number): string;
}

const ENGLISH: ValueWords = {
  shortened: (text, count) => `${text} (${count} characters)`,
  bytes: (bytes, count) => `${count} bytes: ${bytes}`,
};

/** Formats a stored value as one line of text. A long one is cut to its start, or to where it first differs from `rival`. */
export function formatValue(value: Value, rival?: Value, words = ENGLISH): string {
  const text = textOf(value, words);
  if (text.length <= LENGTH_MAX) return text;
  const other = rival === undefined ? '' : textOf(rival, words);
  let same = 0;
  while (same < text.length && text[same] === other[same]) same += 1;
  const from = same < LENGTH_MAX / 2 ? 0 : same - LENGTH_MAX / 4;
  const isCut = from + LENGTH_MAX < text.length;
  // Does not split a surrogate pair.
  const characters = Array.from(text.slice(from, from + LENGTH_MAX));
  const part = characters.slice(from > 0 ? 1 : 0, isCut ? -1 : undefined).join('');
  return words.shortened(`${from > 0 ? '…' : ''}${part}${isCut ? '…' : ''}`, text.length);
}

function textOf(value: Value, words: ValueWords): string {
  return typeof value === 'string' ? value : toJson(value, words);
}

function toJson(value: Value, words: ValueWords): string {
  if (value instanceof Uint8Array) return bytesText(value, words);
  return JSON.stringify(value, (_key, part: unknown) =>
    part instanceof Uint8Array ? bytesText(part, words) : part,
  );
}

function bytesText(bytes: Uint8Array, words: ValueWords): string {
  const shown = Array.from(bytes.subarray(0, BYTES_MAX), byte =>
    byte.toString(16).padStart(2, '0'),
  );
  const rest = bytes.length > BYTES_MAX ? ' …' : '';
  return words.bytes(`${shown.join(' ')}${rest}`, bytes.length);
}
