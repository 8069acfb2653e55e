import { CollectionError } from '../../../model/errors.ts';
import type { OutboxState, PendingAction, RejectedAction } from '../disk/contract.ts';
import { errorOf } from '../disk/failures.ts';
import type { Mirror } from './mirror.ts';
import { idOf, type Action, type Rejection } from '../disk/records.ts';

/** Builds snapshots of the outbox on demand. What has not changed keeps its identity. */
export class OutboxStates {
  readonly #pending = new WeakMap<Action, PendingAction>();
  readonly #rejected = new WeakMap<Rejection, RejectedAction>();
  readonly #unknown = new WeakMap<Action, Error>();
  #rejections: readonly Rejection[] | undefined;
  #last: OutboxState | undefined;

  of(
    { actions, waiting, fresh, rejected }: Mirror,
    others: Omit<OutboxState, 'pending' | 'rejected'>,
  ): OutboxState {
    const last = this.#last;
    const pending = [...actions, ...waiting, ...fresh.keys()].map(action => this.#describe(action));
    const isSame =
      last?.pending.length === pending.length &&
      pending.every((each, at) => each === last.pending[at]);
    const next: OutboxState = {
      ...others,
      pending: isSame ? last.pending : pending,
      rejected:
        last && rejected === this.#rejections
          ? last.rejected
          : rejected.map(each => this.#describeRejected(each)),
    };
    this.#rejections = rejected;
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

  #describeRejected(rejection: Rejection): RejectedAction {
    const known = this.#rejected.get(rejection) ?? {
      ...this.#describe(rejection.action),
      error: errorOf(rejection.failure),
    };
    this.#rejected.set(rejection, known);
    return known;
  }
}
