import MiniSearch from 'minisearch';
import type { StoredRow } from '../model/index-entry.ts';
import type { CopyChanges } from '../support/row-copy.ts';
import { indexTerms, queryTerms, withSpaces, type QueryTerm } from './search-terms.ts';

/** Not the name of any field that is searched: those are the fields of the row. */
const KEY = '';

/** Longer words must be typed correctly: the cost of matching typos grows with the square of the length. */
const TYPO_LETTERS_MAX = 40;

/** Added to a relevance between 0 and 1, so that a rare misspelling never outranks the word itself. */
const RANK = { exact: 2, prefix: 1, typo: 0 };

type Document = { readonly key: string; readonly row: StoredRow };

/** Scores by row key. */
type Scores = Map<string, number>;

export interface KeyHit {
  readonly key: string;
  readonly score: number;
}

/** Finds rows by the words in their fields. */
export class SearchIndex {
  readonly #index: MiniSearch<Document>;

  constructor(fields: readonly string[]) {
    this.#index = new MiniSearch<Document>({
      fields: [...fields],
      idField: KEY,
      extractField: ({ key, row }, field) => (field === KEY ? key : textOf(row[field])),
      tokenize: indexTerms,
      processTerm: term => term,
      searchOptions: { tokenize: term => [term] },
    });
  }

  apply({ removed, added }: CopyChanges): void {
    for (const key of removed) this.#index.discard(key);
    for (const document of added) {
      if (this.#index.has(document.key)) this.#index.replace(document);
      else this.#index.add(document);
    }
  }

  /** The rows that match every word of the text, best first. */
  search(text: string): KeyHit[] {
    let scores = this.#matchAll(text);
    // A Chinese or Japanese query may be several words that are apart in the row.
    const spaced = scores.size === 0 ? withSpaces(text) : text;
    if (spaced !== text) scores = this.#matchAll(spaced);
    return Array.from(scores, ([key, score]) => ({ key, score })).sort((a, b) => b.score - a.score);
  }

  #matchAll(text: string): Scores {
    let total: Scores | undefined;
    for (const term of queryTerms(text)) {
      const scores = this.#match(term);
      for (const [key, score] of scores) {
        const before = total === undefined ? 0 : total.get(key);
        if (before === undefined) scores.delete(key);
        else scores.set(key, before + score);
      }
      total = scores;
      if (total.size === 0) break;
    }
    return total ?? new Map<string, number>();
  }

  #match({ text, match }: QueryTerm): Scores {
    const scores: Scores = new Map();
    const add = (spelling: string, options: { prefix: boolean; fuzzy: number }): void => {
      for (const { id, score, terms } of this.#index.search(spelling, options)) {
        const ranked = rankOf(text, terms) + score / (1 + score);
        scores.set(String(id), Math.max(ranked, scores.get(String(id)) ?? 0));
      }
    };
    const mayHaveTypos = match === 'word' && text.length <= TYPO_LETTERS_MAX;
    add(text, { prefix: match !== 'exact', fuzzy: mayHaveTypos ? editsOf(text) : 0 });
    // MiniSearch counts a swap as two edits, which would match too much in a short word.
    for (const spelling of mayHaveTypos ? swapsOf(text) : []) {
      add(spelling, { prefix: text.length > 3, fuzzy: 0 });
    }
    return scores;
  }
}

function rankOf(text: string, found: readonly string[]): number {
  if (found.includes(text)) return RANK.exact;
  return found.some(term => term.startsWith(text)) ? RANK.prefix : RANK.typo;
}

/** How many letters of a word may be wrong, missing or extra. */
function editsOf(word: string): number {
  if (word.length < 4) return 0;
  return word.length < 6 ? 1 : 2;
}

/** The spellings of a word in which two adjacent letters are swapped. */
function swapsOf(word: string): string[] {
  const letters = Array.from(word);
  if (letters.length < 3) return [];
  const swap = (letter: string, at: number): string =>
    [...letters.slice(0, at), letter, letters[at], ...letters.slice(at + 2)].join('');
  const spellings = letters.slice(1).map(swap);
  return spellings.filter(spelling => spelling !== word);
}

function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join(' ');
  return typeof value === 'string' || typeof value === 'number' ? String(value) : '';
}
