import { explainError } from 'tabring/elements';

const AWAY =
  'The tabs that store this are closed or cannot be reached. It is available again when they return.';
const CROWDED = 'Many tabs are writing right now. Try again in a moment.';
const GONE = 'This tab has left the ring. Reload the page to continue.';

/** Explanations for the wiki's users, by error code. */
const SENTENCES: Readonly<Record<string, string>> = {
  'no-majority': AWAY,
  unreachable: AWAY,
  timeout: AWAY,
  conflict: CROWDED,
  busy: CROWDED,
  left: GONE,
  superseded: GONE,
  incomplete: 'Not all pages could be read in time. Try again in a moment.',
  'index-building': 'The index for this list is still being built. Try again in a moment.',
};

/** A failure in one or two sentences. */
export function explain(error: unknown): string {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  const sentence = SENTENCES[code];
  if (sentence !== undefined) return sentence;
  // The message for an invalid file or row, and the wiki's own errors, already say what is wrong.
  if ((code === '' || code.startsWith('invalid-')) && error instanceof Error) {
    return sentenceOf(error.message);
  }
  const { title, advice } = explainError(error);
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

/** “5 minutes ago”, or the date after a week. Clocks of other tabs may be ahead. */
export function timeAgo(atMs: number): string {
  const ageMs = Date.now() - atMs;
  if (ageMs >= DAYS_MAX * 86_400_000) return DATE.format(atMs);
  const unit = UNITS.find(([, ms]) => ageMs >= ms);
  return unit ? RELATIVE.format(-Math.floor(ageMs / unit[1]), unit[0]) : 'just now';
}
