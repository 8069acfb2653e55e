import type { Closable, Closing, PeerId, Tabring, Transaction, Value } from '../../index.ts';
import type { ErrorData } from './errors.ts';
import type {
  AnyObject,
  Attributes,
  InTransaction,
  ObjectClass,
  Placement,
  Ref,
  Remote,
  Sendable,
  StateOf,
  Target,
  Where,
} from './types.ts';

/** Options of `objects`. */
export interface SpaceOptions {
  /** The classes that this tab calls or hosts. */
  readonly classes?: readonly ObjectClass[];
  /** Which of them it offers to host: all (default), none, or those listed. */
  readonly host?: boolean | readonly ObjectClass[];
  /** Describes this tab to `find` and to `static needs`. At most 1 KiB. */
  readonly offer?: Attributes;
  /** How many objects of this host may share a transaction, 1 to 32. Default 32. */
  readonly objectsPerCommit?: number;
  /** Gets background errors, such as those of a migration or a listener. Default: `reportError`. */
  readonly onError?: (error: unknown) => void;
}

/** Cancellation and deadline of an operation. */
export interface WaitOptions {
  /** Ends the wait. A call that was already sent then ends with `outcome-unknown`. */
  readonly signal?: AbortSignal;
  /** The deadline, in ms. Default 30,000. */
  readonly timeoutMs?: number;
}

/** Options of `Space.with`. */
export interface ObjectCallOptions extends WaitOptions {
  /** A later call with this id gets the first one's reply and does not run, from any tab. */
  readonly id?: string;
  /** With `'local'`, a read uses the copy that `observe` keeps, which may be stale. */
  readonly consistency?: 'linearizable' | 'local';
}

/** Options of `Space.create`. */
export interface CreateOptions extends WaitOptions {
  /** Gives a new object to the less loaded of two offers, even if this tab could host it. */
  readonly balance?: boolean;
}

/**
 * Whether an object can be called. `deleted` is permanent for a ticket; for a name it lasts until a
 * call creates the object again. A space that is closed reports `unreachable`.
 */
export type Fault = 'ok' | 'unreachable' | 'no-host' | 'deleted';

/** An object at one commit. */
export interface ObjectView<State = unknown> {
  /** The state; that of `static create` while the object does not exist. Do not change it. */
  readonly state: State;
  /** False before the first changing call, and after deletion. */
  readonly exists: boolean;
  /** Grows with every commit. */
  readonly revision: number;
  /** The tab that last claimed the object. It may have closed since. */
  readonly host: PeerId | null;
  /** Counts the hosts. */
  readonly epoch: number;
  /** The version of the stored state. */
  readonly version: number;
}

/** Called with the current view of an object, and again when its state or its host changes. */
export type Observer<State = unknown> = (view: ObjectView<State>) => void;

/** The listeners of `Space.on`, by type. */
export interface ObjectEvents {
  /** Called with each value of `this.emit`. Events are missed while this tab is disconnected. */
  readonly event: (event: Value) => void;
  /** Called with the first known fault state, and with each change. */
  readonly fault: (fault: Fault) => void;
  /** Called when a merge of two networks has set a state aside; see `Inspection.conflicts`. */
  readonly conflict: () => void;
}

/** The callbacks of `Space.watch`. */
export interface Watcher<State = unknown> extends Partial<ObjectEvents> {
  readonly change?: Observer<State>;
}

/** The result of `Space.inspect`. */
export interface Inspection<State = unknown> extends ObjectView<State> {
  readonly ref: Ref;
  readonly isDeleted: boolean;
  /** The oldest version of the class that may run the object. */
  readonly oldestVersion: number;
  readonly placement: Placement;
  readonly isPinned: boolean;
  /** Whether the object or one of its composites is frozen. */
  readonly isFrozen: boolean;
  /** When its alarm is due, in ms since the epoch. */
  readonly alarmMs: number | null;
  /** The bound ports. */
  readonly ports: { readonly [port: string]: Ref };
  readonly parts: { readonly [name: string]: Ref };
  /** The objects that have it as a part. */
  readonly composites: readonly Ref[];
  /** The number of posts that wait. */
  readonly backlog: number;
  /** States from other networks that could not be merged. */
  readonly conflicts: readonly Value[];
}

