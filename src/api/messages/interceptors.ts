import type { PeerId } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';

/** A request to a handler: `out` at the tab that sends it, `in` at the tab that answers it. */
export interface InterceptedRequest {
  readonly direction: 'out' | 'in';
  /** The other peer: the receiver if `out`, the requester if `in`. */
  readonly peer: PeerId;
  /** The name of the handler; undefined for the unnamed one. */
  readonly handler: string | undefined;
  readonly payload: Value;
}

/** A message of the application: `out` at the tab that sends it, `in` at a tab that receives it. */
export interface InterceptedMessage {
  readonly direction: 'out' | 'in';
  readonly kind: 'send' | 'broadcast' | 'publish';
  /**
   * The receiver of a `send`, or the sender of an incoming message; undefined for an outgoing broadcast or
   * publication.
   */
  readonly peer: PeerId | undefined;
  /** The name of the group, if the message is a publication. */
  readonly group: string | undefined;
  readonly payload: Value;
}

/** Continues with the call, with `changes` applied if given. May be called several times, or not at all. */
export type Next<Call, Result> = (
  changes?: Partial<Omit<Call, 'direction' | 'kind'>>,
) => Promise<Result>;

/** Intercepts requests and messages: see `Tabring.intercept`. */
export interface Interceptor {
  /** Returns the reply: that of `next`, or another one. */
  request?(
    request: InterceptedRequest,
    next: Next<InterceptedRequest, Value>,
  ): Value | Promise<Value>;
  /** A message that is not passed to `next` is dropped. */
  message?(message: InterceptedMessage, next: Next<InterceptedMessage, void>): void | Promise<void>;
}

type Around<Call, Result> = (call: Call, next: Next<Call, Result>) => Result | Promise<Result>;

/** The request interceptors as of now: those added or removed later do not affect a call under way. */
export function requestsOf(all: readonly Interceptor[]): NonNullable<Interceptor['request']>[] {
  return all.flatMap(({ request }) => request ?? []);
}

export function messagesOf(all: readonly Interceptor[]): NonNullable<Interceptor['message']>[] {
  return all.flatMap(({ message }) => message ?? []);
}

/** Runs the interceptors of a call from the outside in: the first sees the call first, and its result last. */
export async function runThrough<Call extends object, Result>(
  [first, ...others]: readonly Around<Call, Result>[],
  call: Call,
  goOn: (call: Call) => Result | Promise<Result>,
): Promise<Result> {
  if (!first) return goOn(call);
  return first(call, changes => {
    const result = runThrough(others, { ...call, ...changes }, goOn);
    result.catch(() => undefined); // An interceptor that does not await `next` need not handle its rejection.
    return result;
  });
}
