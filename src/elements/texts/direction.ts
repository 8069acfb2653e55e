import { css } from 'lit';

/** The blocks of the scripts that are written from right to left, and the marks that start such a run. */
const RIGHT_TO_LEFT =
  /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}\u200f\u202b\u202e]/u;

/** Between these marks, a text has the direction of its first letter, and does not mix with the text around it. */
export const ISOLATE_START = '\u2068';
export const ISOLATE_END = '\u2069';

/** For an element whose texts are always English. A right-to-left page would reorder their words, numbers and stops. */
export const english = css`
  :host {
    direction: ltr;
  }
`;

export function hasRightToLeft(text: string): boolean {
  return RIGHT_TO_LEFT.test(text);
}

/** Keeps a value in one piece within a sentence. Where both run from left to right, it needs no marks and gets none. */
export function isolate(value: string, isInRightToLeft = false): string {
  const needsMarks = value !== '' && (isInRightToLeft || hasRightToLeft(value));
  return needsMarks ? ISOLATE_START + value + ISOLATE_END : value;
}
