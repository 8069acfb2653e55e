import { isTransient } from '../../../kit/errors.ts';
import { checkAwaited } from '../../../kit/unawaited.ts';
import { TabringError, type Transaction } from '../../../index.ts';
import { packArguments } from '../arguments.ts';
import type { ClassInfo } from '../classes.ts';
import { invalid, ObjectsError } from '../errors.ts';
import { LIMITS } from '../limits.ts';
import { methodProxy } from '../proxy.ts';
import { byName, keyOf } from '../refs.ts';
import { isWaiting, type Slot } from '../rows.ts';
import type { Ref } from '../types.ts';
import type { Packed } from '../values.ts';
import { Assembly } from './components.ts';
import { countedTransaction } from './counted-transaction.ts';
import { checkReaches } from './directory.ts';
import { Frame, tooSlow, withinLimit, type Reach } from './frame.ts';
import { Nested } from './nested.ts';
import { checkVersion, type Workspace } from './workspace.ts';
import type { Outgoing } from './write-object.ts';

export interface Invocation {
  readonly ref: Ref;
  readonly method: string;
  readonly args: readonly Slot[];
  /** Runs the hook `alarm`, which callers cannot name. The retry of a dead letter leaves the object's alarm in place. */
  readonly alarm?: 'due' | 'deadLetter' | undefined;
}

export type Outcome =
  | { readonly type: 'returned'; readonly reply: Slot }
  /** With `hasWritten`, the transaction has writes of the method and must not commit. */
  | { readonly type: 'threw'; readonly error: unknown; readonly hasWritten: boolean }
  /** It has reached a frozen object. */
  | { readonly type: 'frozen'; readonly error: ObjectsError; readonly hasWritten: boolean }
  /** It has asked for `tx`, which it may not use in this transaction. */
  | { readonly type: 'needsTransaction'; readonly error: Error; readonly hasWritten: false };

/** A method did not finish because the ring was slow or away. It has changed nothing. */
export class RingDelayError extends TabringError {}

/** Why a call cannot succeed, even if its method catches the error. */
type Doom = {
  readonly type: 'threw' | 'frozen' | 'needsTransaction' | 'ring';
  readonly error: unknown;
};

/** The methods that are running around a call, and whether one of them is a read. */
type Callers = { readonly keys: readonly string[]; readonly isReadOnly: boolean };

/**
 * One call in a workspace, with the calls that it makes through `in`. A method that throws leaves
 * no change in the workspace.
 */
export class Execution {
  hasUsedTransaction = false;
  readonly #workspace: Workspace;
  readonly #assembly: Assembly;
  readonly #mayUseTransaction: boolean;
  #transaction: Transaction | null = null;
  #doom: Doom | null = null;
  #readOnlyDepth = 0;
  #writeCount = 0;
  #openReads = 0;
  #readMs = 0;
  #postCount = 0;
  #postBytes = 0;
  #isOver = false;

  constructor(workspace: Workspace, mayUseTransaction: boolean) {
    this.#workspace = workspace;
    this.#assembly = new Assembly(workspace);
    this.#mayUseTransaction = mayUseTransaction;
  }

  /** Rejects only if the ring has failed; the transaction must then end. */
  async run(invocation: Invocation): Promise<Outcome> {
    const rollBack = this.#workspace.savepoint();
    const invoke = (): Promise<Slot> => this.#invoke(invocation, { keys: [], isReadOnly: false });
    try {
      const reply = await withinLimit(this.#workspace.tab, invoke, () =>
        this.#onTimeout(invocation),
      );
      if (this.#transaction) checkAwaited(this.#transaction);
      if (!this.#doom) return { type: 'returned', reply };
    } catch (error) {
      // A collection, for example, also uses the ring outside the transaction.
      this.#doom ??=
        isTransient(error) && error.code !== 'busy'
          ? { type: 'ring', error: new RingDelayError('timeout', error.message, { cause: error }) }
          : { type: 'threw', error };
    } finally {
      this.#isOver = true;
    }
    rollBack();
    const { type, error } = this.#doom;
    if (type === 'ring') throw error;
    return { type, error, hasWritten: this.#writeCount > 0 } as Outcome;
  }

  #onTimeout({ ref, method }: Invocation): Error {
    const error = tooSlow(ref, method);
    const isRingSlow = this.#openReads > 0 || this.#readMs > LIMITS.methodMs / 2;
    if (isRingSlow) {
      this.#doom ??= { type: 'ring', error: new RingDelayError('timeout', error.message) };
    }
    return error;
  }

  async #invoke(invocation: Invocation, callers: Callers): Promise<Slot> {
    const { ref, method, args, alarm } = invocation;
    const workspace = this.#workspace;
    const info = workspace.tab.classes.get(ref.type);
    if (!alarm) info.checkMethod(method);
    const isReadOnly = callers.isReadOnly || info.reads.has(method);
    const stored = await this.#read(() => this.#load(ref));
    const found = workspace.head(ref);
    checkVersion(ref, found, info);
    if (found && isWaiting(found) && !isReadOnly) {
      throw this.#doomed('frozen', new ObjectsError('frozen', `${keyOf(ref)} is frozen`));
    }
    const state = info.stateFrom(stored);
    if (alarm === 'due') workspace.change(ref, { head: { alarmMs: null } });
    const head = isReadOnly ? found : workspace.conceive(ref);
    const nested = new Nested();
    const reach = this.#reach(nested, { keys: [...callers.keys, keyOf(ref)], isReadOnly });
    const frame = new Frame(workspace.tab, { info, ref, head, state, isReadOnly }, reach);
    let returned: unknown;
    this.#readOnlyDepth += Number(isReadOnly);
    try {
      returned = await frame.call(method, args);
    } finally {
      await nested.end(workspace.tab.environment);
      this.#readOnlyDepth -= Number(isReadOnly);
    }
    if (nested.failure) throw nested.failure.error;
    const { reply, state: changed } = frame.finish(method, returned);
    const isCurrent = stored !== null && stored.version >= info.version;
    if (!isReadOnly) {
      await this.#apply(frame, info, changed ?? (isCurrent ? null : info.packState(state)));
    }
    return reply;
  }

  /** Adds the effects of a method that has returned to the workspace. */
  async #apply(frame: Frame, info: ClassInfo, state: Packed | null): Promise<void> {
    const workspace = this.#workspace;
    const ref = byName(frame.ref);
    for (const { target, bytes } of frame.posts) {
      await this.#read(() => workspace.tab.backlogs.admit(target, bytes));
    }
    this.#checkRunning();
    // A method that it called may have deleted this object with its composite.
    if (workspace.head(ref)?.status !== 'deleted') {
      await workspace.enliven(ref, info, state);
      workspace.change(ref, { head: { alarmMs: frame.alarmMs, touchedMs: frame.nowMs } });
    }
    workspace.change(ref, { events: frame.events, posts: frame.posts });
    if (frame.isDestroyed) await this.#read(() => this.#assembly.destroy(ref));
  }

