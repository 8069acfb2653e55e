import { parseExpression, takeDistinct } from './parse-expression.ts';
import type { Order, Output, Select, Source } from './syntax.ts';
import { TokenReader, type Dialect } from './token-reader.ts';
import type { QueryText } from './tokens.ts';

const SOURCES_MAX = 16;

/** Parses a query. Throws `syntax` for anything outside the supported subset. */
export function parse(text: QueryText, dialect: Dialect | null = null): Select {
  const tokens = new TokenReader(text, dialect);
  tokens.expect('SELECT');
  const isDistinct = takeDistinct(tokens);
  const outputs = tokens.list(() => parseOutput(tokens));
  tokens.expect('FROM');
  const sources = parseSources(tokens);
  const where = tokens.take('WHERE') ? parseExpression(tokens) : null;
  const groupBy = tokens.take('GROUP BY') ? tokens.list(() => parseExpression(tokens)) : [];
  const having = tokens.take('HAVING') ? parseExpression(tokens) : null;
  const orderBy = tokens.take('ORDER BY') ? tokens.list(() => parseOrder(tokens)) : [];
  const limit = tokens.take('LIMIT') ? parseCount(tokens) : Infinity;
  const offset = tokens.take('OFFSET') ? parseCount(tokens) : 0;
  const isClosed = tokens.take(';');
  if (tokens.next.type !== 'end') {
    const clauses = 'JOIN, WHERE, GROUP BY, HAVING, ORDER BY, LIMIT, OFFSET';
    throw tokens.unexpected(isClosed ? 'the end' : `the end, or ${clauses} in this order`);
  }
  return { isDistinct, outputs, sources, where, groupBy, having, orderBy, limit, offset };
}

function parseOutput(tokens: TokenReader): Output {
  const { at } = tokens.next;
  const source = tokens.textAt(1) === '.' && tokens.textAt(2) === '*' ? tokens.takeName() : null;
  if (tokens.take(source === null ? '*' : '. *')) {
    return { type: 'star', source, ...tokens.spanFrom(at) };
  }
  const value = parseExpression(tokens);
  const span = tokens.spanFrom(at);
  return { type: 'expression', value, alias: tokens.takeAlias(), ...span };
}

function parseSources(tokens: TokenReader): Source[] {
  const sources: Source[] = [{ ...parseSource(tokens), on: null, isLeftJoin: false }];
  for (;;) {
    if (tokens.textAt(0) === ',') {
      throw tokens.error('a list of collections is not supported: use JOIN … ON');
    }
    const isLeftJoin = tokens.take('LEFT JOIN') || tokens.take('LEFT OUTER JOIN');
    if (!isLeftJoin && !tokens.take('INNER JOIN') && !tokens.take('JOIN')) return sources;
    if (sources.length === SOURCES_MAX) {
      throw tokens.error(`too many joins: a query reads at most ${SOURCES_MAX} collections`);
    }
    const source = parseSource(tokens);
    tokens.expect('ON');
    sources.push({ ...source, on: parseExpression(tokens), isLeftJoin });
  }
}

function parseSource(tokens: TokenReader): Pick<Source, 'value' | 'alias' | 'at'> {
  const { next, dialect } = tokens;
  if (dialect) {
    if (!tokens.take(dialect.table)) throw tokens.unexpected(`the table ${dialect.table}`);
    return { value: dialect.table, alias: null, at: next.at };
  }
  if (tokens.take('(') || next.type !== 'parameter') {
    throw tokens.unexpected('a collection as a value of the template: FROM ${tasks}');
  }
  tokens.skip();
  // Directly before a clause, a word such as `right` or `match` can only be an alias.
  const isLast =
    tokens.peek(1).type === 'end' || /^(on|where|group|order|limit)$/.test(tokens.textAt(1));
  const alias = (isLast ? tokens.takeName() : null) ?? tokens.takeAlias();
  return { value: next.value, alias, at: next.at };
}

function parseOrder(tokens: TokenReader): Order {
  const by = parseExpression(tokens);
  const isDescending = !tokens.take('ASC') && tokens.take('DESC');
  const areNullsFirst = tokens.take('NULLS FIRST') || (!tokens.take('NULLS LAST') && !isDescending);
  return { by, isDescending, areNullsFirst };
}

function parseCount(tokens: TokenReader): number {
  const { next } = tokens;
  const given = next.type === 'literal' || next.type === 'parameter' ? next.value : undefined;
  const count = typeof given === 'bigint' ? Number(given) : given;
  if (typeof count !== 'number' || !Number.isInteger(count) || count < 0) {
    throw tokens.error('expected a non-negative integer');
  }
  tokens.skip();
  return count;
}
