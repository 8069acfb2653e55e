import { Compiler, type Term } from './compile.ts';
import { compileOutputs, type ResultColumn } from './outputs.ts';
import { Scope } from './scope.ts';
import type { Expression, Order, Select } from './syntax.ts';
import type { Table } from './table.ts';
import type { QueryText } from './tokens.ts';
import { lowerAscii } from './values.ts';

/** One table of a query, with the conditions that are applied when it is added. */
export interface Step {
  readonly table: Table;
  readonly isLeftJoin: boolean;
  /** Decide whether a row matches. */
  readonly on: Term[];
  /** Filter the result of a left join, including its rows without a match. */
  readonly after: Term[];
  readonly at: number;
}

/** A checked query. Throws `syntax` for one that SQLite would refuse, or would answer by a guess. */
export class Plan {
  readonly select: Select;
  readonly text: QueryText;
  readonly compiler: Compiler;
  readonly columns: readonly ResultColumn[];
  readonly steps: readonly Step[];
  /** Null if the query has neither groups nor aggregates. */
  readonly groupBy: readonly Term[] | null;
  readonly having: Term | null;
  readonly orderBy: readonly (Order & { readonly term: Term })[];
  readonly #scope: Scope;

  constructor(select: Select, tables: readonly Table[], text: QueryText) {
    this.select = select;
    this.text = text;
    const scope = new Scope(tables, text);
    this.#scope = scope;
    const compiler = new Compiler(scope, text);
    this.compiler = compiler;
    this.columns = compileOutputs(select.outputs, { scope, compiler, text });
    for (const { name, term, isAliased } of this.columns.toReversed()) {
      if (isAliased) compiler.aliases.set(lowerAscii(name), term);
    }
    this.steps = this.#planSteps();
    const groupBy = select.groupBy.map(expression => this.#key(expression, 'GROUP BY'));
    for (const term of groupBy) compiler.refuseAggregate(term, 'GROUP BY');
    const isGrouped = groupBy.length > 0 || this.columns.some(({ term }) => term.hasAggregate);
    this.groupBy = isGrouped ? groupBy : null;
    this.having = select.having && compiler.compile(select.having);
    if (this.having) compiler.check(this.having, 'condition');
    this.orderBy = select.orderBy.map(order => ({ ...order, term: this.#orderKey(order.by) }));
    this.#checkGroups();
    if (select.isDistinct) this.#checkDistinct();
  }

  /** Each part of `WHERE` is applied as soon as the tables that it reads are joined. */
  #planSteps(): Step[] {
    const steps = this.select.sources.flatMap(({ on, isLeftJoin, at }, index): Step[] => {
      const table = this.#scope.tables[index];
      const terms = this.#conditions(on, 'ON');
      const early = terms.find(term => lastTableOf(term) > index);
      if (early) throw this.text.error('ON refers to a collection that is joined later', early.at);
      return table ? [{ table, isLeftJoin, on: terms, after: [], at }] : [];
    });
    for (const term of this.#conditions(this.select.where, 'WHERE')) {
      const step = steps[lastTableOf(term)];
      step?.[step.isLeftJoin ? 'after' : 'on'].push(term);
    }
    return steps;
  }

  /** The operands of the outermost `AND`s. */
  #conditions(expression: Expression | null, place: string): Term[] {
    if (expression === null) return [];
    const whole = this.compiler.compile(expression);
    this.compiler.check(whole, 'condition');
    this.compiler.refuseAggregate(whole, place);
    const parts = new Map<number, Term>();
    const add = (term: Term): void => {
      if (term.kind === 'and') term.operands.forEach(add);
      else parts.set(term.id, term);
    };
    add(whole);
    return [...parts.values()];
  }

  /** In `ORDER BY`, unlike elsewhere, an alias comes before a column of the same name. */
  #orderKey(by: Expression): Term {
    if (by.type !== 'column' || by.source !== null) return this.#key(by, 'ORDER BY');
    const named = this.columns.find(({ name }) => name === by.name);
    const isNamed = named && (named.isAliased || this.#scope.candidates(by).length !== 1);
    const term = isNamed ? named.term : this.compiler.aliases.get(lowerAscii(by.name));
    if (!term) return this.#key(by, 'ORDER BY');
    this.compiler.check(term, 'scalar');
    return term;
  }

  /** An expression, or the position of a column of the result. */
  #key(expression: Expression, place: string): Term {
    const { at } = expression;
    let term: Term | undefined;
    if (expression.type === 'constant' && expression.isLiteral) {
      const { value } = expression;
      if (typeof value === 'bigint') term = this.columns[Number(value) - 1]?.term;
    } else term = this.compiler.compile(expression);
    // SQLite ignores a constant here, which is never what ORDER BY ${name} was meant to do.
    if (!term || (term.tables === 0 && !term.hasAggregate && !isReference(expression))) {
      const positions = `a position from 1 to ${this.columns.length}`;
      throw this.text.error(`${place} takes a column or ${positions}, not a constant`, at);
    }
    this.compiler.check(term, 'scalar');
    return term;
  }

  #checkGroups(): void {
    const orderBy = this.orderBy.map(({ term }) => term);
    if (this.groupBy === null) {
      const misplaced = this.having ?? orderBy.find(term => term.hasAggregate);
      if (!misplaced) return;
      const what = this.having ? 'HAVING' : 'an aggregate in ORDER BY';
      throw this.text.error(`${what} needs GROUP BY, or an aggregate in SELECT`, misplaced.at);
    }
    const isFixed = this.#fixedBy(this.groupBy);
    const terms = [...this.columns.map(({ term }) => term), ...orderBy];
    for (const term of this.having ? [...terms, this.having] : terms) {
      const loose = findLoose(term, each => each.kind === 'aggregate' || isFixed(each));
      if (!loose) continue;
      const name = this.text.slice(loose);
      const problem = `${name} may differ within a group: put it into GROUP BY or an aggregate`;
      throw this.text.error(problem, loose.at);
    }
  }