  async #load(ref: Ref): ReturnType<Workspace['state']> {
    this.#assembly.touch(ref);
    await checkReaches(this.#workspace.tab, ref, await this.#workspace.open(ref));
    return this.#workspace.state(ref);
  }

  #reach(nested: Nested, callers: Callers): Reach {
    return {
      tx: () => this.#tx(),
      onPost: outgoing => this.#countPost(outgoing),
      in: ref =>
        methodProxy(ref, this.#workspace.tab.classes.get(ref.type), (method, given) =>
          nested.add(() => {
            const { slots } = packArguments(method, given);
            checkNoCycle(callers, ref);
            return () => this.#invokeNested({ ref, method, args: slots }, callers);
          }),
        ),
    };
  }

  async #invokeNested(invocation: Invocation, callers: Callers): Promise<unknown> {
    this.#checkRunning();
    const rollBack = this.#workspace.savepoint();
    const writeCount = this.#writeCount;
    try {
      return (await this.#invoke(invocation, callers)).value;
    } catch (error) {
      // After the end, the workspace belongs to later calls.
      if (!this.#isOver) rollBack();
      throw this.#writeCount > writeCount ? this.#doomed('threw', error) : error;
    }
  }

  #countPost({ target, bytes }: Outgoing): void {
    this.#assembly.touch(target);
    this.#postCount += 1;
    this.#postBytes += bytes;
    if (this.#postCount <= LIMITS.postsPerCall && this.#postBytes <= LIMITS.postBytesPerCall) {
      return;
    }
    throw new ObjectsError(
      'too-large',
      'one call can make at most 1,000 posts, with 256 KiB in all',
    );
  }

  #tx(): Transaction {
    this.#checkRunning();
    if (!this.#mayUseTransaction) {
      throw this.#doomed(
        'needsTransaction',
        new Error('the method will run again in its own transaction'),
      );
    }
    this.hasUsedTransaction = true;
    this.#transaction ??= countedTransaction(this.#workspace.tx, {
      read: start => this.#read(start),
      onWrite: () => {
        this.#checkRunning();
        if (this.#readOnlyDepth > 0) {
          throw new ObjectsError('read-only', 'a read cannot write to tx');
        }
        this.#writeCount += 1;
      },
      abort: reason => {
        throw this.#doomed('threw', reason);
      },
    });
    return this.#transaction;
  }

  /** A failure of the ring is never the method's reply. */
  async #read<T>(start: () => Promise<T>): Promise<T> {
    this.#checkRunning();
    const { environment } = this.#workspace.tab;
    const startMs = environment.now();
    this.#openReads += 1;
    try {
      return await start();
    } catch (error) {
      const isOfRing = error instanceof TabringError && error.code !== 'invalid-argument';
      throw isOfRing ? this.#doomed('ring', error) : error;
    } finally {
      this.#openReads -= 1;
      this.#readMs += environment.now() - startMs;
    }
  }

  #doomed(type: Doom['type'], error: unknown): unknown {
    this.#doom ??= { type, error };
    return error;
  }

  #checkRunning(): void {
    if (this.#isOver) throw invalid('the call has already ended');
  }
}

function checkNoCycle({ keys }: Callers, ref: Ref): void {
  if (!keys.includes(keyOf(ref))) return;
  const path = [...keys, keyOf(ref)].join(' > ');
  throw new ObjectsError('cycle', `in cannot reach an object whose method is running: ${path}`);
}
