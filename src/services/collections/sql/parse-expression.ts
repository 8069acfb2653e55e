import { FUNCTIONS } from './operations.ts';
import { AGGREGATES, type AggregateName, type Expression } from './syntax.ts';
import type { TokenReader } from './token-reader.ts';
import type { Scalar } from './values.ts';

/** Parentheses, calls and prefix operators inside each other. */
const DEPTH_MAX = 100;

/** SQLite's precedence, weakest first. */
const OR = 1;
const AND = 2;
const NOT = 3;
const EQUALITY = 4;
const ORDERING = 5;
const SUM = 6;
const PRODUCT = 7;
const CONCATENATION = 8;
const SIGN = 9;
const PRECEDENCE = new Map<string, number>(
  Object.entries({
    or: OR,
    and: AND,
    '= == <> != is in like ilike between not': EQUALITY,
    '< <= > >=': ORDERING,
    '+ -': SUM,
    '* / %': PRODUCT,
    '||': CONCATENATION,
  }).flatMap(([operators, level]) => operators.split(' ').map(name => [name, level] as const)),
);
const SYNONYMS: Readonly<Record<string, string>> = { '==': '=', '!=': '<>' };
const KEYWORD_VALUES = new Map([
  ['true', true],
  ['false', false],
  ['null', null],
]);

export function parseExpression(tokens: TokenReader): Expression {
  return new ExpressionParser(tokens).parse(OR);
}

/** Takes `DISTINCT` unless it is the name of a column. */
export function takeDistinct(tokens: TokenReader): boolean {
  return ![',', '.', ')', 'from', 'as'].includes(tokens.textAt(1)) && tokens.take('DISTINCT');
}

/** A precedence-climbing parser. */
class ExpressionParser {
  readonly #tokens: TokenReader;
  #depth = 0;

  constructor(tokens: TokenReader) {
    this.#tokens = tokens;
  }

  /** Parses an expression whose operators have at least this precedence. */
  parse(weakest: number): Expression {
    const { at } = this.#tokens.next;
    let left = this.#operand();
    for (;;) {
      const operator = this.#tokens.textAt(0);
      const level = PRECEDENCE.get(operator);
      if (level === undefined || level < weakest) return left;
      const name = SYNONYMS[operator] ?? operator;
      if (level === EQUALITY && /^\w/.test(name)) left = this.#predicate(left, at);
      else {
        this.#tokens.skip();
        left = this.#operation(name, [left, this.parse(level + 1)], at);
      }
    }
  }

