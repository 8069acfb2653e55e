/** A map that forgets its least recently written entry when it is full. */
export class Recent<K, V> extends Map<K, V> {
  readonly #countMax: number;

  constructor(countMax: number) {
    super();
    this.#countMax = countMax;
  }

  override set(key: K, value: V): this {
    this.delete(key);
    for (const oldest of this.keys()) {
      if (this.size < this.#countMax) break;
      this.delete(oldest);
    }
    return super.set(key, value);
  }
}
