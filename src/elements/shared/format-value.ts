import type { Value } from '../../core/kernel/value.ts';

/** Maximum length of a line; longer values are truncated, and their length is shown. */
const LENGTH_MAX = 240;
const BYTES_MAX = 16;

/** Formats a stored value as one line of text. A long one is cut to its start, or to where it first differs from `rival`. */
export function formatValue(value: Value, rival?: Value): string {
  const text = textOf(value);
  if (text.length <= LENGTH_MAX) return text;
  const other = rival === undefined ? '' : textOf(rival);
  let same = 0;
  while (same < text.length && text[same] === other[same]) same += 1;
  const from = same < LENGTH_MAX / 2 ? 0 : same - LENGTH_MAX / 4;
  const isCut = from + LENGTH_MAX < text.length;
  // Does not split a surrogate pair.
  const characters = Array.from(text.slice(from, from + LENGTH_MAX));
  const part = characters.slice(from > 0 ? 1 : 0, isCut ? -1 : undefined).join('');
  return `${from > 0 ? '…' : ''}${part}${isCut ? '…' : ''} (${text.length} characters)`;
}

function textOf(value: Value): string {
  return typeof value === 'string' ? value : toJson(value);
}

function toJson(value: Value): string {
  if (value instanceof Uint8Array) return bytesText(value);
  return JSON.stringify(value, (_key, part: unknown) =>
    part instanceof Uint8Array ? bytesText(part) : part,
  );
}

function bytesText(bytes: Uint8Array): string {
  const shown = Array.from(bytes.subarray(0, BYTES_MAX), byte =>
    byte.toString(16).padStart(2, '0'),
  );
  const rest = bytes.length > BYTES_MAX ? ' …' : '';
  return `${bytes.length} bytes: ${shown.join(' ')}${rest}`;
}