/** Collects the steps of `Space.reconfigure`. Each creates the objects that it changes. */
export interface Reconfiguration {
  /** Creates the object, unless it exists. */
  create(target: Target): void;
  /** Deletes the object, and its parts that are in no other composite. */
  delete(target: Target): void;
  /** Binds a port of `static ports`, replacing its binding. */
  bind(owner: Target, port: string, target: Target): void;
  unbind(owner: Target, port: string): void;
  /** Adds a part. The name must be free. */
  add(composite: Target, name: string, part: Target): void;
  /** Removes a part from the composite. The part itself stays. */
  remove(composite: Target, name: string): void;
  /** Makes calls and posts to the object and its parts wait. Reads go on. */
  freeze(target: Target): void;
  thaw(target: Target): void;
  /** Replaces the state with one of this tab's version of the class. */
  setState<T extends AnyObject>(target: Target<T>, state: NoInfer<Sendable<StateOf<T>>>): void;
}

/** A tab that offers to host a class. */
export interface Offer {
  readonly peer: PeerId;
  readonly attributes: Attributes;
  /** Its version of the class. */
  readonly version: number;
  /** The objects that it hosts, plus the calls that wait there. */
  readonly load: number;
}

/** An object that this tab hosts. */
export interface HostedObject {
  readonly ref: Ref;
  readonly epoch: number;
  readonly isPinned: boolean;
  /** The number of calls that wait. */
  readonly waiting: number;
  /** The calls that this tab has committed, by calling peer. The counts only grow. */
  readonly calls: { readonly [peer: string]: number };
}

/** Selects a page of `Space.list` or `DeadLetters.list`. */
export interface ListOptions extends WaitOptions {
  /** Continues after this name or id. */
  readonly after?: string;
  /** 1 to 1,000. Default 1,000. */
  readonly limit?: number;
}

/** A post or an alarm that failed. */
export interface DeadLetter {
  readonly id: string;
  readonly target: Ref;
  /** The method; `'alarm'` for an alarm. */
  readonly method: string;
  readonly args: readonly (Value | undefined)[];
  readonly error: ErrorData;
  /** When it failed, in ms since the epoch. */
  readonly atMs: number;
}

/** The dead letters of one class. */
export interface DeadLetters {
  /** Oldest first. */
  list(options?: ListOptions): Promise<DeadLetter[]>;
  /** Posts it again. Resolves to false if there is no such letter. */
  retry(id: string, options?: WaitOptions): Promise<boolean>;
  /** Removes it. Resolves to false if there is no such letter. */
  discard(id: string, options?: WaitOptions): Promise<boolean>;
}

/** A dataflow variable: bound once, and awaited in any tab. */
export interface Variable<T = Value> {
  readonly name: string;
  /** Binds it. Rejects with `already-bound` if it has another value. */
  bind(value: Sendable<T>, options?: WaitOptions): Promise<void>;
  /** Waits until it is bound, by default without a deadline. Rejects if a post bound its error. */
  value(options?: WaitOptions): Promise<T>;
  /** Frees its storage. It can then be bound again. */
  delete(options?: WaitOptions): Promise<void>;
}

/**
 * The objects of a ring, as one tab sees them. Calls of methods reject with the method's error or
 * an `ObjectsError`. The other operations can also reject with a `TabringError`, as transactions do.
 */
export interface Space extends Closable {
  readonly ring: Tabring;
  /** Whether this tab accepts further objects. */
  readonly isOffering: boolean;
  /** The attributes of this tab's offer. */
  readonly offer: Attributes;

