import type { StoredRow } from '../model/index-entry.ts';
import { aggregate } from './aggregate.ts';
import { OPERATIONS, type Need } from './operations.ts';
import type { Field, Scope } from './scope.ts';
import type { Aggregate, Column, Expression, Membership, Operation } from './syntax.ts';
import type { QueryText, Span } from './tokens.ts';
import {
  BOOLEAN,
  describeTypes,
  keyOf,
  lowerAscii,
  NUMBER,
  NUMERIC,
  OPAQUE,
  TEXT,
  toTruth,
  typeOf,
  ValueError,
  type Datum,
  type Types,
} from './values.ts';

/** One row of each table. Null where a left join found no match. */
export type Tuple = readonly (StoredRow | null)[];

/** A type-checked expression that is ready to run. */
export interface Term extends Span {
  /** Equal for expressions that differ only in spelling. */
  readonly id: number;
  /** The name of the operation, or the type of any other expression. */
  readonly kind: string;
  readonly operands: readonly Term[];
  readonly types: Types;
  /** The tables that it reads, one bit each. */
  readonly tables: number;
  readonly hasAggregate: boolean;
  /** Aggregates read `group`; everything else reads `tuple`, which is the first of that group. */
  readonly evaluate: (tuple: Tuple, group: readonly Tuple[]) => Datum;
}

type Parts = Pick<Term, 'kind' | 'operands' | 'types' | 'evaluate'> & {
  /** What distinguishes it from other terms of the same kind with the same operands. */
  readonly detail?: string;
  readonly tables?: number;
};

/** For terms without aggregates. */
export const NO_GROUP: readonly Tuple[] = [];

/**
 * A chain of operators is as deep as it is long, and is compiled and evaluated on the call stack. This depth needs
 * less than half of the stack that V8 has.
 */
const DEPTH_MAX = 500;

/** Resolves the names in expressions, checks their types, and turns them into functions. */
export class Compiler {
  /** Aliases of the `SELECT` list, in lower case. As in SQLite, a column of the same name comes first. */
  readonly aliases = new Map<string, Term>();
  readonly #scope: Scope;
  readonly #text: QueryText;
  readonly #ids = new Map<string, number>();
  #depth = 0;

  constructor(scope: Scope, text: QueryText) {
    this.#scope = scope;
    this.#text = text;
  }

  compile(expression: Expression): Term {
    if (this.#depth === DEPTH_MAX) {
      const problem = 'the chain of operators is too long (over 500): pass a list as IN ${array}';
      throw this.#text.error(problem, expression.at);
    }
    this.#depth += 1;
    const term = this.#compile(expression);
    this.#depth -= 1;
    return term;
  }

