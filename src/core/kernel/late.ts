/** Further work is dropped, like a lost message. */
const WAITING_COUNT_MAX = 1_024;

/** Classes that may arrive later, as seen by a module that needs only some of them. */
export type LateCode<T extends object> = Pick<Late<T>, 'map'>;

/** A module whose code may arrive after the peer has started. For the protocols, that only delays its messages. */
export class Late<T extends object> {
  #value: T | null;
  readonly #waiting: ((value: T) => void)[] = [];

  constructor(value: T | null) {
    this.#value = value;
  }

  /** Null until it has arrived. For periodic work, which can skip a round. */
  get value(): T | null {
    return this.#value;
  }

  /** Does the work now, or in the step in which the module arrives, in the order of the calls. */
  run(work: (value: T) => void): void {
    if (this.#value) work(this.#value);
    else if (this.#waiting.length < WAITING_COUNT_MAX) this.#waiting.push(work);
  }

  /** A module that is created from this one when it arrives. */
  map<U extends object>(create: (value: T) => U): Late<U> {
    const late = new Late<U>(null);
    this.run(value => late.provide(create(value)));
    return late;
  }

  provide(value: T): void {
    this.#value = value;
    for (const work of this.#waiting.splice(0)) work(value);
  }
}