  #nested(weakest: number): Expression {
    if (this.#depth === DEPTH_MAX) {
      throw this.#tokens.error(`the expression is nested too deep (over ${DEPTH_MAX} levels)`);
    }
    this.#depth += 1;
    const expression = this.parse(weakest);
    this.#depth -= 1;
    return expression;
  }

  #operation(name: string, operands: readonly Expression[], at: number): Expression {
    return { type: 'operation', name, operands, ...this.#tokens.spanFrom(at) };
  }

  /** `IS`, `IN`, `LIKE`, `ILIKE` or `BETWEEN`, each with an optional `NOT`. */
  #predicate(left: Expression, at: number): Expression {
    const isIdentity = this.#tokens.take('IS');
    const isNegated = this.#tokens.take('NOT');
    const test = isIdentity ? this.#identity(left, at) : this.#test(left, at);
    return isNegated ? this.#operation('not', [test], at) : test;
  }

  #identity(left: Expression, at: number): Expression {
    if (this.#tokens.textAt(0) === 'distinct') {
      throw this.#tokens.error('IS DISTINCT FROM is not supported: use IS NOT or IS');
    }
    const right = this.parse(ORDERING);
    if (right.type === 'constant') {
      if (right.value === null) return this.#operation('isNull', [left], at);
      if (right.isLiteral && typeof right.value === 'boolean') {
        return this.#operation(right.value ? 'isTrue' : 'isFalse', [left], at);
      }
    }
    return this.#operation('is', [left, right], at);
  }

  #test(left: Expression, at: number): Expression {
    const tokens = this.#tokens;
    const name = tokens.textAt(0);
    if (tokens.take('IN')) return this.#membership(left, at);
    if (tokens.take('BETWEEN')) {
      const low = this.parse(ORDERING);
      tokens.expect('AND');
      return this.#operation(name, [left, low, this.parse(ORDERING)], at);
    }
    if (!tokens.take('LIKE') && !tokens.take('ILIKE')) {
      throw tokens.unexpected('IN, LIKE, ILIKE or BETWEEN');
    }
    const pattern = this.parse(ORDERING);
    const escape = tokens.take('ESCAPE') ? [this.parse(ORDERING)] : [];
    return this.#operation(name, [left, pattern, ...escape], at);
  }

  /** A list in parentheses, or an array of the template with or without them. */
  #membership(of: Expression, at: number): Expression {
    const tokens = this.#tokens;
    const hasParentheses = tokens.take('(');
    const { next } = tokens;
    let values: Scalar[] = [];
    if (next.type === 'parameter' && Array.isArray(next.value)) {
      values = Array.from(next.value, item => this.#scalarOf(item));
      tokens.skip();
    } else if (!hasParentheses) throw tokens.unexpected('a list in parentheses, or ${array}');
    else if (tokens.textAt(0) !== ')') {
      const list = tokens.list(() => this.#nested(OR));
      values = list.flatMap(item => (item.type === 'constant' ? [item.value] : []));
      if (values.length < list.length) {
        tokens.expect(')');
        return this.#operation('in', [of, ...list], at);
      }
    }
    if (hasParentheses) tokens.expect(')');
    return { type: 'membership', of, values, ...tokens.spanFrom(at) };
  }

  #operand(): Expression {
    const tokens = this.#tokens;
    const { next } = tokens;
    const { at, end } = next;
    const keywordValue = KEYWORD_VALUES.get(tokens.textAt(0));
    const literal = next.type === 'literal' ? next.value : keywordValue;
    if (next.type === 'parameter' || literal !== undefined) {
      const value = next.type === 'parameter' ? this.#scalarOf(next.value) : (literal ?? null);
      tokens.skip();
      return { type: 'constant', value, isLiteral: next.type !== 'parameter', at, end };
    }
    if (tokens.take('NOT')) return this.#operation('not', [this.#nested(NOT)], at);
    if (tokens.take('-')) return this.#operation('negate', [this.#nested(SIGN)], at);
    if (tokens.take('+')) return this.#operation('plus', [this.#nested(SIGN)], at);
    if (tokens.take('(')) {
      const inner = this.#nested(OR);
      tokens.expect(')');
      return inner;
    }
    return next.type === 'word' && tokens.textAt(1) === '(' ? this.#call() : this.#column();
  }

  #column(): Expression {
    const tokens = this.#tokens;
    const { at, type } = tokens.next;
    const isCase =
      tokens.textAt(0) === 'case' && [1, 2, 4].some(to => tokens.textAt(to) === 'when');
    const first = isCase ? null : tokens.takeName();
    if (first === null) throw tokens.unexpected('a column or a value');
    const [source, name] = tokens.take('.') ? [first, tokens.takeName()] : [null, first];
    if (name === null) throw tokens.error(`expected a column of ${first}`);
    return { type: 'column', source, name, isQuoted: type === 'name', ...tokens.spanFrom(at) };
  }

  #call(): Expression {
    const tokens = this.#tokens;
    const { at } = tokens.next;
    const name = tokens.textAt(0);
    const aggregate = AGGREGATES.find(each => each === name);
    if (aggregate !== undefined) return this.#aggregate(aggregate, at);
    const functions = new Map([...FUNCTIONS, ...(tokens.dialect?.functions ?? [])]);
    const [least, most] = functions.get(name) ?? [];
    if (least === undefined || most === undefined) {
      const known = [...AGGREGATES, ...functions.keys()].join(', ');
      throw tokens.unexpected(`one of ${known}; the function ${name} is not supported`);
    }
    tokens.skip(2);
    const operands = tokens.list(() => this.#nested(OR));
    tokens.expect(')');
    if (operands.length < least || operands.length > most) {
      const expected = operands.length < least ? `at least ${least}` : `at most ${most}`;
      throw tokens.error(`${name} got ${operands.length} arguments, expected ${expected}`, at);
    }
    return this.#operation(name, operands, at);
  }

  #aggregate(name: AggregateName, at: number): Expression {
    const tokens = this.#tokens;
    tokens.skip(2);
    const isDistinct = takeDistinct(tokens);
    const of = name === 'count' && !isDistinct && tokens.take('*') ? null : this.#nested(OR);
    if (tokens.textAt(0) === ',') throw tokens.error(`${name} takes one argument`, at);
    tokens.expect(')');
    return { type: 'aggregate', name, of, isDistinct, ...tokens.spanFrom(at) };
  }

  /** Checks a value of the template. */
  #scalarOf(value: unknown): Scalar {
    if (value === null || typeof value === 'string' || typeof value === 'boolean') return value;
    if (typeof value === 'number' && Number.isFinite(value)) {
      return Number.isSafeInteger(value) ? BigInt(value) : value;
    }
    if (Array.isArray(value)) {
      throw this.#tokens.error('an array must be the whole list of IN: IN ${array}');
    }
    const kind = typeof value === 'number' ? String(value) : typeof value;
    const problem = `a value must be null, a boolean, a finite number or a string, got ${kind}`;
    throw this.#tokens.error(problem);
  }
}
