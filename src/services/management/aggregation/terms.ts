import {
  OPERATIONS,
  ValueError,
  type Datum,
  type Expression,
} from '../../collections/sql/index.ts';
import type { Value } from '../../../index.ts';

/** An expression that is ready to run on a row or on a group. */
export type Term<Input> = (input: Input) => Datum;

/** Compiles the columns and aggregates of an expression. Returns undefined for anything else. */
export type Resolve<Input> = (expression: Expression) => Term<Input> | undefined;

/** Compiles constants and operators. An operator gives null for a value of a wrong type, since tabs may differ. */
export function compileTerm<Input>(expression: Expression, resolve: Resolve<Input>): Term<Input> {
  const resolved = resolve(expression);
  if (resolved) return resolved;
  if (expression.type === 'constant') return () => expression.value;
  if (expression.type === 'membership') {
    const of = compileTerm(expression.of, resolve);
    return operation('in', [of, ...expression.values.map(value => () => value)]);
  }
  if (expression.type !== 'operation') throw new Error(`an unresolved ${expression.type}`);
  const operands = expression.operands.map(operand => compileTerm(operand, resolve));
  return operation(expression.name, operands);
}

function operation<Input>(name: string, operands: readonly Term<Input>[]): Term<Input> {
  const apply = OPERATIONS[name]?.create();
  if (!apply) throw new Error(`the parser produced the unknown operation ${name}`);
  return input => {
    const values = operands.map(operand => operand(input));
    try {
      // A tab cannot know whether other tabs have fractions in a column, so no division is one of integers.
      return apply(name === '/' ? values.map(toValue) : values);
    } catch (error) {
      if (error instanceof ValueError) return null;
      throw error;
    }
  };
}

export function toDatum(value: Value | undefined): Datum {
  return typeof value === 'number' && Number.isSafeInteger(value) ? BigInt(value) : (value ?? null);
}

export function toValue(datum: Datum): Value {
  return typeof datum === 'bigint' || datum === 0 ? Number(datum) + 0 : datum;
}

/** Equal for expressions that differ only in spelling. */
export function signatureOf(expression: Expression): string {
  const constant = (value: unknown): string => `${typeof value} ${JSON.stringify(String(value))}`;
  switch (expression.type) {
    case 'column':
      return JSON.stringify(expression.name.toLowerCase());
    case 'constant':
      return constant(expression.value);
    case 'operation':
      return `${expression.name}(${expression.operands.map(signatureOf).join()})`;
    case 'membership':
      return `in(${signatureOf(expression.of)},${expression.values.map(constant).join()})`;
    case 'aggregate':
      return `${expression.name}(${expression.of ? signatureOf(expression.of) : ''})`;
  }
}

export function isAggregate(expression: Expression): boolean {
  if (expression.type !== 'operation') return expression.type === 'aggregate';
  return expression.name === 'quantile' || expression.name === 'top';
}

export function hasAggregate(expression: Expression): boolean {
  if (isAggregate(expression)) return true;
  if (expression.type === 'membership') return hasAggregate(expression.of);
  return expression.type === 'operation' && expression.operands.some(hasAggregate);
}
