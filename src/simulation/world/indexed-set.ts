/** A set with indexed elements, so that a random one can be drawn in constant time. */
export class IndexedSet<T> {
  readonly #items: T[] = [];
  readonly #indexes = new Map<T, number>();

  get size(): number {
    return this.#items.length;
  }

  get values(): readonly T[] {
    return this.#items;
  }

  at(index: number): T {
    return this.#items[index] as T;
  }

  add(item: T): void {
    if (this.#indexes.has(item)) return;
    this.#indexes.set(item, this.#items.length);
    this.#items.push(item);
  }

  /** Removes an element; the last one takes its index. */
  delete(item: T): void {
    const index = this.#indexes.get(item);
    if (index === undefined) return;
    this.#indexes.delete(item);
    const last = this.#items.pop() as T;
    if (last === item) return;
    this.#items[index] = last;
    this.#indexes.set(last, index);
  }
}
