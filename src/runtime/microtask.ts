/** Like `queueMicrotask`, which the fake timers of Jest and Sinon stop, and with it a simulation. */
export function inMicrotask(callback: () => void): void {
  Promise.resolve()
    .then(callback)
    .catch((error: unknown) =>
      queueMicrotask(() => {
        throw error; // As an uncaught error, not as a rejection.
      }),
    );
}
