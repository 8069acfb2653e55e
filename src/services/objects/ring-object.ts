import type { Transaction } from '../../index.ts';
import { invalid } from './errors.ts';
import type { Space } from './space-types.ts';
import type { AnyObject, InTransaction, Posts, Ref, Target } from './types.ts';

/** The argument of `activate`. */
export interface Activation {
  /** Fires when this tab learns that it is no longer the host, or the object is deleted. */
  readonly signal: AbortSignal;
  /** Grows with each host. Two activations may overlap briefly: use it as a fencing token. */
  readonly epoch: number;
  /** The host's space. Change the object by calls: `space.get(this.ref)`. */
  readonly space: Space;
}

/** Options of `RingObject.post`. */
export interface PostOptions {
  /** The name of a variable that is bound to the post's reply or error. */
  readonly bind?: string;
}

/** What one run of a method can reach. */
export interface MethodContext {
  state: unknown;
  readonly ref: Ref;
  readonly ports: object;
  readonly parts: { readonly [name: string]: Ref };
  readonly tx: Transaction;
  readonly nowMs: number;
  readonly alarmMs: number | null;
  in(target: Target): object;
  post(target: Target, options: PostOptions): object;
  setAlarm(atMs: number | null): void;
  emit(event: unknown): void;
  destroy(): void;
}

const contexts = new WeakMap<object, MethodContext>();

/** Makes an instance for one run of a method. */
export function instantiate<T extends object>(Class: new () => T, context: MethodContext): T {
  const instance = new Class();
  contexts.set(instance, context);
  return instance;
}

function contextOf(instance: object): MethodContext {
  const context = contexts.get(instance);
  if (context) return context;
  throw invalid('a RingObject works only inside its methods; call them through space.get');
}

/**
 * The base class of durable objects; see `ObjectClass` for the static members.
 *
 * Each call is a transaction, and runs on a new instance. A method may run more than once, so it
 * must reach the outside only through the members of this class. If it throws, nothing changes.
 *
 * Two methods are hooks. `alarm()` runs at the time of `setAlarm`. `activate(activation)` runs in
 * each new host and may have outside effects; its class has a host whenever a tab can run it.
 */
export abstract class RingObject<
  State = Record<string, unknown>,
  Ports = Record<string, AnyObject>,
> {
  /** The state: plain data of at most 256 KiB. Change it in place, or assign it. */
  get state(): State {
    return contextOf(this).state as State;
  }

  set state(state: State) {
    contextOf(this).state = state;
  }

  /** The ref of this object. `ref.name` is its name. */
  get ref(): Ref<this> {
    return contextOf(this).ref as Ref<this>;
  }

  /** The refs that `static ports` are bound to. Reading an unbound port throws `unbound`. */
  get ports(): { readonly [P in keyof Ports]: Ref<Ports[P]> } {
    return contextOf(this).ports as { readonly [P in keyof Ports]: Ref<Ports[P]> };
  }

  /** The parts of this composite, by name. */
  get parts(): { readonly [name: string]: Ref } {
    return contextOf(this).parts;
  }

  /** The transaction of this call, for keys, collections and queues. The call then commits alone. */
  get tx(): Transaction {
    return contextOf(this).tx;
  }

  /** The ring's shared time, in ms since the epoch. */
  get nowMs(): number {
    return contextOf(this).nowMs;
  }

  /** When the alarm is due; null if none is set. */
  get alarmMs(): number | null {
    return contextOf(this).alarmMs;
  }

  /** Runs methods of another object here, in this transaction. A call that fails without being awaited fails this method. */
  in<T extends AnyObject>(target: Target<T>): InTransaction<T> {
    return contextOf(this).in(target) as InTransaction<T>;
  }

  /** Calls methods of an object after this call has committed: once, and in order. */
  post<T extends AnyObject>(target: Target<T>, options: PostOptions = {}): Posts<T> {
    return contextOf(this).post(target, options) as Posts<T>;
  }

  /**
   * Runs `alarm()` once at this shared time, in ms since the epoch. Replaces the alarm; null removes it. An alarm that
   * throws is reported, and retried six times.
   */
  setAlarm(atMs: number | null): void {
    contextOf(this).setAlarm(atMs);
  }

  /** Sends a value to the object's watchers when this call commits. */
  emit(event: unknown): void {
    contextOf(this).emit(event);
  }

  /** Deletes the object when the method returns. Its posts are still delivered. */
  destroy(): void {
    contextOf(this).destroy();
  }
}
