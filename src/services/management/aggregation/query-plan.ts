import {
  CollectionError,
  compare,
  parse,
  QueryText,
  type Datum,
  type Expression,
  type Select,
} from '../../collections/sql/index.ts';
import type { Value } from '../../../index.ts';
import { checks, ManagementError } from '../errors.ts';
import { NO_GROUPS, type Group, type Groups } from './groups.ts';
import { finish, partialOf, TOP_MAX, type AggregateCall } from './partial.ts';
import type { Attribute } from './query-result.ts';
import {
  compileTerm,
  hasAggregate,
  isAggregate,
  signatureOf,
  toDatum,
  toValue,
  type Term,
} from './terms.ts';

const SQL_LENGTH_MAX = 2_000;

/** One tab's columns, by their names in lower case. */
export type Row = ReadonlyMap<string, Attribute>;

type Call = Extract<Expression, { type: 'operation' }>;

const DIALECT = {
  table: 'tabs',
  functions: new Map<string, [number, number]>([
    ['zone', [1, 1]],
    ['quantile', [2, 2]],
    ['top', [2, 2]],
  ]),
};

/** Parses and checks a query. Throws `syntax`. */
export function planQuery(sql: string): QueryPlan {
  checks.type('a query', sql, 'string');
  if (sql.length > SQL_LENGTH_MAX) {
    const problem = `a query may have at most ${SQL_LENGTH_MAX} characters, got ${sql.length}`;
    throw new ManagementError('syntax', problem, { position: SQL_LENGTH_MAX });
  }
  try {
    return new QueryPlan(new QueryText([sql], []));
  } catch (cause) {
    if (!(cause instanceof CollectionError)) throw cause;
    throw new ManagementError('syntax', cause.message, { cause, position: cause.position ?? 0 });
  }
}

/**
 * A query in two halves: each tab turns its row into a group, and the host turns the merged groups into rows. A query
 * without aggregates has one group for each tab.
 */
export class QueryPlan {
  readonly columns: readonly string[];
  readonly #text: QueryText;
  readonly #select: Select;
  readonly #isGrouped: boolean;
  readonly #outputs: readonly { readonly name: string; readonly value: Expression }[];
  readonly #keys = new Map<string, Term<Row>>();
  readonly #aggregates = new Map<string, AggregateCall & { readonly of: Term<Row> }>();
  readonly #where: Term<Row>;
  readonly #having: Term<Group>;
  readonly #cells: readonly Term<Group>[];
  readonly #orders: readonly Term<Group>[];

