import { describeError, toTabringError } from '../../src/elements/shared/error-text.ts';

const AWAY =
  'The tabs that keep this are closed or cannot be reached. Nothing is lost: it is back as soon as they are.';
const CROWDED = 'Many are writing at this moment. Try again in a little while.';
const GONE = 'This tab is not on the ring any more. Load the page again to go on.';

/** What a failure means to somebody who reads or writes a page. */
const SENTENCES: Readonly<Record<string, string>> = {
  'no-majority': AWAY,
  unreachable: AWAY,
  timeout: AWAY,
  conflict: CROWDED,
  busy: CROWDED,
  left: GONE,
  superseded: GONE,
  incomplete: 'Not all pages could be read in time. Try again in a moment.',
  'index-building': 'This list is being made at this moment. It is here soon.',
};

/** A failure in one or two sentences. */
export function explain(error: unknown): string {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  const sentence = SENTENCES[code];
  if (sentence !== undefined) return sentence;
  // Of a file or a row that is refused the message says what is wrong, and where.
  if (code.startsWith('invalid-') && error instanceof Error) return sentenceOf(error.message);
  const { title, advice } = describeError(toTabringError(error));
  return `${title}. ${advice}`;
}

export function sentenceOf(message: string): string {
  const text = message.charAt(0).toUpperCase() + message.slice(1);
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString('en')} ${count === 1 ? one : many}`;
}

const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const;
const DAYS_MAX = 7;

const RELATIVE = new Intl.RelativeTimeFormat('en', { numeric: 'auto' });
const DATE = new Intl.DateTimeFormat('en', { dateStyle: 'medium' });

/** “5 minutes ago”, and the date of what is older than a week. Clocks of other tabs may be ahead. */
export function timeAgo(atMs: number): string {
  const ageMs = Date.now() - atMs;
  if (ageMs >= DAYS_MAX * 86_400_000) return DATE.format(atMs);
  const unit = UNITS.find(([, ms]) => ageMs >= ms);
  return unit ? RELATIVE.format(-Math.floor(ageMs / unit[1]), unit[0]) : 'just now';
}
