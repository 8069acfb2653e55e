import type { TabringError } from '../../core/kernel/errors.ts';
import type { AWAY_TEXTS } from '../texts/status.ts';
import type { Translator } from '../texts/translator.ts';

type Words = Pick<Translator<keyof typeof AWAY_TEXTS>, 'text' | 'time'>;

/** Says how many browsers a `data-away` waits for, and since when. A mark has no names. Empty if neither is known. */
export function describeAway({ away }: Pick<TabringError, 'away'>, words: Words): string {
  if (!away) return '';
  const { keeperCount: count, isCrowd, sinceMs } = away;

  const sentences: string[] = [];
  if (count > 0) sentences.push(words.text(isCrowd ? 'away.crowd' : 'away.browsers', { count }));
  if (sinceMs !== null) sentences.push(words.text('away.since', { time: words.time(sinceMs) }));
  return sentences.join(' ');
}
