import { packArguments } from '../arguments.ts';
import { fromErrorData, type Settlement } from '../errors.ts';
import type { Argument } from '../messages.ts';
import type { Reply } from '../rows.ts';
import type { ObjectCallOptions } from '../space-types.ts';
import type { Ref } from '../types.ts';
import { clone } from '../values.ts';

/** The call behind each pending reply. */
const sources = new WeakMap<object, Call>();

/** One call of a method, from the proxy until its promise settles. */
export class Call {
  readonly promise: Promise<unknown>;
  readonly ref: Ref;
  readonly method: string;
  readonly id: string | null;
  readonly isRead: boolean;
  /** This tab's class cannot run the read. */
  needsHost = false;
  isEnded = false;
  args: Argument[];
  bytes: number;
  /** Run when the call ends. */
  readonly cleanups: (() => void)[] = [];
  /** The arguments that are not known yet, by position. */
  readonly #pending = new Map<number, PromiseLike<unknown>>();
  #resolve: (value: unknown) => void = () => undefined;
  #reject: (error: unknown) => void = () => undefined;
  #settle: (settlement: Settlement) => void = () => undefined;

  /** Throws if an argument is not valid. */
  constructor(
    ref: Ref,
    method: string,
    args: readonly unknown[],
    options: ObjectCallOptions & { isRead: boolean },
  ) {
    this.ref = ref;
    this.method = method;
    this.id = options.id ?? null;
    this.isRead = options.isRead;
    args.forEach((value, i) => {
      if (isThenable(value)) this.#pending.set(i, value);
    });
    const { slots, bytes } = packArguments(
      method,
      args.map((value, i) => (this.#pending.has(i) ? undefined : value)),
    );
    this.args = slots;
    this.bytes = bytes;
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    sources.set(this.promise, this);
  }

  get isReady(): boolean {
    return this.#pending.size === 0;
  }

  /** Fills in pending arguments as they resolve. `onChange` gets the error if one is not usable. */
  awaitArguments(onChange: (failure?: { readonly error: unknown }) => void): void {
    for (const [position, pending] of this.#pending) {
      const fill = (value: unknown): void => {
        const values = this.args.map((slot, i) => (i === position ? value : slot.value));
        ({ slots: this.args, bytes: this.bytes } = packArguments(this.method, values));
        this.#pending.delete(position);
      };
      Promise.resolve(pending)
        .then(fill)
        .then(
          () => onChange(),
          (error: unknown) => onChange({ error }),
        );
    }
  }

  /** The arguments for a batch that has these calls before this one; null if it must wait for others. */
  argumentsAfter(earlier: readonly Call[]): Argument[] | null {
    const args = [...this.args];
    for (const [position, pending] of this.#pending) {
      const reply = earlier.indexOf(sources.get(pending) as Call);
      if (reply < 0) return null;
      args[position] = { reply };
    }
    return args;
  }

  /** Ends the call with its reply, or settles it if it has ended with `outcome-unknown`. */
  reply({ value, error }: Reply): void {
    if (error) {
      const reason = fromErrorData(error);
      this.#settle({ status: 'rejected', reason });
      return this.fail(reason);
    }
    const copy = clone(value);
    this.#settle({ status: 'fulfilled', value: copy });
    this.#end();
    this.#resolve(copy);
  }

  fail(error: unknown): void {
    this.#end();
    this.#reject(error);
  }

  /** A promise for `ObjectsError.settled`. */
  settlement(): Promise<Settlement> {
    return new Promise(resolve => (this.#settle = resolve));
  }

  settleAs(status: 'cancelled' | 'unknown'): void {
    this.#settle({ status });
  }

  #end(): void {
    this.isEnded = true;
    for (const cleanup of this.cleanups.splice(0)) cleanup();
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | null | undefined)?.then === 'function';
}
