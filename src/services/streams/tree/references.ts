import type { EncodedVideo } from '../frame.ts';

/** The latest picture of each layer that a receiver has. Later pictures can depend only on these. */
export class References {
  /** The latest picture of layer 0, of layers 0 and 1, and of all layers; -1 for none. */
  #base: number;
  #middle: number;
  #top: number;

  /** Takes the `numbers` of another instance. */
  constructor([base = -1, middle = -1, top = -1]: readonly number[] = []) {
    this.#base = base;
    this.#middle = middle;
    this.#top = top;
  }

  get numbers(): number[] {
    return [this.#base, this.#middle, this.#top].filter(number => number >= 0);
  }

  /** Whether the picture is new, and the receiver has the one that it depends on. */
  allows({ number, dependsOn }: EncodedVideo): boolean {
    if (number <= this.#top) return false;
    if (dependsOn === null) return true;
    return dependsOn === this.#base || dependsOn === this.#middle || dependsOn === this.#top;
  }

  /** The picture that a new one of this layer depends on: the latest of a lower layer, or of layer 0. */
  referenceFor(layer: number): number | null {
    const number = layer === 2 ? this.#middle : this.#base;
    return number < 0 ? null : number;
  }

  add({ number, layer }: EncodedVideo): void {
    if (layer === 0) this.#base = number;
    if (layer <= 1) this.#middle = number;
    this.#top = number;
  }
}
