import { TabringError } from '../../core/kernel/errors.ts';
import type { Mark } from '../../runtime/vault/frames.ts';
import { REVISION_KEY, type Shelf, type ShelfWrite } from '../../runtime/vault/copy/shelf.ts';

/** A simulated browser's storage for a vault. A test may change its fields, as a faulty disk would. */
export class SimulatedShelf implements Shelf {
  mark: Mark | null = null;
  readonly isOnDisk = true;
  readonly pieces: Map<string, unknown> = new Map();
  fails: 'never' | 'writes' | 'always' = 'never';

  async get(keys: readonly string[]): Promise<unknown[]> {
    this.#check(this.fails === 'always');
    return keys.map(key => this.pieces.get(key));
  }

  async entries(from: string, to: string, countMax: number): Promise<Map<string, unknown>> {
    const keys = (await this.keys(from, to)).slice(0, countMax);
    return new Map(keys.map(key => [key, this.pieces.get(key)]));
  }

  async keys(from: string, to: string): Promise<string[]> {
    this.#check(this.fails === 'always');
    return this.#within(from, to).sort();
  }

  async write({ puts, deletions, revision }: ShelfWrite): Promise<boolean> {
    this.#check(this.fails !== 'never');
    if (revision !== undefined && (this.pieces.get(REVISION_KEY) ?? 0) !== revision) return false;
    for (const [from, to] of deletions) {
      for (const key of from === to ? [from] : this.#within(from, to)) this.pieces.delete(key);
    }
    for (const [key, value] of puts) this.pieces.set(key, value);
    return true;
  }

  dropFormer(): void {}

  #within(from: string, to: string): string[] {
    return [...this.pieces.keys()].filter(key => key >= from && key <= to);
  }

  #check(fails: boolean): void {
    if (fails) throw new TabringError('store-failed', "the vault's cache cannot be used");
  }
}
