/** A property name, so that minifiers keep it in stack traces. */
const FRAME = 'tabring optimistic run';

let isCalling = false;
let runningCount = 0;

const frames = {
  async 'tabring optimistic run'(work: () => unknown): Promise<unknown> {
    runningCount += 1;
    try {
      isCalling = true;
      const running = work();
      isCalling = false;
      return await running;
    } finally {
      isCalling = false;
      runningCount -= 1;
    }
  },
};

/** Runs an action against the local rows. */
export function runAsDraft(work: () => unknown): Promise<unknown> {
  return frames[FRAME](work);
}

/** Like `Tabring.isInTransaction`, for such a run. After an `await`, only asynchronous stack traces tell. */
export function isInDraft(): boolean {
  return isCalling || (runningCount > 0 && (new Error().stack?.includes(FRAME) ?? false));
}
