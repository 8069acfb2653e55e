/*
 * Splits texts into search terms. A text consists of pieces: words, numbers, and single characters of scripts
 * without spaces. The index holds every piece, and every pair of joined pieces. A query asks for the pairs where
 * it has any, so `2027-01-03` does not find `2027-03-01`, and `书馆` finds `图书馆`.
 */

/** Letters that Unicode does not decompose into a base letter and an accent. */
const PLAIN_LETTERS: Readonly<Record<string, string>> = {
  æ: 'ae',
  đ: 'd',
  ð: 'd',
  ħ: 'h',
  ı: 'i',
  ł: 'l',
  ŋ: 'n',
  ø: 'o',
  œ: 'oe',
  ß: 'ss',
  ŧ: 't',
  þ: 'th',
  ς: 'σ',
};
const SPECIAL_LETTER = new RegExp(`[${Object.keys(PLAIN_LETTERS).join('')}]`, 'g');

const UNSPACED = String.raw`[\p{scx=Han}\p{scx=Hira}\p{scx=Kana}\p{scx=Thai}\p{scx=Lao}\p{scx=Khmer}\p{scx=Myanmar}]`;
const UNSPACED_RUN = new RegExp(`${UNSPACED}+`, 'gu');

/** A number with exactly one point or comma is one piece. With more, it is a date, a version or a list. */
const DECIMAL = String.raw`(?<!\p{N}[.,])\p{N}+[.,]\p{N}+(?![.,]?\p{N})`;
const PIECE = new RegExp(
  String.raw`(${DECIMAL}|\p{N}+)|(?=\p{L})(${UNSPACED})|(?:(?!${UNSPACED})\p{L})+`,
  'gu',
);
const NUMBER_SEPARATOR = /^[-.,:/⁄]$/;

interface Piece {
  readonly text: string;
  readonly kind: 'word' | 'number' | 'character';
  /** The previous piece and this one as a single term, or null if they are not joined. */
  readonly pair: string | null;
}

export interface QueryTerm {
  readonly text: string;
  /** A `word` may be unfinished or mistyped, a `prefix` only unfinished. */
  readonly match: 'word' | 'prefix' | 'exact';
}

/** The terms under which a text is indexed. */
export function indexTerms(text: string): string[] {
  return piecesOf(text).flatMap(({ text, pair }) => (pair === null ? [text] : [text, pair]));
}

/** The distinct terms that a row must have to match a query. */
export function queryTerms(query: string): QueryTerm[] {
  const pieces = piecesOf(query);
  const terms = new Map<string, QueryTerm>();
  for (const [at, { text, kind, pair }] of pieces.entries()) {
    const isLast = (pieces[at + 1]?.pair ?? null) === null;
    if (pair !== null) {
      terms.set(pair, { text: pair, match: kind === 'word' && isLast ? 'prefix' : 'exact' });
    } else if (isLast) terms.set(text, { text, match: kind === 'word' ? 'word' : 'exact' });
  }
  return [...terms.values()];
}

/** Inserts spaces between the words of scripts that are written without them. Firefox before 125 cannot. */
export function withSpaces(query: string): string {
  if (typeof Intl.Segmenter !== 'function') return query;
  return query.replaceAll(UNSPACED_RUN, run => {
    const segments = new Intl.Segmenter(undefined, { granularity: 'word' }).segment(run);
    return Array.from(segments, ({ segment }) => segment).join(' ');
  });
}

function piecesOf(original: string): Piece[] {
  const folded = fold(original);
  const pieces: Piece[] = [];
  let end = 0;
  for (const { 0: text, 1: number, 2: character, index } of folded.matchAll(PIECE)) {
    const kind = number ? 'number' : character ? 'character' : 'word';
    const previous = pieces.at(-1);
    const gap = folded.slice(end, index);
    const isPair = previous !== undefined && areJoined(previous.kind, gap, kind);
    pieces.push({ text, kind, pair: isPair ? previous.text + gap + text : null });
    end = index + text.length;
  }
  return pieces;
}

function areJoined(first: Piece['kind'], gap: string, second: Piece['kind']): boolean {
  if (gap === '') return (first === 'character') === (second === 'character');
  return first === 'number' && second === 'number' && NUMBER_SEPARATOR.test(gap);
}

/** Removes case, accents and soft hyphens. */
function fold(text: string): string {
  return text
    .replaceAll(/(?<=\d)\p{No}|[™℠]/gu, ' $&') // Otherwise 10² would decompose to 102.
    .normalize('NFKD')
    .replaceAll(/[\p{M}\u00ad]/gu, '')
    .toLowerCase()
    .replaceAll(SPECIAL_LETTER, letter => PLAIN_LETTERS[letter] ?? letter);
}
