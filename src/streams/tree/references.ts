import type { EncodedVideo } from '../frame.ts';

/** The latest picture of each layer that a receiver has. Later pictures can depend only on these. */
export class References {
  readonly #numbers = [-1, -1, -1];

  /** Takes the `numbers` of another instance. */
  constructor(numbers: readonly number[] = []) {
    for (const [layer, number] of numbers.entries()) this.#numbers[layer] = number;
  }

  get numbers(): number[] {
    return this.#numbers.filter(number => number >= 0);
  }

  /** Whether the picture is new, and the receiver has the one that it depends on. */
  allows({ number, dependsOn }: EncodedVideo): boolean {
    if (number <= (this.#numbers[2] ?? -1)) return false;
    return dependsOn === null || this.#numbers.includes(dependsOn);
  }

  /** The picture that a new one of this layer depends on: the latest of a lower layer, or of layer 0. */
  referenceFor(layer: number): number | null {
    const number = this.#numbers[Math.max(0, layer - 1)] ?? -1;
    return number < 0 ? null : number;
  }

  add({ number, layer }: EncodedVideo): void {
    // Entry i holds the latest picture of layers 0 to i.
    for (let i = layer; i < 3; i++) this.#numbers[i] = number;
  }
}
