const CAPACITY = 1_024;

/** Children of a node: four lie in one cache line, and the tree is half as deep as with two. */
const ARITY = 4;

/**
 * Future events in the order of virtual time; events at the same time in the order in which they were added. A heap
 * whose times are contiguous in memory, because a large simulation spends much of its time here.
 */
export class EventQueue<T> {
  #times = new Float64Array(CAPACITY);
  #orders = new Float64Array(CAPACITY);
  readonly #items: T[] = [];
  #order = 0;

  get size(): number {
    return this.#items.length;
  }

  /** The time of the next event; Infinity when there is none. */
  get nextMs(): number {
    return this.#items.length === 0 ? Infinity : (this.#times[0] ?? Infinity);
  }

  push(atMs: number, item: T): void {
    let index = this.#items.length;
    if (index === this.#times.length) this.#grow();
    this.#items.push(item);
    const order = this.#order++;
    while (index > 0) {
      const parent = Math.floor((index - 1) / ARITY);
      // Events added later come after those of the same time.
      if ((this.#times[parent] ?? 0) <= atMs) break;
      this.#move(parent, index);
      index = parent;
    }
    this.#put(index, atMs, order, item);
  }

  pop(): { readonly atMs: number; readonly item: T } | null {
    const last = this.#items.length - 1;
    if (last < 0) return null;
    const atMs = this.#times[0] ?? 0;
    const item = this.#items[0] as T;
    const moved = this.#items.pop() as T;
    if (last > 0) this.#sink(this.#times[last] ?? 0, this.#orders[last] ?? 0, moved);
    return { atMs, item };
  }

  /** Moves the last item down from the top to its place. */
  #sink(atMs: number, order: number, item: T): void {
    const times = this.#times;
    const count = this.#items.length;
    let index = 0;
    for (;;) {
      const first = ARITY * index + 1;
      if (first >= count) break;
      let least = first;
      const end = Math.min(first + ARITY, count);
      for (let child = first + 1; child < end; child++) {
        if (this.#isBefore(child, times[least] ?? 0, this.#orders[least] ?? 0)) least = child;
      }
      if (!this.#isBefore(least, atMs, order)) break;
      this.#move(least, index);
      index = least;
    }
    this.#put(index, atMs, order, item);
  }

  #isBefore(index: number, atMs: number, order: number): boolean {
    const time = this.#times[index] ?? 0;
    return time < atMs || (time === atMs && (this.#orders[index] ?? 0) < order);
  }

  #move(from: number, to: number): void {
    this.#put(to, this.#times[from] ?? 0, this.#orders[from] ?? 0, this.#items[from] as T);
  }

  #put(index: number, atMs: number, order: number, item: T): void {
    this.#times[index] = atMs;
    this.#orders[index] = order;
    this.#items[index] = item;
  }

  #grow(): void {
    const times = this.#times;
    const orders = this.#orders;
    this.#times = new Float64Array(2 * times.length);
    this.#orders = new Float64Array(2 * orders.length);
    this.#times.set(times);
    this.#orders.set(orders);
  }
}
