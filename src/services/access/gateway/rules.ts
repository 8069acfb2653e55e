import type { Tabring } from '../../../index.ts';
import { isRecord } from '../../../kit/checks.ts';
import type { Reporter } from '../../../kit/listeners.ts';
import type { ActionFunction } from '../../collections/index.ts';
import {
  CollectionError,
  isSameValue,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import {
  definitions,
  ringContextOf,
  type OperationContext,
} from '../../collections/remote/gateway-side.ts';
import { AccessError, checks } from '../errors.ts';
import { hasLevel, type Level, type User } from '../protocol/levels.ts';
import {
  checkPermission,
  Rule,
  type ActionRules,
  type CollectionRules,
  type Permission,
} from './allow.ts';
import type { RowRule } from './checked-work.ts';
import { denied } from './failures.ts';
import { warnOfOpenScope } from './open-scopes.ts';

/** The values that a user's rows must have; empty if the user may read all rows. */
export type Fixed = readonly (readonly [field: string, value: string | number | boolean])[];

export type ServedCollection = CollectionRules<StoredRow> & { readonly context: OperationContext };
export type ServedAction = ActionRules<unknown> & { readonly run: ActionFunction<unknown> };
export type PresenceRules = Readonly<Record<string, Permission<unknown>>>;

type AnyPermission = Level | ((call: never) => unknown) | undefined;

export function isInScope(row: StoredRow, scope: Fixed): boolean {
  return scope.every(([field, value]) => row[field] === value);
}

/** The rules of one gateway. Whatever goes wrong in a rule, the answer is no. */
export class Rules {
  readonly #collections = new Map<string, ServedCollection>();
  readonly #actions = new Map<string, Map<number, ServedAction>>();
  readonly #presence: ReadonlyMap<string, Permission<unknown>>;
  readonly #reporter: Reporter;

  constructor(ring: Tabring, rules: readonly Rule[], presence: PresenceRules, reporter: Reporter) {
    if (!Array.isArray(rules) || !rules.every(rule => rule instanceof Rule)) {
      throw checks.refusal('rules', 'an array of the results of allow', rules);
    }
    for (const rule of rules) this.#add(ring, rule);
    this.#presence = new Map(Object.entries(checks.object('presence', presence)));
    for (const [name, rule] of this.#presence) checkPermission(`presence.${name}`, rule, true);
    this.#reporter = reporter;
    for (const served of this.#collections.values()) warnOfOpenScope(served.context, served);
  }

  /** Throws `denied` for a collection without a rule. */
  collection(name: string): ServedCollection {
    const served = this.#collections.get(name);
    if (!served) throw denied();
    return served;
  }

  /** Throws `denied` for an action without a rule, and `outdated` for another version of one. */
  action(group: string, name: string, version: number): ServedAction {
    const versions = this.#actions.get(JSON.stringify([group, name]));
    const served = versions?.get(version);
    if (served) return served;
    if (!versions) throw denied();
    throw new AccessError(
      'outdated',
      'the gateway does not define this version of the action: reload the page',
    );
  }

  /** Null if the user may read no row. */
  scope({ read, context }: ServedCollection, user: User): Fixed | null {
    const result = this.#ask(read, user, {});
    if (typeof result === 'boolean') return result ? [] : null;
    const fields =
      isRecord(result) && Object.getPrototypeOf(result) === Object.prototype
        ? Object.entries(result)
        : [];
    if (fields.length > 0 && fields.every(([, value]) => isScalar(value))) {
      return fields.sort(([a], [b]) => (a < b ? -1 : 1)) as Fixed;
    }
    const text = `the read rule of ${context.name} must return true, false, or fields with strings, numbers or booleans`;
    this.#reporter.reportError(new AccessError('invalid-argument', text));
    return null;
  }

  /** Throws `denied` unless the rule returns true. */
  check(rule: AnyPermission, user: User, call: object): void {
    if (this.#ask(rule, user, call) !== true) throw denied();
  }

  checkPresence(name: string, user: User): void {
    this.check(this.#presence.get(name), user, {});
  }

  /** Throws `denied` at once if no row could make the write allowed. */
  rowRule(served: ServedCollection, write: string, user: User): RowRule {
    const { insert, update, delete: remove, author } = served;
    if (!mayWrite(served, write, user)) throw denied();
    const scope = this.scope(served, user);
    return {
      isVisible: row => scope !== null && isInScope(row, scope),
      taken: () => new CollectionError('duplicate', 'a hidden row has this key'),
      check: (before, after) => {
        if (
          after &&
          author !== undefined &&
          !isSameValue(after[author], before ? before[author] : user.id)
        ) {
          throw denied();
        }
        const changed = Object.keys({ ...before, ...after }).filter(
          field => !isSameValue(before?.[field], after?.[field]),
        );
        this.check(before ? (after ? update : remove) : insert, user, { before, after, changed });
      },
    };
  }

  #ask(rule: AnyPermission, user: User, call: object): unknown {
    if (!mayPass(rule, user)) return false;
    if (typeof rule !== 'function') return true;
    try {
      const { id, level } = user;
      const result = rule(frozen(structuredClone({ ...call, user: { id, level } })) as never);
      if (!(result instanceof Promise)) return result;
      result.catch((error: unknown) => this.#reporter.reportError(error));
      throw new AccessError(
        'invalid-argument',
        'a rule must be synchronous, but has returned a promise',
      );
    } catch (error) {
      this.#reporter.reportError(error);
      return false;
    }
  }

  #add(ring: Tabring, { target, terms }: Rule): void {
    const [context, action] = [ringContextOf(target), definitions.get(target)];
    const title = context?.name ?? `${action?.group.name}.${action?.name}`;
    const refusal = (reason: string): AccessError =>
      new AccessError('invalid-argument', `${title} ${reason}`);
    if ((context?.layout.store ?? action?.store) !== ring) {
      throw refusal('must be opened on the ring that is served');
    }
    if (context) {
      if (this.#collections.has(title)) throw refusal('has two rules: combine them');
      this.#collections.set(title, { ...terms, context });
    } else if (action) {
      const { group, name } = action;
      const key = JSON.stringify([group.name, name]);
      const versions = this.#actions.get(key) ?? new Map<number, ServedAction>();
      if (versions.has(group.version)) throw refusal('has two rules: combine them');
      const run = group.functions[name] as ActionFunction<unknown>;
      this.#actions.set(
        key,
        versions.set(group.version, { ...(terms as ActionRules<unknown>), run }),
      );
    }
  }
}

/** Whether the level of the user leaves a chance. */
export function mayPass(rule: AnyPermission, user: User): boolean {
  return rule !== undefined && hasLevel(user, typeof rule === 'function' ? 'reader' : rule);
}

/** Whether the level of the user leaves a chance for a write with this name. */
export function mayWrite(served: ServedCollection, write: string, user: User): boolean {
  const names = (['insert', 'update', 'delete'] as const).filter(
    name => name === write || (write === 'put' && name !== 'delete'),
  );
  return names.some(name => mayPass(served[name], user));
}

function isScalar(value: unknown): boolean {
  return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
}

/** Bytes cannot be frozen. They are copies, too. */
function frozen<T>(value: T): T {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return value;
  for (const member of Object.values(value)) frozen(member);
  return Object.freeze(value);
}
