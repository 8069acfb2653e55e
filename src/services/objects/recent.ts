/** A map that forgets its least recently used entries when their total weight passes a limit. */
export class Recent<T> {
  readonly #entries = new Map<string, { readonly value: T; readonly weight: number }>();
  readonly #weightMax: number;
  readonly #canForget: (value: T) => boolean;
  #weight = 0;

  constructor(weightMax: number, canForget: (value: T) => boolean = () => true) {
    this.#weightMax = weightMax;
    this.#canForget = canForget;
  }

  get(key: string): T | undefined {
    const entry = this.#entries.get(key);
    if (entry && this.#entries.delete(key)) this.#entries.set(key, entry);
    return entry?.value;
  }

  set(key: string, value: T, weight = 1): T {
    this.delete(key);
    this.#weight += weight;
    // A few steps for each insertion keep the time constant, even if most entries must stay.
    for (let steps = 0; this.#weight > this.#weightMax && steps < 16; steps++) {
      const [oldest] = this.#entries;
      if (!oldest) break;
      if (this.#canForget(oldest[1].value)) this.delete(oldest[0]);
      else this.get(oldest[0]);
    }
    this.#entries.set(key, { value, weight });
    return value;
  }

  delete(key: string): void {
    this.#weight -= this.#entries.get(key)?.weight ?? 0;
    this.#entries.delete(key);
  }

  clear(): void {
    this.#entries.clear();
    this.#weight = 0;
  }

  values(): T[] {
    return Array.from(this.#entries.values(), ({ value }) => value);
  }
}
