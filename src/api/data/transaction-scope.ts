import { invalid } from '../arguments.ts';

/** True while a transaction's function is running synchronously: a transaction begun then is nested in it. */
let isInside = false;

/** Functions of transactions that have not returned yet. */
let runningCount = 0;

/** The name of the stack frame that awaits a transaction's function; a property name, so that minifiers keep it. */
const FRAME = 'tabring transaction function';
const frames = {
  async 'tabring transaction function'<T>(work: () => Promise<T> | T): Promise<T> {
    const wasInside = isInside;
    runningCount += 1;
    try {
      let running: Promise<T> | T;
      try {
        isInside = true;
        running = work();
      } finally {
        isInside = wasInside;
      }
      return await running;
    } finally {
      runningCount -= 1;
    }
  },
};

/** Runs a transaction's function, so that `isInTransaction` recognizes the code that it calls. */
export function runInScope<T>(work: () => Promise<T> | T): Promise<T> {
  return frames[FRAME](work);
}

/** Whether the caller is part of a transaction's function. After an `await`, only asynchronous stack traces tell. */
export function isInTransaction(): boolean {
  return isInside || (runningCount > 0 && (new Error().stack?.includes(FRAME) ?? false));
}

export function checkNotNested(): void {
  if (isInside) throw invalid('transactions cannot be nested');
}
