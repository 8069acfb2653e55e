import type { Random } from '../../../../src/simulation/world/random.ts';

/*
 * Generates tables, and queries over the subset of docs/reference/sql.md. In the text of a query, `@name` stands for a
 * collection and `?0`, `?1`, … for values of the template.
 */

export type Cell = null | boolean | number | string;
export type Row = Record<string, Cell | readonly string[]>;
type Kind = 'number' | 'text' | 'boolean';

export const TABLE_NAMES = ['a', 'b', 'c'] as const;

const INTEGERS = [0, 1, 1, 2, 2, 3, 7, -1, -7, 10, 255];
const REALS = [0.1, 0.5, 1.5, -2.5, 2.675, 0.125, 1, 2, 3, 1234.5678];
const TEXTS = [
  '',
  'a',
  'A',
  'ab',
  'aB',
  'b',
  'é',
  'É',
  "it's",
  '1',
  '5%',
  'a_b',
  'a\nb',
  '😀',
  '\uff5e',
];
const PATTERNS = [
  '%',
  'a%',
  '%B',
  '_',
  '__',
  '%a%b%',
  'é',
  '%!%',
  'a!_b',
  '!',
  '_%_',
  '.',
  '%%a',
  '',
];

/** Columns by kind. Each table also has `id`, `mixed`, `tags` and `<table>_only`. */
const COLUMNS: Readonly<Record<Kind, readonly string[]>> = {
  number: ['id', 'i', 'r'],
  text: ['s', 'u'],
  boolean: ['f'],
};

export function generateRows(random: Random, table: string): Row[] {
  return Array.from({ length: random.pick([0, 1, 6, 6, 8, 8, 8, 8, 9, 9]) }, (_, id) => {
    const row: Row = {
      i: random.pick(INTEGERS),
      r: random.pick(REALS),
      s: random.pick(TEXTS),
      u: random.pick(TEXTS),
      f: random.pick([true, false]),
      mixed: random.pick([1, 2, '1', 'a']),
      tags: random.pick([[], ['x']]),
      [`${table}_only`]: random.below(4),
    };
    for (const name of Object.keys(row)) {
      if (random.next() < 0.1) row[name] = null;
      else if (random.next() < 0.15) delete row[name];
    }
    return { id, ...row };
  });
}

export interface GeneratedQuery {
  readonly text: string;
  readonly values: readonly (Cell | readonly Cell[])[];
  /** Whether its `ORDER BY` leaves no ties between different rows. */
  readonly isOrdered: boolean;
}

/** Generates one query. All are valid, unless `isSloppy` drops parentheses and confuses types and names. */
export class QueryGenerator {
  readonly #random: Random;
  readonly #isSloppy: boolean;
  readonly #values: (Cell | readonly Cell[])[] = [];
  readonly #sources: { readonly table: string; readonly alias: string }[] = [];
  /** Set while expressions may only use these keys and aggregates. */
  #groupKeys: { readonly kind: Kind; readonly text: string }[] | null = null;
  /** Until all tables are known, an unqualified name might turn out to be ambiguous. */
  #isJoined = false;

  constructor(random: Random, isSloppy: boolean) {
    this.#random = random;
    this.#isSloppy = isSloppy;
  }

  generate(): GeneratedQuery {
    const from = this.#from();
    const where = this.#maybe(0.6, () => ` WHERE ${this.#expression('boolean', 3)}`);
    const groupBy = this.#chance(0.4) ? this.#groupBy() : '';
    const outputs = this.#outputs();
    const having =
      this.#groupKeys && this.#chance(0.4) ? ` HAVING ${this.#expression('boolean', 2)}` : '';
    const isDistinct = this.#chance(0.2);
    const isOrdered = this.#chance(0.7);
    const orderBy = isOrdered ? this.#orderBy(outputs, isDistinct) : '';
    const list = outputs.map(({ text, alias }) => `${text} ${this.#pick('AS ', '')}${alias}`);
    const select = `SELECT ${isDistinct ? 'DISTINCT ' : ''}${list.join(', ')}`;
    const end = this.#pick('', '', ';', ' -- the end', ' /* the end */;');
    const text = `${select} FROM ${from}${where}${groupBy}${having}${orderBy}${end}`;
    return { text, values: this.#values, isOrdered };
  }

  #chance(ratio: number): boolean {
    return this.#random.next() < ratio;
  }

