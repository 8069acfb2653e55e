/*
 * Tells whether the calling code is part of a function that may run again. Until the function's first `await` a
 * counter tells. After it, only an asynchronous stack trace does: it lists the functions that await the caller, and
 * one of them has the name of the scope. Engines without such traces find nothing.
 */

/** The start of the names of this file's stack frames. They are property names, so that minifiers keep them. */
const MARK = 'tabring transaction';

const frames = {
  'tabring transaction start'<T>(work: () => T): T {
    return work();
  },
};

/** The scopes in which a function has not returned yet. */
const running = new Set<Scope>();
let scopeCount = 0;

/** The functions of one ring's transactions, or the optimistic runs of actions. */
export class Scope {
  /** Null if the functions are run for any ring. */
  readonly ring: EventTarget | null;
  readonly #name = `${MARK} function ${++scopeCount}.`;
  readonly #awaitInFrame: <T>(result: Promise<T> | T) => Promise<T>;
  #runningCount = 0;
  #callingCount = 0;

  constructor(ring: EventTarget | null) {
    this.ring = ring;
    // The frame must not call the function. The traces of Firefox's debugger show what has started a task, and would
    // include timers that the function has only set.
    const frame = async <T>(result: Promise<T> | T): Promise<T> => await result;
    this.#awaitInFrame = Object.defineProperty(frame, 'name', { value: this.#name });
  }

  /** The scopes whose functions the caller is part of. It takes a stack trace only while such a function runs. */
  static around(): Scope[] {
    let names: string | undefined;
    return [...running].filter(scope => {
      if (scope.#callingCount > 0) return true;

      names ??= trace(namesOf);
      return names.includes(scope.#name);
    });
  }

  /** Whether the caller is part of a function of this scope. */
  get isAround(): boolean {
    return running.has(this) && Scope.around().includes(this);
  }

  async run<T>(work: () => Promise<T> | T): Promise<T> {
    this.#runningCount += 1;
    running.add(this);
    try {
      return await this.#awaitInFrame(this.#call(work));
    } finally {
      if (--this.#runningCount === 0) running.delete(this);
    }
  }

  #call<T>(work: () => T): T {
    this.#callingCount += 1;
    try {
      return frames['tabring transaction start'](work);
    } finally {
      this.#callingCount -= 1;
    }
  }
}

/** Whether the caller is part of a transaction's function. */
export function isInTransaction(): boolean {
  return Scope.around().length > 0;
}

/** Names the place in the code: the calls that lead from the transaction's function to the caller. */
export function placeOfCaller(): string {
  return trace(null).split(MARK, 1).join();
}

type CallSite = { getFunctionName(): string | null };

/** Much cheaper than the usual text, for which V8 looks up positions and source maps. */
function namesOf(_: unknown, sites: readonly CallSite[]): string {
  return sites.map(site => site.getFunctionName()).join();
}

/** The whole stack. V8 keeps only ten frames by default, and lets `format` make the text. */
function trace(format: typeof namesOf | null): string {
  const { stackTraceLimit, prepareStackTrace } = Error as unknown as Record<string, unknown>;
  if (typeof stackTraceLimit !== 'number') return String(new Error().stack);
  // `Reflect.set` does not throw where `Error` is frozen.
  Reflect.set(Error, 'stackTraceLimit', Infinity);
  if (format) Reflect.set(Error, 'prepareStackTrace', format);
  try {
    return String(new Error().stack);
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    if (format) Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  }
}
