import type { CollectionError } from '../model/errors.ts';
import type { QueryText, Span, Token } from './tokens.ts';
import { lowerAscii } from './values.ts';

const setOf = (words: string): ReadonlySet<string> => new Set(words.split(/\s+/));

/** Words that are names only in double quotes. Do not add any: queries use `left` or `end` as columns. */
const RESERVED = setOf(
  `select from inner join on where group by order limit offset and or not is null in like between as asc desc true
  false`,
);

/** Keywords of SQLite that are refused by name. */
const UNSUPPORTED = setOf(
  `alter case cast collate create cross delete drop except exists filter full glob insert intersect isnull match
  natural notnull over regexp right union update using window with`,
);

/** Supported keywords that are not reserved, but are never an alias without `AS`. */
const CONTEXTUAL = setOf('distinct escape having ilike left outer');

/** What another layer adds to the syntax. */
export interface Dialect {
  /** The one table that `FROM` names. It replaces the collections of the template. */
  readonly table: string;
  /** The least and the greatest number of arguments of each further function. Calls are parsed as operations. */
  readonly functions: ReadonlyMap<string, readonly [number, number]>;
}

/** A cursor over the tokens of a query. */
export class TokenReader {
  readonly dialect: Dialect | null;
  readonly #text: QueryText;
  readonly #tokens: readonly Token[];
  #next = 0;

  constructor(text: QueryText, dialect: Dialect | null) {
    this.dialect = dialect;
    this.#text = text;
    this.#tokens = text.tokens();
  }

  get next(): Token {
    return this.peek(0);
  }

  peek(offset: number): Token {
    const token = this.#tokens[Math.min(this.#next + offset, this.#tokens.length - 1)];
    return token ?? { type: 'end', at: 0, end: 0 };
  }

  /** The word, in lower case, or the symbol at an offset. Empty for other tokens. */
  textAt(offset: number): string {
    const token = this.peek(offset);
    return token.type === 'word' || token.type === 'symbol' ? lowerAscii(token.text) : '';
  }

  /** The range from a position to the end of the last token taken. */
  spanFrom(at: number): Span {
    return { at, end: this.peek(-1).end };
  }

  skip(count = 1): void {
    this.#next += count;
  }

  /** Takes these words or symbols, separated by spaces, if they are next. Ignores case. */
  take(sequence: string): boolean {
    const expected = sequence.toLowerCase().split(' ');
    const isNext = expected.every((text, offset) => this.textAt(offset) === text);
    if (isNext) this.skip(expected.length);
    return isNext;
  }

  expect(sequence: string): void {
    if (this.take(sequence)) return;
    throw this.unexpected(/^\w/.test(sequence) ? sequence : `“${sequence}”`);
  }

  /** Takes a name if one is next. */
  takeName(): string | null {
    const token = this.next;
    if (token.type !== 'name' && token.type !== 'word') return null;
    if (RESERVED.has(this.textAt(0))) return null;
    this.skip();
    return token.text;
  }

  /** Takes an alias, with or without `AS`, if one is next. */
  takeAlias(): string | null {
    if (this.take('AS')) {
      const name = this.takeName();
      if (name === null) throw this.error('expected a name; put a keyword in double quotes');
      return name;
    }
    const isKeyword = UNSUPPORTED.has(this.textAt(0)) || CONTEXTUAL.has(this.textAt(0));
    return isKeyword ? null : this.takeName();
  }

  /** One or more items, separated by commas. */
  list<T>(read: () => T): T[] {
    const items = [read()];
    while (this.take(',')) items.push(read());
    return items;
  }

  /** An error for the next token, which names it if it is a feature of SQL that is missing here. */
  unexpected(expected: string): CollectionError {
    const word = this.textAt(0);
    if (UNSUPPORTED.has(word)) return this.error(`${word.toUpperCase()} is not supported`);
    if (word === 'select') return this.error('subqueries and further statements are not supported');
    return this.error(`expected ${expected}`);
  }

  error(problem: string, at: number = this.next.at): CollectionError {
    return this.#text.error(problem, at);
  }
}
