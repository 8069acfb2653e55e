import type { Span } from './tokens.ts';
import type { Scalar } from './values.ts';

export interface Column extends Span {
  readonly type: 'column';
  /** The name before the dot. */
  readonly source: string | null;
  readonly name: string;
  readonly isQuoted: boolean;
}

export interface Constant extends Span {
  readonly type: 'constant';
  readonly value: Scalar;
  /** Written in the query, not passed as a value of the template. */
  readonly isLiteral: boolean;
}

/** An operator or a scalar function, by its name in `OPERATIONS`. */
export interface Operation extends Span {
  readonly type: 'operation';
  readonly name: string;
  readonly operands: readonly Expression[];
}

/** `IN` with a list of constants, which may be as long as an array of the template. */
export interface Membership extends Span {
  readonly type: 'membership';
  readonly of: Expression;
  readonly values: readonly Scalar[];
}

export const AGGREGATES = ['count', 'sum', 'avg', 'min', 'max'] as const;
export type AggregateName = (typeof AGGREGATES)[number];

export interface Aggregate extends Span {
  readonly type: 'aggregate';
  readonly name: AggregateName;
  /** Null for `count(*)`. */
  readonly of: Expression | null;
  readonly isDistinct: boolean;
}

export type Expression = Column | Constant | Operation | Membership | Aggregate;

/** An item of the `SELECT` list. */
export type Output = Span &
  (
    | { readonly type: 'expression'; readonly value: Expression; readonly alias: string | null }
    | { readonly type: 'star'; readonly source: string | null }
  );

/** A collection after `FROM` or `JOIN`. */
export interface Source {
  readonly value: unknown;
  readonly alias: string | null;
  /** Null for the first source. */
  readonly on: Expression | null;
  readonly isLeftJoin: boolean;
  readonly at: number;
}

export interface Order {
  readonly by: Expression;
  readonly isDescending: boolean;
  readonly areNullsFirst: boolean;
}

export interface Select {
  readonly isDistinct: boolean;
  readonly outputs: readonly Output[];
  readonly sources: readonly Source[];
  readonly where: Expression | null;
  readonly groupBy: readonly Expression[];
  readonly having: Expression | null;
  readonly orderBy: readonly Order[];
  readonly limit: number;
  readonly offset: number;
}
