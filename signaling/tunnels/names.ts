import { nameOf, type Listening } from '../../src/runtime/tunnel/frames.ts';

/** The map and the entries of one name. */
const NAME_COST_BYTES = 384;

/** The pages that take calls, by network and name. */
export class Names {
  /** For each name, the incarnation with which each page listens. Later pages come last. */
  readonly #pages = new Map<string, Map<string, number>>();
  readonly #keysOfPage = new Map<string, readonly string[]>();

  /** Replaces the names of a page. It always has its own id, which its token has proved. Returns the memory that they take. */
  set(page: string, { network, peers }: Listening): number {
    this.delete(page);
    const names = new Map(peers.map(([peer, run]) => [keyOf(network, nameOf('peer', peer)), run]));
    names.set(keyOf(network, nameOf('page', page)), 0);
    for (const [key, incarnation] of names) {
      this.#pages.set(key, (this.#pages.get(key) ?? new Map()).set(page, incarnation));
    }

    const keys = [...names.keys()];
    this.#keysOfPage.set(page, keys);
    return keys.reduce((bytes, key) => bytes + 2 * key.length + NAME_COST_BYTES, 0);
  }

  delete(page: string): void {
    for (const key of this.#keysOfPage.get(page) ?? []) {
      const pages = this.#pages.get(key);
      pages?.delete(page);
      if (pages?.size === 0) this.#pages.delete(key);
    }
    this.#keysOfPage.delete(page);
  }

  /** The page that gets the calls for a name. A peer moves between pages, so its highest incarnation counts. */
  pageOf(network: string, name: string): string | undefined {
    const pages = [...(this.#pages.get(keyOf(network, name)) ?? [])];
    return pages.sort(([, a], [, b]) => a - b).at(-1)?.[0];
  }
}

function keyOf(network: string, name: string): string {
  return JSON.stringify([network, name]);
}
