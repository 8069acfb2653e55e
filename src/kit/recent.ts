/** A few steps for each insertion keep the time constant, even if most entries must stay. */
const STEP_COUNT_MAX = 16;

/** A map that forgets its oldest entries when their total weight passes a limit. `set` and `use` renew an entry. */
export class Recent<K, V> extends Map<K, V> {
  /** Only the weights that are not 1. */
  readonly #weights = new Map<K, number>();
  readonly #weightMax: number;
  readonly #canForget: (value: V) => boolean;
  #weight = 0;

  constructor(weightMax: number, canForget: (value: V) => boolean = () => true) {
    super();
    this.#weightMax = weightMax;
    this.#canForget = canForget;
  }

  use(key: K): V | undefined {
    const value = this.get(key);
    if (super.delete(key)) super.set(key, value as V);
    return value;
  }

  /** Like `use`, but adds the value of `create` if the key is missing. */
  useOrAdd(key: K, create: () => V): V {
    const known = this.use(key);
    if (known !== undefined) return known;
    const value = create();
    this.set(key, value);
    return value;
  }

  override set(key: K, value: V, weight = 1): this {
    this.delete(key);
    this.#weight += weight;
    for (let steps = 0; this.#weight > this.#weightMax && steps < STEP_COUNT_MAX; steps++) {
      const [oldest] = this;
      if (!oldest) break;
      if (this.#canForget(oldest[1])) this.delete(oldest[0]);
      else this.use(oldest[0]);
    }
    if (weight !== 1) this.#weights.set(key, weight);
    return super.set(key, value);
  }

  override delete(key: K): boolean {
    if (!super.delete(key)) return false;
    this.#weight -= this.#weights.get(key) ?? 1;
    this.#weights.delete(key);
    return true;
  }

  override clear(): void {
    super.clear();
    this.#weights.clear();
    this.#weight = 0;
  }
}