  #checkDistinct(): void {
    const selected = this.columns.map(({ term }) => term);
    const isFixed = this.#fixedBy(selected);
    for (const term of selected) this.compiler.check(term, 'scalar');
    for (const { term } of this.orderBy) {
      const loose = findLoose(term, isFixed);
      if (!loose) continue;
      const problem = `${this.text.slice(loose)} must be selected to order a DISTINCT result by it`;
      throw this.text.error(problem, loose.at);
    }
  }

  /** Whether a term has one value where these terms have. The key of a table fixes all its columns. */
  #fixedBy(terms: readonly Term[]): (term: Term) => boolean {
    const ids = new Set(terms.map(({ id }) => id));
    let tables = 0;
    for (const [index, table] of this.#scope.tables.entries()) {
      const key = this.compiler.field({ table, index, name: table.key }, { at: 0, end: 0 });
      if (ids.has(key.id)) tables |= key.tables;
    }
    return term => ids.has(term.id) || (term.kind === 'column' && (term.tables & tables) !== 0);
  }
}

const lastTableOf = ({ tables }: Term): number => Math.max(0, 31 - Math.clz32(tables));

/** A name or a position, which may well refer to a constant in the `SELECT` list. */
function isReference(expression: Expression): boolean {
  return expression.type === 'column' || (expression.type === 'constant' && expression.isLiteral);
}

/** The first column or aggregate in a term whose value is not fixed. */
function findLoose(term: Term, isFixed: (term: Term) => boolean): Term | undefined {
  if (isFixed(term)) return undefined;
  if (term.kind === 'column' || term.kind === 'aggregate') return term;
  for (const operand of term.operands) {
    const loose = findLoose(operand, isFixed);
    if (loose) return loose;
  }
  return undefined;
}