  constructor(text: QueryText) {
    this.#text = text;
    const select = parse(text, DIALECT);
    this.#select = select;
    const [, joined] = select.sources;
    if (joined) throw text.error('JOIN is not supported', joined.at);
    const outputs = this.#nameOutputs();
    this.#outputs = outputs;
    this.columns = outputs.map(({ name }) => name);
    this.#isGrouped = select.groupBy.length > 0 || outputs.some(({ value }) => hasAggregate(value));
    if (!this.#isGrouped && !select.isDistinct) {
      this.#keys.set('"id"', row => row.get('id') ?? null);
    }
    for (const key of select.groupBy.map(each => this.#output(each) ?? each)) {
      this.#keys.set(signatureOf(key), this.#ofRow(key, 'GROUP BY'));
    }
    this.#where = select.where ? this.#ofRow(select.where, 'WHERE') : () => true;
    this.#cells = outputs.map(({ value }) => this.#ofGroup(value, false));
    this.#having = select.having ? this.#ofGroup(select.having, true) : () => true;
    this.#orders = select.orderBy.map(({ by }) => {
      const output = this.#output(by);
      return this.#ofGroup(output ?? by, !output);
    });
  }

  /** The answer of one tab. */
  groupsOf(row: Row): Groups {
    if (!isTrue(this.#where(row))) return NO_GROUPS;
    const read = (term: Term<Row>): Attribute => toValue(term(row)) as Attribute;
    const tab = String(row.get('id'));
    const partials = [...this.#aggregates.values()].map(call =>
      partialOf(call, read(call.of), tab),
    );
    return { groups: [[[...this.#keys.values()].map(read), partials]], cut: null };
  }

  /** The rows of the result, each with one value for each of `columns`. */
  rowsOf({ groups, cut }: Groups): Value[][] {
    const { offset, limit, isDistinct } = this.#select;
    // Aggregates without GROUP BY give one row, even of no tabs.
    const isEmptyTotal = this.#isGrouped && this.#keys.size + groups.length === 0 && cut === null;
    const empty = [...this.#aggregates.values()].map(call => partialOf(call, null, ''));
    const all: Group[] = isEmptyTotal ? [[[], empty]] : groups;
    const rows = all
      .filter(group => isTrue(this.#having(group)))
      .sort((a, b) => this.#compare(a, b))
      .map(group => this.#cells.map(cell => toValue(cell(group))));
    const kept = isDistinct ? new Map(rows.map(row => [JSON.stringify(row), row])).values() : rows;
    return [...kept].slice(offset, offset + limit);
  }

  #compare(a: Group, b: Group): number {
    for (const [at, term] of this.#orders.entries()) {
      const x = term(a);
      const y = term(b);
      const rule = this.#select.orderBy[at];
      const isReversed = x === null || y === null ? !rule?.areNullsFirst : rule?.isDescending;
      const order = compare(x, y);
      if (order !== 0) return isReversed ? -order : order;
    }
    return a[0].reduce<number>((order, key, at) => order || compare(key, b[0][at] ?? null), 0);
  }

  #nameOutputs(): { name: string; value: Expression }[] {
    const names = new Set<string>();
    return this.#select.outputs.map(output => {
      if (output.type === 'star') {
        throw this.#text.error('* is not supported: name the columns', output.at);
      }
      const { value, alias } = output;
      const isNamed = value.type === 'column' || value.type === 'aggregate';
      const name =
        alias ?? (isNamed && !names.has(value.name) ? value.name : this.#text.slice(output));
      if (names.size === names.add(name).size) {
        throw this.#text.error(`two columns are called ${name}: rename one with AS`, output.at);
      }
      return { name, value };
    });
  }

  /** The item of the `SELECT` list that a name or a position refers to. */
  #output(expression: Expression): Expression | undefined {
    if (expression.type === 'column') {
      const wanted = expression.name.toLowerCase();
      return this.#outputs.find(({ name }) => name.toLowerCase() === wanted)?.value;
    }
    if (expression.type !== 'constant') return undefined;
    const output = this.#outputs[Number(expression.value) - 1];
    if (output && typeof expression.value === 'bigint') return output.value;
    const problem = `expected a column, or a position from 1 to ${this.#outputs.length}`;
    throw this.#text.error(problem, expression.at);
  }

  #ofRow(whole: Expression, place: string): Term<Row> {
    return compileTerm<Row>(whole, expression => {
      if (isAggregate(expression)) {
        throw this.#text.error(`an aggregate is not allowed in ${place}`, expression.at);
      }
      if (expression.type === 'column') {
        const name = expression.name.toLowerCase();
        return row => toDatum(row.get(name));
      }
      if (!isZone(expression)) return undefined;
      const depth = this.#parameter(expression, { min: 1, max: 16, isInteger: true });
      return row => {
        const zone = row.get('zone');
        return typeof zone === 'string' ? zone.split('/').slice(0, depth).join('/') : null;
      };
    });
  }

  #ofGroup(whole: Expression, hasAliases: boolean): Term<Group> {
    return compileTerm<Group>(whole, expression => {
      if (isAggregate(expression)) return this.#aggregate(expression);
      const signature = signatureOf(expression);
      if (!this.#keys.has(signature)) {
        if (expression.type !== 'column' && !isZone(expression)) return undefined;
        const aliased = hasAliases && this.#output(expression);
        if (aliased) return this.#ofGroup(aliased, false);
        if (this.#isGrouped) {
          const problem = `${this.#text.slice(expression)} may differ within a group: put it into GROUP BY or an aggregate`;
          throw this.#text.error(problem, expression.at);
        }
        this.#keys.set(signature, this.#ofRow(expression, 'SELECT'));
      }
      const at = [...this.#keys.keys()].indexOf(signature);
      return ([keys]) => toDatum(keys[at]);
    });
  }

  #aggregate(expression: Expression): Term<Group> {
    if (!this.#isGrouped) {
      throw this.#text.error('an aggregate here needs GROUP BY, or one in SELECT', expression.at);
    }
    const signature = signatureOf(expression);
    const [call, of] = this.#describe(expression);
    this.#aggregates.set(signature, {
      ...call,
      of: of ? this.#ofRow(of, 'an aggregate') : () => 1,
    });
    const at = [...this.#aggregates.keys()].indexOf(signature);
    return ([, partials]) => (partials[at] ? toDatum(finish(partials[at])) : null);
  }

  #describe(call: Expression): [AggregateCall, Expression | null | undefined] {
    if (call.type === 'aggregate') {
      if (!call.isDistinct) return [{ name: call.name, parameter: 0 }, call.of];
      throw this.#text.error('DISTINCT in an aggregate is not supported: use GROUP BY', call.at);
    }
    const { name, operands } = call as Call;
    const isTop = name === 'top';
    const range = { min: isTop ? 1 : 0, max: isTop ? TOP_MAX : 1, isInteger: isTop };
    const parameter = this.#parameter(call as Call, range);
    return [{ name: isTop ? 'top' : 'quantile', parameter }, operands[1]];
  }

  #parameter(call: Call, range: { min: number; max: number; isInteger: boolean }): number {
    const [first] = call.operands;
    const value = first?.type === 'constant' ? toValue(first.value) : null;
    const { min, max, isInteger } = range;
    const isValid = typeof value === 'number' && (!isInteger || Number.isInteger(value));
    if (isValid && value >= min && value <= max) return value;
    const expected = `${isInteger ? 'an integer' : 'a number'} from ${min} to ${max}`;
    throw this.#text.error(`the first argument of ${call.name} must be ${expected}`, call.at);
  }
}

function isZone(expression: Expression): expression is Call & { name: 'zone' } {
  return expression.type === 'operation' && expression.name === 'zone';
}

function isTrue(value: Datum): boolean {
  return typeof value !== 'string' && typeof value !== 'object' && Number(value) !== 0;
}
