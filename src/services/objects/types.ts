import type { StandardSchema } from '../collections/index.ts';
import type { Value } from '../../index.ts';

declare const REFERS_TO: unique symbol;
declare const STANDS_FOR: unique symbol;

/** An instance of any subclass of `RingObject`. */
export interface AnyObject {
  readonly state: unknown;
}

/** The type of an object's state. */
export type StateOf<T extends AnyObject> = T['state'];

/** Names an object. Plain data: it can be kept in state, passed to methods and stored in the ring. */
export type Ref<T = AnyObject> = {
  /** The `static type` of the object's class. */
  readonly type: string;
  readonly name: string;
  /** If present, the ref does not reach a later object of the same name, and gets `deleted`. */
  readonly birth?: string;
  readonly [REFERS_TO]?: T;
};

/** The part of a proxy's type that says which class it stands for. */
export interface Handle<T = AnyObject> {
  readonly [STANDS_FOR]: T;
}

/** An object, given by its ref or by a proxy. */
export type Target<T = AnyObject> = Ref<T> | Handle<T>;

/** The members of `RingObject` and its hooks. They cannot be called from outside. */
type ReservedName =
  | 'activate'
  | 'alarm'
  | 'alarmMs'
  | 'destroy'
  | 'emit'
  | 'in'
  | 'nowMs'
  | 'parts'
  | 'ports'
  | 'post'
  | 'ref'
  | 'setAlarm'
  | 'state'
  | 'then'
  | 'tx';

/** The names of the methods that can be called through a proxy. */
export type MethodName<T> = {
  [K in Exclude<keyof T & string, ReservedName>]: T[K] extends (...args: never) => void ? K : never;
}[Exclude<keyof T & string, ReservedName>];

/** What may be passed for a parameter of type `A`: a proxy may stand wherever a ref is expected. */
export type Sendable<A> = Value extends A
  ? A
  : A extends string | number | boolean | null | undefined | Uint8Array
    ? A
    : typeof REFERS_TO extends keyof A
      ? A extends Ref<infer T>
        ? Target<T>
        : A
      : { readonly [K in keyof A]: Sendable<A[K]> };

type ParametersOf<F> = F extends (...args: infer P) => unknown ? P : never;
type ReplyOf<F> = F extends (...args: never) => infer R ? Awaited<R> : never;
type Arguments<P extends unknown[]> = { [I in keyof P]: Sendable<P[I]> };
type PendingArguments<P extends unknown[]> = {
  [I in keyof P]: Sendable<P[I]> | PromiseLike<Sendable<P[I]>>;
};

/** A proxy: the object's methods, each returning a promise. An argument may be a pending reply. */
export type Remote<T> = Handle<T> & {
  readonly [K in MethodName<T>]: (
    ...args: PendingArguments<ParametersOf<T[K]>>
  ) => Promise<ReplyOf<T[K]>>;
};

/** The methods of an object within a transaction. Await each call. */
export type InTransaction<T> = {
  readonly [K in MethodName<T>]: (...args: Arguments<ParametersOf<T[K]>>) => Promise<ReplyOf<T[K]>>;
};

/** The methods of an object as posts: they run later, and return nothing. */
export type Posts<T> = {
  readonly [K in MethodName<T>]: (...args: Arguments<ParametersOf<T[K]>>) => void;
};

/** Whether an object stays with its host, or moves to each tab that calls it. */
export type Placement = 'stationary' | 'mobile';

/** What a tab says about itself, such as `{ zone: 'office' }`. */
export type Attributes = { readonly [name: string]: string | number | boolean };

/** Matches attributes that have all these values. An array lists alternatives. */
export type Where = {
  readonly [name: string]: Attributes[string] | readonly Attributes[string][];
};

/** A subclass of `RingObject`, with its static members. */
export interface ObjectClass<T extends AnyObject = AnyObject> {
  new (): T;
  /** Names the class in the ring: 1 to 64 letters, digits, `_`, `.` or `-`. */
  readonly type: string;
  /** Returns the state of a new object. Default: `{}`. */
  readonly create?: () => unknown;
  /** A positive integer. Default 1. */
  readonly version?: number;
  /** For each older version, converts its state to that of the next version. */
  readonly migrate?: { readonly [fromVersion: number]: (old: never) => unknown };
  /** The oldest version that may run an object after this one has. Default: `version`. */
  readonly compatibleFrom?: number;
  /** The methods that change nothing. They run in the calling tab, without a host. */
  readonly reads?: readonly string[];
  /** For a method, a Standard Schema of the array of its arguments. */
  readonly accepts?: { readonly [method: string]: StandardSchema };
  /** `'stationary'` (default) or `'mobile'`. */
  readonly placement?: string;
  /** Which tabs may host it, by the attributes of their offers. */
  readonly needs?: Where | ((offer: Attributes) => boolean);
  /** Deletes an object that no tab has changed, watched or kept for this long. At least 1,000. */
  readonly leaseMs?: number;
  /** The objects that it needs, by port name. A port accepts that class and its subclasses. */
  readonly ports?: { readonly [port: string]: ObjectClass };
  /** Combines the states of an object that was created in two networks, when they merge. */
  readonly merge?: (state: never, other: never) => unknown;
}
