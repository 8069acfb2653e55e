import { CollectionError } from '../model/errors.ts';

/** A range of the query text. */
export interface Span {
  readonly at: number;
  readonly end: number;
}

type TokenContent =
  | { readonly type: 'word'; readonly text: string }
  /** A name in double quotes: never a keyword. */
  | { readonly type: 'name'; readonly text: string }
  | { readonly type: 'literal'; readonly value: string | number | bigint }
  /** A value of the template: never parsed, whatever it contains. */
  | { readonly type: 'parameter'; readonly value: unknown }
  | { readonly type: 'symbol'; readonly text: string }
  | { readonly type: 'end' };

export type Token = Span & TokenContent;

const CHARACTERS_MAX = 1_000_000;
/** Far above a query written by hand. A list of any length is one token. */
const TOKENS_MAX = 4_000;

const IGNORED = /\s+|--[^\n]*|\/\*[^]*?(?:\*\/|$)/y;
const WORD = /[\p{L}_][\p{L}\p{M}\p{N}_$]*/uy;
const NUMBER = /(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?/y;
const SYMBOL = /<=|>=|<>|!=|==|\|\||[=<>(),.*+\-/%;]/y;

/** The text of a query, with `?` in place of each value of the template. */
export class QueryText {
  readonly #text: string;
  /** Values by their position in the text. */
  readonly #parameters = new Map<number, unknown>();

  constructor(strings: readonly string[], values: readonly unknown[]) {
    this.#text = strings.join('?');
    if (this.#text.length > CHARACTERS_MAX) {
      const problem = 'the query is too long (over 1,000,000 characters): pass texts as ${values}';
      throw this.error(problem, CHARACTERS_MAX);
    }
    let at = -1;
    for (const [index, part] of strings.slice(0, -1).entries()) {
      at += part.length + 1;
      this.#parameters.set(at, values[index]);
    }
  }

  slice({ at, end }: Span): string {
    return this.#text.slice(at, end);
  }

  /** An error at a position, which quotes the text that follows it. */
  error(problem: string, at: number): CollectionError {
    const near = this.#text.slice(at, at + 20).trim();
    const where = near === '' ? 'at the end of the query' : `at ${at}, near “${near}”`;
    return new CollectionError('syntax', `${problem}, ${where}`, { position: at });
  }

  /** All tokens; the last one has the type `end`. */
  tokens(): Token[] {
    const tokens: Token[] = [];
    let at = 0;
    while (at < this.#text.length) {
      const ignored = this.#match(IGNORED, at);
      if (ignored !== undefined) {
        at += ignored.length;
        continue;
      }
      if (tokens.length === TOKENS_MAX) {
        const problem = 'the query is too long (over 4,000 tokens): pass a list as IN ${array}';
        throw this.error(problem, at);
      }
      const [content, length] = this.#read(at);
      tokens.push({ ...content, at, end: at + length });
      at += length;
    }
    return [...tokens, { type: 'end', at, end: at }];
  }

  #read(at: number): [TokenContent, length: number] {
    if (this.#parameters.has(at)) {
      return [{ type: 'parameter', value: this.#parameters.get(at) }, 1];
    }
    const first = this.#text.charAt(at);
    if (first === "'" || first === '"') return this.#readQuoted(first, at);
    const word = this.#match(WORD, at);
    if (word !== undefined) return [{ type: 'word', text: word }, word.length];
    const number = this.#match(NUMBER, at);
    if (number !== undefined) return [this.#numberOf(number, at), number.length];
    const symbol = this.#match(SYMBOL, at);
    if (symbol !== undefined) return [{ type: 'symbol', text: symbol }, symbol.length];
    const hint = '?:$@'.includes(first) ? ': pass a value as ${value}' : '';
    throw this.error(`unexpected character “${first}”${hint}`, at);
  }

  #numberOf(text: string, at: number): TokenContent {
    const value = Number(text);
    // Without this check, 0x10 would be the number 0 with the alias x10.
    if (this.#match(WORD, at + text.length) !== undefined || !Number.isFinite(value)) {
      throw this.error('expected a finite decimal number', at);
    }
    const isInteger = /^\d+$/.test(text) && BigInt(text) < 2n ** 63n;
    return { type: 'literal', value: isInteger ? BigInt(text) : value };
  }

  #readQuoted(quote: string, at: number): [TokenContent, length: number] {
    let end = at + 1;
    while (this.#text[end] !== quote || this.#text[end + 1] === quote) {
      if (end >= this.#text.length) throw this.error(`the quote ${quote} is not closed`, at);
      if (this.#parameters.has(end)) {
        const problem = `a value is inside quotes: write \${value} without quotes, or '%' || \${value}`;
        throw this.error(problem, at);
      }
      end += this.#text[end] === quote ? 2 : 1;
    }
    const text = this.#text.slice(at + 1, end).replaceAll(quote + quote, quote);
    return [
      quote === '"' ? { type: 'name', text } : { type: 'literal', value: text },
      end + 1 - at,
    ];
  }

  #match(pattern: RegExp, at: number): string | undefined {
    pattern.lastIndex = at;
    return pattern.exec(this.#text)?.[0];
  }
}