  #slips(ratio: number): boolean {
    return this.#isSloppy && this.#chance(ratio);
  }

  #pick<const T>(...choices: T[]): T {
    return this.#random.pick(choices);
  }

  #maybe(ratio: number, make: () => string): string {
    return this.#chance(ratio) ? make() : '';
  }

  #some<T>(least: number, most: number, make: (index: number) => T): T[] {
    const length = least + this.#random.below(most - least + 1);
    return Array.from({ length }, (_, index) => make(index));
  }

  #kind(): Kind {
    return this.#pick('number', 'number', 'text', 'boolean');
  }

  #from(): string {
    const sources = Array.from({ length: this.#pick(1, 1, 2, 2, 3, 4) }, (_, index) => {
      const [table, alias] = [this.#pick(...TABLE_NAMES), `t${index}`];
      const kind = this.#kind();
      const earlier = index === 0 ? '' : this.#column(kind);
      this.#sources.push({ table, alias });
      const source = `@${table} ${this.#pick('AS ', '')}${alias}`;
      if (index === 0) return source;
      const own = `${alias}.${this.#pick(...COLUMNS[kind])}`;
      const equality = this.#pick(
        `${own} = ${earlier}`,
        `${earlier} = ${own}`,
        `${own} IS ${earlier}`,
      );
      const other = this.#expression('boolean', 2);
      const on = this.#pick(equality, equality, `${equality} AND ${other}`, other);
      return `${this.#pick('JOIN', 'INNER JOIN', 'LEFT JOIN', 'left outer join')} ${source} ON ${on}`;
    });
    this.#isJoined = true;
    return sources.join(' ');
  }

  #groupBy(): string {
    if (this.#chance(0.15)) {
      const columns = [['number', 't0.r'] as const, ['text', 't0.s'] as const];
      this.#groupKeys = columns.map(([kind, text]) => ({ kind, text }));
      return ' GROUP BY t0.id';
    }
    const keys = this.#some(0, 2, () => {
      const kind = this.#kind();
      return { kind, text: this.#dependent(kind) };
    });
    this.#groupKeys = keys;
    return keys.length === 0 ? '' : ` GROUP BY ${keys.map(({ text }) => text).join(', ')}`;
  }

  /** An expression that is not constant. */
  #dependent(kind: Kind): string {
    const leaf = this.#groupKeys ? this.#aggregate(kind) : this.#column(kind);
    return this.#chance(0.6) ? leaf : `coalesce(${leaf}, ${this.#expression(kind, 1)})`;
  }

  #outputs(): { text: string; alias: string }[] {
    const texts = this.#some(1, 3, () => this.#expression(this.#kind(), 3));
    if (this.#groupKeys) texts.push(this.#aggregate(this.#kind()));
    else if (this.#chance(0.2)) texts.push('t0.mixed');
    // An alias that hides a column tests which of the two each clause prefers.
    return texts.map((text, at) => ({
      text,
      alias: this.#slips(0.2) ? this.#pick('i', 's') : `o${at}`,
    }));
  }

  #orderBy(outputs: readonly { alias: string }[], isDistinct: boolean): string {
    const keys = this.#some(0, 2, () =>
      isDistinct && !this.#slips(0.5)
        ? this.#pick(...outputs).alias
        : this.#dependent(this.#kind()),
    );
    if (this.#chance(0.2)) keys.push(this.#pick(...outputs).alias.toUpperCase());
    const positions = outputs.map((_, at) => String(at + 1));
    const terms = [...keys, ...this.#random.sample(positions, positions.length)].map(
      key =>
        key + this.#pick('', ' ASC', ' DESC') + this.#pick('', '', ' NULLS FIRST', ' NULLS LAST'),
    );
    const limit = this.#maybe(0.3, () => {
      const offset = this.#maybe(0.5, () => ` OFFSET ${this.#value(this.#random.below(3))}`);
      return ` LIMIT ${this.#value(this.#random.below(9))}${offset}`;
    });
    return ` ORDER BY ${terms.join(', ')}${limit}`;
  }

  #column(kind: Kind): string {
    const { table, alias } = this.#pick(...this.#sources);
    const isUnique = this.#sources.filter(source => source.table === table).length === 1;
    if (kind === 'number' && this.#isJoined && isUnique && this.#chance(0.2)) {
      return `${table}_only`;
    }
    const name = this.#slips(0.03)
      ? this.#pick('mixed', 'o0', 'typo')
      : this.#pick(...COLUMNS[kind]);
    const spelling = this.#pick(name, name, name.toUpperCase(), `"${name}"`);
    const isBare = (this.#isJoined && this.#sources.length === 1) || this.#slips(0.03);
    return isBare && this.#chance(0.7) && name !== 'typo' && name !== 'o0'
      ? spelling
      : this.#pick(`${alias}.${spelling}`, name === 'o0' ? name : `${alias.toUpperCase()}.${name}`);
  }

  #value(value: Cell): string {
    if (this.#chance(0.3)) return `?${this.#values.push(value) - 1}`;
    return typeof value === 'string' ? `'${value.replaceAll("'", "''")}'` : String(value);
  }

  #cell(kind: Kind): Cell {
    if (this.#chance(0.07)) return null;
    if (kind === 'boolean') return this.#chance(0.5);
    return kind === 'text' ? this.#pick(...TEXTS) : this.#pick(...INTEGERS, ...REALS);
  }

  #leaf(kind: Kind): string {
    if (this.#chance(0.3)) {
      const isSpelt = kind === 'number' && this.#chance(0.2);
      return isSpelt ? this.#pick('2.0', '.5', '3.', '1e1', '0.0') : this.#value(this.#cell(kind));
    }
    if (this.#groupKeys === null || this.#slips(0.03)) return this.#column(kind);
    const keys = this.#groupKeys.filter(key => key.kind === kind);
    return keys.length > 0 && this.#chance(0.5) ? this.#pick(...keys).text : this.#aggregate(kind);
  }

  #aggregate(kind: Kind): string {
    const keys = this.#groupKeys;
    this.#groupKeys = null;
    const distinct = this.#pick('', '', 'DISTINCT ');
    const extreme = (): string => `${this.#pick('min', 'MAX')}(${this.#expression(kind, 1)})`;
    const ofNumbers = this.#pick(
      extreme,
      () => this.#pick('count(*)', 'count(t0.tags)'),
      () => `count(${distinct}${this.#expression(this.#kind(), 1)})`,
      () => `${this.#pick('sum', 'avg')}(${distinct}${this.#expression('number', 1)})`,
      () => `sum(${this.#expression('boolean', 1)})`,
    );
    const text = kind === 'number' ? ofNumbers() : extreme();
    this.#groupKeys = keys;
    return text;
  }

  #expression(wanted: Kind, depth: number): string {
    const kind = this.#slips(0.03) ? this.#kind() : wanted;
    if (depth === 0 || this.#chance(kind === 'boolean' ? 0.1 : 0.35)) return this.#leaf(kind);
    const of = (operand: Kind): string => this.#expression(operand, depth - 1);
    if (this.#chance(0.1)) return `coalesce(${this.#some(2, 3, () => of(kind)).join(', ')})`;
    const forms = { number: this.#numbers, text: this.#texts, boolean: this.#conditions }[kind];
    const text = this.#pick(...forms(of))();
    return this.#slips(0.7) ? text : `(${text})`;
  }

  readonly #numbers = (of: (kind: Kind) => string): (() => string)[] => {
    // SQLite truncates the operands of `%`, so engine.test.ts has that operator.
    const operator = (): string => this.#pick('+', '-', '*', '/', '/');
    return [
      () => `${of('number')} ${operator()} ${of('number')}`,
      () => `${of('number')} ${operator()} ${of('number')} ${operator()} ${of('number')}`,
      () => `${of('number')} ${operator()} ${of('boolean')}`,
      () => `${this.#pick('-', '+')} ${of('number')}`,
      () => this.#pick(`abs(${of('number')})`, `length(${of('text')})`),
      () => `round(${of('number')}${this.#pick('', ', 0', ', 1', ', 2', ', 6', ', -1')})`,
    ];
  };

  readonly #texts = (of: (kind: Kind) => string): (() => string)[] => [
    () => `${this.#pick('lower', 'upper', 'LOWER')}(${of('text')})`,
    () => `${of('text')} || ${of('text')}`,
    () => `${of('text')} || length(${of('text')})`,
  ];

  readonly #conditions = (of: (kind: Kind) => string): (() => string)[] => {
    const kind = this.#kind();
    const not = this.#pick('', 'NOT ');
    const operator = this.#pick('=', '==', '<>', '!=', '<', '<=', '>', '>=', 'IS', 'IS NOT');
    const logic = (): string => this.#pick('AND', 'OR', 'and', 'OR NOT');
    const hasRow = this.#groupKeys === null;
    return [
      () => `${of(kind)} ${operator} ${of(kind)}`,
      () => `${of(kind)} ${operator} ${of(kind)}`,
      () => `${hasRow && kind !== 'boolean' ? 't0.mixed' : of(kind)} ${operator} ${of(kind)}`,
      () => `${of('boolean')} ${operator} ${of('number')}`,
      () => `${of('boolean')} ${logic()} ${of('boolean')}`,
      () => `${of('boolean')} ${logic()} ${of('number')} ${logic()} ${of('boolean')}`,
      () => `NOT ${of('boolean')}`,
      () => `${hasRow && this.#chance(0.3) ? 't0.tags' : of(kind)} IS ${not}NULL`,
      () => `${of(this.#pick('boolean', 'number'))} IS ${not}${this.#pick('TRUE', 'false')}`,
      () => `${of(kind)} ${not}BETWEEN ${of(kind)} AND ${of(kind)}`,
      () => `${of(kind)} ${not}IN (${this.#some(1, 3, () => of(kind)).join(', ')})`,
      () => {
        const list = `?${this.#values.push(this.#some(0, 4, () => this.#cell(kind))) - 1}`;
        return `${of(kind)} ${not}IN ${this.#pick(list, `(${list})`)}`;
      },
      () => {
        const pattern = this.#chance(0.8) ? this.#value(this.#pick(...PATTERNS)) : of('text');
        const like = this.#pick('ILIKE', 'LIKE', 'LIKE');
        const escape = like === 'LIKE' ? this.#pick('', " ESCAPE '!'", " ESCAPE '%'") : '';
        return `${of('text')} ${not}${like} ${pattern}${escape}`;
      },
    ];
  };
}
