import type { ActionCall, Collection, StandardSchema } from '../../collections/index.ts';
import type { StoredRow } from '../../collections/remote/client-side.ts';
import {
  contexts,
  definitions,
  type OperationContext,
} from '../../collections/remote/gateway-side.ts';
import { AccessError, checks } from '../errors.ts';
import { LEVELS, type Level, type User } from '../protocol/levels.ts';

/** The user that a rule is asked about. Functions are called for people of the network, and in a rule with `group` for members. */
export interface RuleUser {
  readonly id: string;
  /** The level in the network. It is `visitor` for a newcomer. */
  readonly level: Level;
  /** The ids of the user's groups, with its level in each. */
  readonly groups: User['groups'];
}

/**
 * A minimum level, a synchronous function that returns exactly `true` to allow the call, or both, as in
 * `['writer', isOwn]`. A function alone is asked about readers too.
 */
export type Permission<Call> =
  | Level
  | ((call: Call & { readonly user: RuleUser }) => boolean)
  | readonly [
      level: Exclude<Level, 'visitor'>,
      test: (call: Call & { readonly user: RuleUser }) => boolean,
    ];

type ReadRule<Row> = (call: { readonly user: RuleUser }) => boolean | Scope<Row>;

/** Fields, and the values that they must have in the rows that a user may read. */
export type Scope<Row> = {
  readonly [Field in keyof Row]?: Extract<Row[Field], string | number | boolean>;
};

/** What the rule of a write gets, beside the user. */
export interface RowWrite<Before, After> {
  readonly before: Before;
  /** The validator's output. */
  readonly after: After;
  /** The fields in which the two rows differ. */
  readonly changed: readonly (keyof NonNullable<Before | After> & string)[];
}

/** What clients may do with a collection. What is not listed is refused. */
export interface CollectionRules<Row> {
  /**
   * The field that has the id of a row's group. Only members reach the row, and levels are those in its group. An index
   * must begin with the field, and unique indexes must include it. Moving a row needs `delete` in its group, and
   * `insert` in the other one. False says that the rows belong to no group, although they refer to rows that do.
   * `serve` refuses such a collection without this option.
   */
  readonly group?: (keyof Row & string) | false;
  readonly read?:
    | Level
    | ReadRule<Row>
    | readonly [level: Exclude<Level, 'visitor'>, scope: ReadRule<Row>];
  /** With false, clients can read a row only by its key. Default true. */
  readonly list?: boolean;
  /** A field that must be the caller's id in a new row, and that no client can change. */
  readonly author?: keyof Row & string;
  readonly insert?: Permission<RowWrite<undefined, Row>>;
  readonly update?: Permission<RowWrite<Row, Row>>;
  readonly delete?: Permission<RowWrite<Row, undefined>>;
}

/** A collection with its rules, as a gateway keeps it. */
export type ServedCollection = Omit<CollectionRules<StoredRow>, 'group'> & {
  readonly group?: string;
  /** Whether its rule says `group: false`. */
  readonly isShared: boolean;
  readonly context: OperationContext;
  readonly collection: Collection<StoredRow, StoredRow>;
};

/** Who may call an action, and with which argument. */
export interface ActionRules<Args> {
  /**
   * The field of the argument that has the id of a group. Only members may call, and `call` is a level in that group. The
   * action can change only the rows of groups in which the caller has that level.
   */
  readonly group?: string;
  /**
   * With `group`. `'groups'`, the default: to the action, the rows of groups that its caller is not in look missing.
   * Constraints still see them. `'all'`: it reads all rows, and must check them itself.
   */
  readonly reads?: 'groups' | 'all';
  readonly call: Permission<{ readonly args: Args }>;
  /** Validates the argument. The action and `call` get its output. */
  readonly accepts: StandardSchema<unknown, Args>;
  /**
   * Sends the action's result to its caller, whatever the read rules say. A result that is not plain data of at most
   * 16 KiB rejects the action. Default false.
   */
  readonly returns?: boolean;
}

