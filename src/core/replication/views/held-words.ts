import { remember, type PeerId } from '../../kernel/machine.ts';
import { NOTE_COUNT_MAX, type LastWordsMessage } from './last-words-message.ts';
import {
  LISTED_COUNT_MAX,
  type HeldWordsMessage,
  type Run,
  type WitnessRelease,
} from './witness-message.ts';

/**
 * Holds a host's last words back until all its witnesses have released them. To `LastWords` they are then a message
 * that has arrived late. Both methods return the words that count from now on, if any.
 */
export class HeldWords {
  readonly #words = new Map<PeerId, HeldWordsMessage>();
  /** For each holder and run of a witness, the holder's first run whose words are released. */
  readonly #releases = new Map<string, number>();

  onWords(holder: PeerId, words: HeldWordsMessage): LastWordsMessage | null {
    if (words.incarnation < (this.#words.get(holder)?.incarnation ?? 0)) return null;
    remember(this.#words, holder, words, NOTE_COUNT_MAX);
    return this.#released(holder);
  }

  onRelease(peer: PeerId, { incarnation, holder, from }: WitnessRelease): LastWordsMessage | null {
    remember(this.#releases, keyOf(holder, { peer, incarnation }), from, LISTED_COUNT_MAX);
    return this.#released(holder);
  }

  #released(holder: PeerId): LastWordsMessage | null {
    const words = this.#words.get(holder);
    if (!words) return null;
    const hasReleased = (witness: Run): boolean =>
      (this.#releases.get(keyOf(holder, witness)) ?? Infinity) <= words.incarnation;
    if (!words.witnesses.every(hasReleased)) return null;
    this.#words.delete(holder);
    return { ...words, type: 'view.lastWords' };
  }
}

function keyOf(holder: PeerId, { peer, incarnation }: Run): string {
  return `${holder} ${peer} ${incarnation}`;
}
