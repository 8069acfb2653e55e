import { isSameValue } from '../../../../../kit/same-value.ts';
import { CollectionError } from '../../../model/errors.ts';
import type { OutboxState, PendingAction, RejectedAction } from '../disk/contract.ts';
import { errorOf, failureOf } from '../disk/failures.ts';
import type { Mirror } from './mirror.ts';
import { idOf, type Action, type Rejection } from '../disk/records.ts';
import { rowKey, type StoredRow } from '../../../model/index-entry.ts';
import type { Table } from '../copy/table.ts';
import { conflictsOf } from './field-conflicts.ts';
import { isConflict } from './joined-edits.ts';

/** Builds snapshots of the outbox on demand. What has not changed keeps its identity. */
export class OutboxStates {
  readonly #pending = new WeakMap<Action, PendingAction>();
  /** The pending actions whose last run on the local rows has failed. */
  readonly #failing = new WeakMap<Action, PendingAction>();
  readonly #rejected = new WeakMap<Rejection, RejectedAction>();
  readonly #unknown = new WeakMap<Action, Error>();
  /** The committed row from which the `conflicts` of each rejection were made. */
  readonly #compared = new WeakMap<Rejection, StoredRow | undefined>();
  readonly #tables: ReadonlyMap<string, Table>;
  #last: OutboxState | undefined;

  constructor(tables: ReadonlyMap<string, Table>) {
    this.#tables = tables;
  }

  of(mirror: Mirror, others: Omit<OutboxState, 'pending' | 'rejected'>): OutboxState {
    const { actions, waiting, fresh, rejected } = mirror;
    const last = this.#last;
    const pending = [...actions, ...waiting, ...fresh.keys()].map(action =>
      this.#describePending(action, mirror),
    );
    const described = rejected.map(each => this.#describeRejected(each));
    const next: OutboxState = {
      ...others,
      pending: unlessSame(pending, last?.pending),
      rejected: unlessSame(described, last?.rejected),
    };
    const fields = Object.keys({ ...last, ...next }) as (keyof OutboxState)[];
    this.#last = last && fields.every(field => next[field] === last[field]) ? last : next;
    return this.#last;
  }

  /** The error of an outbox whose first action this page does not define. */
  unknown(action: Action): Error {
    const { group, name, version } = action;
    const text = `this page does not define version ${version} of the pending action ${group}.${name}: open a page that does, or cancel it`;
    const known = this.#unknown.get(action) ?? new CollectionError('outdated', text);
    this.#unknown.set(action, known);
    return known;
  }

  #describe(action: Action): PendingAction {
    const { group, name, args, atMs } = action;
    const known = this.#pending.get(action) ?? {
      id: idOf(action),
      name: `${group}.${name}`,
      args: structuredClone(args),
      atMs,
    };
    this.#pending.set(action, known);
    return known;
  }

  #describePending(action: Action, mirror: Mirror): PendingAction {
    const known = this.#failing.get(action);
    const warning = mirror.warningOf(action);
    // While the actions run again, some have no run yet.
    if (!warning && known && !mirror.isSteady) return known;
    if (!warning) {
      this.#failing.delete(action);
      return this.#describe(action);
    }

    const failure = failureOf(warning.error);
    if (known && isSameValue(failureOf(known.localError), failure)) return known;

    const described = { ...this.#describe(action), localError: errorOf(failure) };
    this.#failing.set(action, described);
    return described;
  }

  #describeRejected(rejection: Rejection): RejectedAction {
    const { action, failure } = rejection;
    const table = this.#tables.get(action.group);
    const id = isConflict(rejection) ? action.expected?.id : undefined;
    const row = id === undefined ? undefined : table?.row(rowKey(id), /* isOptimistic */ false);

    const known = this.#rejected.get(rejection);
    if (known && this.#compared.get(rejection) === row) return known;

    const described = {
      ...this.#describe(action),
      error: known?.error ?? errorOf(failure),
      ...(id !== undefined && { conflicts: conflictsOf(action, table) }),
    };
    this.#rejected.set(rejection, described);
    this.#compared.set(rejection, row);
    return described;
  }
}

/** The former list, if it has the same members. */
function unlessSame<T>(list: readonly T[], former: readonly T[] | undefined): readonly T[] {
  const isSame = former?.length === list.length && list.every((each, at) => each === former[at]);
  return isSame ? former : list;
}
