/**
 * A promise that says when it is first handled, by `await`, `then`, `catch` or `finally`. It is a subclass, because `await`
 * does not call `then` of a plain promise. Its rejection never counts as unhandled.
 */
export function noticed<T>(outcome: Promise<T>, onHandled: () => void): Promise<T> {
  const promise = new NoticedPromise<T>((resolve, reject) => void outcome.then(resolve, reject));
  promise.catch(() => {});
  promise.onHandled = onHandled;
  return promise;
}

class NoticedPromise<T> extends Promise<T> {
  onHandled: (() => void) | undefined;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // oxlint-disable-next-line unicorn/no-thenable -- It is a promise.
  override then<Value = T, Fallback = never>(
    onValue?: ((value: T) => Value | PromiseLike<Value>) | null,
    onError?: ((error: unknown) => Fallback | PromiseLike<Fallback>) | null,
  ): Promise<Value | Fallback> {
    this.onHandled?.();
    this.onHandled = undefined;
    return super.then(onValue, onError);
  }
}