  /** A proxy of the object with this name, of at most 256 bytes. The first changing call creates it. */
  get<T extends AnyObject>(Class: ObjectClass<T>, name: string): Remote<T>;
  /** A proxy for a ref. Equal refs give the same proxy. */
  get<T extends AnyObject>(target: Target<T>): Remote<T>;
  /** A proxy whose calls have these options. They stay in order with this tab's other calls. */
  with<T extends AnyObject>(target: Target<T>, options: ObjectCallOptions): Remote<T>;
  /** Runs methods in this tab, as part of the transaction. */
  in<T extends AnyObject>(tx: Transaction, target: Target<T>): InTransaction<T>;
  /** Creates the object unless it exists, and gives it a host. That starts a standing object. */
  create(target: Target, options?: CreateOptions): Promise<void>;
  /** Deletes the object, and its parts that are in no other composite. */
  delete(target: Target, options?: WaitOptions): Promise<void>;
  /** The refs of existing objects of a class, sorted by name. */
  list<T extends AnyObject>(
    Class: ObjectClass<T>,
    options?: ListOptions & { readonly prefix?: string },
  ): Promise<Ref<T>[]>;
  /** Reads everything that is stored about the object. Needs no host, and creates nothing. */
  inspect<T extends AnyObject>(
    target: Target<T>,
    options?: WaitOptions,
  ): Promise<Inspection<StateOf<T>>>;
  /** Follows the object's state and host, and renews its lease. Returns an unsubscribe function. */
  observe<T extends AnyObject>(target: Target<T>, observer: Observer<StateOf<T>>): () => void;
  /** Listens to the object, and renews its lease. Returns an unsubscribe function. */
  on<Type extends keyof ObjectEvents>(
    target: Target,
    type: Type,
    listener: ObjectEvents[Type],
  ): () => void;
  /** `observe` and `on` in one call. */
  watch<T extends AnyObject>(target: Target<T>, watcher: Watcher<StateOf<T>>): () => void;
  /** Renews the object's lease until the returned function is called. */
  keep(target: Target): () => void;

  /** An ASCII text that names this object and no later one. Creates the object if necessary. */
  ticket(target: Target, options?: WaitOptions): Promise<string>;
  /** The proxy for a ticket. Throws `invalid-argument` unless it is a ticket of this class. */
  take<T extends AnyObject>(Class: ObjectClass<T>, ticket: string): Remote<T>;
  /** The dataflow variable with this name. */
  variable<T = Value>(name: string): Variable<T>;
  /** The posts and alarms for objects of this class that failed. */
  deadLetters(Class: ObjectClass): DeadLetters;
  /** Commits all steps together, or none. The function runs once. */
  reconfigure(describe: (steps: Reconfiguration) => void, options?: WaitOptions): Promise<void>;

  /** Makes `peer` the host, in a new epoch. Rejects with `pinned`, or `no-host` if it cannot host. */
  move(target: Target, peer: PeerId, options?: WaitOptions): Promise<void>;
  /** Stops all moves of the object but failover. */
  pin(target: Target, options?: WaitOptions): Promise<void>;
  unpin(target: Target, options?: WaitOptions): Promise<void>;
  /** Overrides `static placement` for one object; null restores it. */
  setPlacement(target: Target, placement: Placement | null, options?: WaitOptions): Promise<void>;
  /** Asks all tabs. Resolves to the best eight offers: newest version first, then least load. */
  find(Class: ObjectClass, where?: Where, options?: WaitOptions): Promise<Offer[]>;
  /** The objects that this tab hosts, as far as it knows. */
  hosted(): HostedObject[];

  /** The registered class with this `static type`. */
  classOf(type: string): ObjectClass | undefined;
  /**
   * Adds a class, or replaces one by another version. `host` defaults to that of the space. The tab
   * gives up the objects that it can no longer host.
   */
  register(Class: ObjectClass, options?: { readonly host?: boolean }): void;
  /** Replaces the attributes of this tab's offer. */
  setOffer(attributes: Attributes): void;
  /**
   * Accepts no further objects, and hands over those that it hosts. Pinned objects stay, as do those
   * that no other tab can host. Only each handover has a default deadline.
   */
  withdraw(options?: WaitOptions): Promise<{ readonly moved: number; readonly kept: number }>;
  /** Undoes `withdraw`. Objects that were handed over do not return. */
  restore(): void;
  /** Stops hosting and watching, and rejects waiting calls. `objects` can then be called again. */
  close(): Closing;
}
