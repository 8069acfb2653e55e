import { invalid } from './errors.ts';

/** One part of a sort key. Parts compare as null < false < true < numbers < strings. */
export type KeyPart = null | boolean | number | string;

/*
 * A key is the concatenation of its parts. Each begins with its type and says itself where it ends, so
 * that no key is the beginning of another one of as many parts, and the keys that begin with the same
 * parts are neighbours.
 */
const NULL = '0';
const FALSE = '1';
const TRUE = '2';
const NUMBER = '3';
const STRING = '4';

/** Ends numbers and strings. Below everything that is in them. Not lower still: a ring counts U+0001 twice. */
const END = '\u0002';
/** Before a character of a string that is not above this one, which is then moved up by three: above END. */
const ESCAPE = '\u0003';

/** Not above any key, and above all of them. */
export const KEY_START = NULL;
export const KEY_END = '5';

/** Digits of a number: 64 bits in base 32, whose digits are in the order of their characters. */
const DIGIT_COUNT = 13;
const SIGN = 2n ** 63n;
const ALL_BITS = 2n ** 64n - 1n;

const scratch = new DataView(new ArrayBuffer(8));

/** Encodes values as a sort key whose UTF-8 bytes compare like the values, part by part. −0 is encoded as 0. */
export function encodeKey(parts: readonly KeyPart[]): string {
  return parts.map(encodePart).join('');
}

function encodePart(part: KeyPart): string {
  if (part === null) return NULL;
  switch (typeof part) {
    case 'boolean':
      return part ? TRUE : FALSE;
    case 'number':
      return NUMBER + digitsOf(part) + END;
    case 'string':
      return encodeBeginning(part) + END;
    default:
      throw invalid(
        `a key or indexed value must be null, a boolean, a number or a string, got ${typeof part}`,
      );
  }
}

/** The beginning of the keys of all strings that begin so. */
export function encodeBeginning(text: string): string {
  if (!text.isWellFormed()) {
    throw invalid('a key or indexed string must not contain a lone surrogate');
  }
  // oxlint-disable-next-line no-control-regex -- These are what has to be escaped.
  return STRING + text.replaceAll(/[\u0000-\u0003]/g, moveUp);
}

function moveUp(character: string): string {
  return ESCAPE + String.fromCharCode(character.charCodeAt(0) + 3);
}

/** Most numbers end in zeros, which are left out: the end compares below them. */
function digitsOf(number: number): string {
  if (!Number.isFinite(number)) {
    throw invalid(`a key or indexed number must be finite, got ${number}`);
  }
  scratch.setFloat64(0, number === 0 ? 0 : number);
  const bits = scratch.getBigUint64(0);
  // Floats compare like their bits once the sign is turned round, negative ones with all others, too.
  const ordered = bits >= SIGN ? ALL_BITS - bits : bits + SIGN;
  return ordered.toString(32).padStart(DIGIT_COUNT, '0').replace(/0+$/, '');
}

/** Decodes a result of `encodeKey`. Throws `invalid-argument` for a malformed key. */
export function decodeKey(key: string): KeyPart[] {
  const parts: KeyPart[] = [];
  for (let at = 0; at < key.length; at++) {
    const type = key[at];
    if (type === NULL) parts.push(null);
    else if (type === FALSE || type === TRUE) parts.push(type === TRUE);
    else {
      const end = key.indexOf(END, at);
      const content = key.slice(at + 1, end);
      const isText = type === STRING;
      if (end < 0 || (!isText && type !== NUMBER)) {
        throw invalid('the argument of decodeKey must be a result of encodeKey');
      }
      parts.push(isText ? unescape(content) : numberOf(content));
      at = end;
    }
  }
  return parts;
}

function unescape(text: string): string {
  return text.replaceAll(new RegExp(`${ESCAPE}(.)`, 'g'), (_, character: string) =>
    String.fromCharCode(character.charCodeAt(0) - 3),
  );
}

function numberOf(digits: string): number {
  let ordered = 0n;
  for (const digit of digits.padEnd(DIGIT_COUNT, '0')) {
    ordered = ordered * 32n + BigInt(Number.parseInt(digit, 32));
  }
  scratch.setBigUint64(0, ordered >= SIGN ? ordered - SIGN : ALL_BITS - ordered);
  return scratch.getFloat64(0);
}

/** The keys of one part of the same type as this value: from here to below there. */
export function typeSpan(part: KeyPart): readonly [from: string, to: string] {
  if (part === null) return [NULL, FALSE];
  if (typeof part === 'boolean') return [FALSE, NUMBER];
  return typeof part === 'number' ? [NUMBER, STRING] : [STRING, KEY_END];
}

/** The least text above this key and not above any later key. */
export function behind(key: string): string {
  return key + END;
}

/** The least text above all that begin so. */
export function behindAll(beginning: string): string {
  const characters = Array.from(beginning);
  for (;;) {
    const last = characters.pop()?.codePointAt(0);
    if (last === undefined) return KEY_END;
    if (last === 0x10ffff) continue;
    // Surrogates are no characters: the next one is behind them.
    return characters.join('') + String.fromCodePoint(last === 0xd7ff ? 0xe000 : last + 1);
  }
}

/** Compares texts by their UTF-8 bytes, which is by code points and not as `<` does. */
export function compareKeys(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at++) {
    const left = a.charCodeAt(at);
    const right = b.charCodeAt(at);
    if (left !== right) return rank(left) - rank(right);
  }
  return a.length - b.length;
}

/** Surrogates stand for code points above all others. */
function rank(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x10000 : unit;
}