/** The option `groups` of `serve`. */
export interface GroupOptions {
  /** Who may create a group. Default `'admin'`. */
  readonly create?: Permission<unknown> | undefined;
  /** Whether an invitation to a group admits a device that belongs to no person yet. Default false. */
  readonly newcomers?: boolean | undefined;
}

/** The result of `allow`. */
export class Rule {
  readonly target: object;
  readonly terms: object;

  /** Use `allow` to create a rule. */
  constructor(target: object, terms: object) {
    this.target = target;
    this.terms = { ...terms };
  }
}

/** Allows clients to use a collection or an action. Pass the result to `serve`. */
export function allow<Row, Input>(
  collection: Collection<Row, Input>,
  rules: NoInfer<CollectionRules<Row>>,
): Rule;
export function allow<Args>(
  action: (args: NoInfer<Args>) => ActionCall,
  rules: ActionRules<Args>,
): Rule;
export function allow(target: object, rules: object): Rule {
  const terms = checks.object('the rules', rules) as Record<string, unknown>;
  const isShared = contexts.has(target) && terms['group'] === false;
  if (!isShared) checks.optional('string', { group: terms['group'] });
  if (contexts.has(target)) {
    checkNames(terms, ['group', 'read', 'list', 'author', 'insert', 'update', 'delete']);
    checks.optional('boolean', { list: terms['list'] });
    checks.optional('string', { author: terms['author'] });
    for (const name of ['read', 'insert', 'update', 'delete']) {
      const isForVisitors = name === 'read' && typeof terms['group'] !== 'string';
      if (terms[name] !== undefined) checkPermission(name, terms[name], isForVisitors);
    }
  } else if (definitions.has(target)) {
    checkNames(terms, ['group', 'reads', 'call', 'accepts', 'returns']);
    const { reads, group } = terms;
    if (reads !== undefined && reads !== 'groups' && reads !== 'all') {
      throw checks.refusal('reads', "'groups' or 'all'", reads);
    }
    if (reads !== undefined && group === undefined) {
      throw new AccessError(
        'invalid-argument',
        'reads needs group: an action without one reads all rows',
      );
    }
    checks.optional('boolean', { returns: terms['returns'] });
    checkPermission('call', terms['call'], false);
    const accepts = terms['accepts'] as Partial<StandardSchema> | undefined;
    if (typeof accepts?.['~standard']?.validate !== 'function') {
      throw checks.refusal('accepts', 'a Standard Schema validator', accepts);
    }
  } else throw checks.refusal('the first argument of allow', 'a collection or an action', target);
  return new Rule(target, terms);
}

export function checkPermission(name: string, given: unknown, isForVisitors: boolean): void {
  const levels = isForVisitors ? LEVELS : LEVELS.slice(1);
  if (typeof given === 'function' || levels.includes(given as Level)) return;
  const [level, test, ...others] = Array.isArray(given) ? (given as unknown[]) : [];
  if (LEVELS.indexOf(level as Level) > 0 && typeof test === 'function' && others.length === 0) {
    return;
  }
  throw checks.refusal(
    name,
    `${levels.map(one => `'${one}'`).join(', ')} or a function, or a pair such as ['writer', function]`,
    given,
  );
}

/** A mistyped `author` or `list` would allow more than was meant. */
export function checkNames(terms: object, known: readonly string[]): void {
  const unknown = Object.keys(terms).find(name => !known.includes(name));
  if (unknown === undefined) return;
  throw new AccessError('invalid-argument', `${unknown} is no rule: expected ${known.join(', ')}`);
}

export type AnyPermission =
  | Level
  | ((call: never) => unknown)
  | readonly [Level, (call: never) => unknown];

/** The least level that a permission needs, and its function if it has one. */
export function termsOf(permission: AnyPermission): readonly [Level, ((call: never) => unknown)?] {
  if (typeof permission === 'string') return [permission];
  return typeof permission === 'function' ? ['reader', permission] : permission;
}