  #compile(expression: Expression): Term {
    switch (expression.type) {
      case 'constant': {
        const { value } = expression;
        const detail = `${typeof value} ${value}`;
        const parts = { operands: [], types: typeOf(value), detail, evaluate: () => value };
        return this.#term(expression, { kind: 'constant', ...parts });
      }
      case 'column':
        return this.#column(expression);
      case 'operation':
        return this.#operation(expression);
      case 'membership':
        return this.#membership(expression);
      case 'aggregate':
        return this.#aggregate(expression);
    }
  }

  field({ table, index, name }: Field, span: Span): Term {
    const { types, read } = table.column(name);
    return this.#term(span, {
      kind: 'column',
      operands: [],
      types,
      detail: `${index} ${name}`,
      tables: 1 << index,
      evaluate: tuple => read(tuple[index]),
    });
  }

  /** Whether a row or a group meets a condition. It does not if the condition is null. */
  condition(term: Term): (tuple: Tuple, group: readonly Tuple[]) => boolean {
    return this.guard(term, (tuple, group) => toTruth(term.evaluate(tuple, group)) === true);
  }

  /** Adds a position to the errors that values cause. */
  guard<T>({ at }: Span, run: (tuple: Tuple, group: readonly Tuple[]) => T): typeof run {
    return (tuple, group) => {
      try {
        return run(tuple, group);
      } catch (error) {
        throw error instanceof ValueError ? this.#text.error(error.message, at) : error;
      }
    };
  }

  /** Throws unless the term can be of the type that is needed. */
  check(term: Term, need: Need): void {
    const { types } = term;
    if (need === 'any' || types === 0) return;
    if (types & OPAQUE) {
      throw this.#mismatch(term, 'and can only be selected, counted or tested with IS NULL');
    }
    if (need === 'text' && !(types & TEXT)) throw this.#mismatch(term, 'expected a text');
    if ((need === 'number' || need === 'condition') && !(types & NUMERIC)) {
      throw this.#mismatch(term, `expected a ${need}`);
    }
  }

  refuseAggregate(term: Term, place: string): void {
    if (!term.hasAggregate) return;
    const hint = place === 'WHERE' ? ': use HAVING' : '';
    throw this.#text.error(`an aggregate is not allowed in ${place}${hint}`, term.at);
  }

  #checkComparable(term: Term, others: Types): void {
    const widen = (types: Types): Types => (types & NUMERIC ? types | NUMERIC : types);
    if (term.types === 0 || others === 0 || widen(term.types) & widen(others)) return;
    throw this.#mismatch(term, `but is compared with ${describeTypes(others)}`);
  }

  #mismatch(term: Term, problem: string): Error {
    const text = this.#text.slice(term).slice(0, 60);
    const subject = text === '?' ? 'the value' : text;
    return this.#text.error(`${subject} is ${describeTypes(term.types)}, ${problem}`, term.at);
  }

  #column(column: Column): Term {
    const aliased = column.source === null ? this.aliases.get(lowerAscii(column.name)) : undefined;
    if (aliased && this.#scope.candidates(column).length === 0) {
      return { ...aliased, at: column.at, end: column.end };
    }
    return this.field(this.#scope.resolve(column), column);
  }

  #operation(operation: Operation): Term {
    const rule = OPERATIONS[operation.name];
    if (!rule) throw new Error(`the parser produced the unknown operation ${operation.name}`);
    const operands: Term[] = [];
    for (const operand of operation.operands) operands.push(this.compile(operand));
    for (const operand of operands) this.check(operand, rule.need);
    const [first, ...others] = operands;
    if (first && rule.need === 'comparable') {
      for (const { types } of others) this.#checkComparable(first, types);
    }
    const types =
      rule.result === 'operands'
        ? operands.reduce((all, each) => all | each.types, 0)
        : rule.result;
    const apply = rule.create();
    const evaluate = this.guard(operation, (tuple, group) => {
      const values: Datum[] = [];
      for (const operand of operands) values.push(operand.evaluate(tuple, group));
      return apply(values);
    });
    return this.#term(operation, { kind: operation.name, operands, types, evaluate });
  }

  #membership(membership: Membership): Term {
    const { values } = membership;
    const of = this.compile(membership.of);
    this.check(of, 'scalar');
    for (const types of new Set(values.map(typeOf))) this.#checkComparable(of, types);
    const keys = new Set(values.map(keyOf));
    return this.#term(membership, {
      kind: 'membership',
      operands: [of],
      types: BOOLEAN,
      detail: JSON.stringify(values.map(value => `${typeof value} ${value}`)),
      evaluate: (tuple, group) => {
        if (keys.size === 0) return false;
        const value = of.evaluate(tuple, group);
        if (value === null) return null;
        return keys.has(keyOf(value)) || (keys.has(null) ? null : false);
      },
    });
  }

  #aggregate(call: Aggregate): Term {
    const { name, isDistinct } = call;
    const of = call.of && this.compile(call.of);
    if (of) {
      this.refuseAggregate(of, 'another aggregate');
      if (name === 'sum' || name === 'avg') this.check(of, 'number');
      else if (name !== 'count' || isDistinct) this.check(of, 'scalar');
    }
    const evaluate = this.guard(call, (_, group) => {
      if (!of) return BigInt(group.length);
      const values = group.map(each => of.evaluate(each, NO_GROUP)).filter(each => each !== null);
      return aggregate(name, isDistinct ? distinct(values, keyOf) : values);
    });
    return this.#term(call, {
      kind: 'aggregate',
      operands: of ? [of] : [],
      types: of && (name === 'min' || name === 'max') ? of.types : NUMBER,
      detail: `${name} ${isDistinct}`,
      evaluate,
    });
  }

  #term({ at, end }: Span, { kind, operands, types, evaluate, detail, tables = 0 }: Parts): Term {
    const signature = `${kind}(${operands.map(({ id }) => id).join()})${detail ?? ''}`;
    const id = this.#ids.get(signature) ?? this.#ids.size;
    this.#ids.set(signature, id);
    return {
      id,
      kind,
      operands,
      types,
      tables: operands.reduce((all, operand) => all | operand.tables, tables),
      hasAggregate: kind === 'aggregate' || operands.some(operand => operand.hasAggregate),
      evaluate,
      at,
      end,
    };
  }
}

/** The first item for each key. */
export function distinct<T>(items: readonly T[], keyOfItem: (item: T) => unknown): T[] {
  const seen = new Set<unknown>();
  return items.filter(item => seen.size < seen.add(keyOfItem(item)).size);
}
