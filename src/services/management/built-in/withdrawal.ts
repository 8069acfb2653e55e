import type { Space } from '../../objects/index.ts';

/** This tab's offer to host objects, which several loops may withdraw. An offer that the application withdrew stays so. */
export class Withdrawal {
  readonly #space: Space;
  readonly #loops = new Set<string>();
  #wasOffering = false;

  constructor(space: Space) {
    this.#space = space;
  }

  /** Resolves when other tabs have taken the objects that they can take. */
  async begin(loop: string): Promise<void> {
    if (this.#loops.size === 0) this.#wasOffering = this.#space.isOffering;
    this.#loops.add(loop);
    await this.#space.withdraw();
  }

  end(loop: string): void {
    const wasLast = this.#loops.delete(loop) && this.#loops.size === 0;
    if (wasLast && this.#wasOffering) this.#space.restore();
  }
}
