import type { StoreCallOptions } from '../../services/collections/index.ts';
import type { Partition, Tabring } from '../../index.ts';
import { codeOf, retryReasonOf } from '../../kit/errors.ts';
import type { Reporter } from '../../kit/listeners.ts';
import { onAbort, sleep } from '../../kit/waiting.ts';
import { adopt, pinAgain, straysOf } from './repair.ts';
import { isFolder, isRow } from './rows.ts';
import { sweepTrash } from './trash.ts';
import type { Tree } from './tree.ts';

/** A visit may last only some seconds. */
const FIRST_SWEEP_MS = 4_000;
const SWEEP_MS = 6 * 3_600_000;
/** After a merge the collection takes rows over for some seconds, children possibly before their folder. */
const SCAN_MS = 10_000;

/**
 * Empties the old trash, and repairs the tree after networks have merged.
 *
 * A tab records its lineage before its first write. After a merge the record names another lineage, and so tells every
 * tab, also one that opens later, that a repair is due.
 */
export class Upkeep {
  readonly #tree: Tree;
  readonly #ring: Tabring;
  readonly #lineages: Partition;
  readonly #reporter: Reporter;
  readonly #call: StoreCallOptions & { readonly signal: AbortSignal };
  #recorded: string | undefined;
  #isRepairing = false;
  /** Whether a merge has been noticed since the current round began. */
  #isDue = false;
  /** The result of the previous scan of a repair. */
  #scan: { readonly rowCount: number; readonly strays: ReadonlySet<string> } | undefined;

  /** The work ends when the signal fires. */
  constructor(tree: Tree, signal: AbortSignal, reporter: Reporter) {
    this.#tree = tree;
    this.#ring = tree.files.ring;
    this.#reporter = reporter;
    this.#call = { signal, priority: 'background' };
    this.#lineages = this.#ring.partition(`tabring/drive-lineages/${tree.name}`);
    const stopObserving = this.#lineages.observe({}, changes => {
      const isForeign = changes.some(
        ({ sortKey, value }) => value !== undefined && sortKey !== this.#ring.lineage.id,
      );
      if (isForeign) this.#startRepair();
    });
    const stopListening = this.#ring.on('lineagechange', () => this.#startRepair());
    for (const stop of [stopListening, stopObserving]) onAbort(signal, stop);
    void this.#repeat(FIRST_SWEEP_MS, SWEEP_MS, async () => {
      await sweepTrash(tree, this.#call);
      return true;
    });
  }

  async beforeWrite(options: StoreCallOptions): Promise<void> {
    const { id } = this.#ring.lineage;
    if (id === this.#recorded) return;
    await this.#lineages.put(id, true, options);
    this.#recorded = id;
  }

  #startRepair(): void {
    this.#scan = undefined;
    this.#isDue = true;
    if (this.#isRepairing) return;
    this.#isRepairing = true;
    void this.#repeat(SCAN_MS, SCAN_MS, async () => {
      this.#isDue = false;
      this.#isRepairing = (await this.#repair()) || this.#isDue;
      return this.#isRepairing;
    });
  }

  /** One round of a repair. Returns whether another one is needed. */
  async #repair(): Promise<boolean> {
    const { lineage } = this.#ring;
    if (lineage.isContinuation) {
      await this.#placeLosers();
      return false; // The rest comes after its merge.
    }
    const { entries } = await this.#lineages.range(this.#call);
    const others = entries.map(([id]) => id).filter(id => id !== lineage.id);
    if (others.length === 0) return false;
    for (const id of others) {
      if (await lineage.hasMerged(id, this.#call)) continue;
      await this.#placeLosers(); // That lineage may stay away for months.
      return true;
    }

    const rows = (await this.#tree.rows.where({}).all(this.#call)).filter(isRow);
    const before = this.#scan;
    const strays = new Set(straysOf(rows));
    this.#scan = { rowCount: rows.length, strays };
    for (const id of strays) if (before?.strays.has(id)) await adopt(this.#tree, id, this.#call);
    if (strays.size > 0 || rows.length > (before?.rowCount ?? -1)) return true;

    for (const row of rows) if (!isFolder(row)) await pinAgain(this.#tree, row.id, this.#call);
    await this.#placeLosers();
    for (const id of others) await this.#lineages.delete(id, this.#call);
    return true;
  }

  /** Gives the rows that have lost their place in a merge a new one. A person resolves all other conflicts. */
  async #placeLosers(): Promise<void> {
    const conflicts = await this.#tree.rows.conflicts(this.#call);
    const losers = conflicts.filter(({ field, kept }) => field === 'place' && !kept);
    for (const { id } of losers) await adopt(this.#tree, id as string, this.#call);
    if (losers.length === 0) return;
    // The collection would resolve all conflicts of a row, also one that a further merge has listed meanwhile.
    const placed = new Set(losers.map(({ id }) => id));
    for (const { id, collection, key, fields } of await this.#ring.conflicts(this.#call)) {
      const isOfPlace = collection === this.#tree.rows.name && fields.join() === 'place';
      if (isOfPlace && placed.has(key)) await this.#ring.resolveConflict(id, 'kept', this.#call);
    }
  }

  /** Runs `work` until it returns false, after delays that grow to `laterMs`. They vary, so that tabs do not all do the same work at once. */
  async #repeat(firstMs: number, laterMs: number, work: () => Promise<boolean>): Promise<void> {
    const { environment } = this.#ring;
    const { signal } = this.#call;
    for (let delayMs = firstMs; ; delayMs = Math.min(15 * delayMs, laterMs)) {
      await sleep(environment, delayMs * (1 + environment.random()), signal);
      try {
        if (signal.aborted || !(await work())) return;
      } catch (error) {
        // The next round tries again. Trouble with the ring is reported by the ring's own status.
        if (!signal.aborted && !retryReasonOf(codeOf(error))) this.#reporter.reportError(error);
      }
    }
  }
}
