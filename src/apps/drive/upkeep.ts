import type { StoreCallOptions } from '../../services/collections/index.ts';
import { TabringError, type Partition, type Tabring } from '../../index.ts';
import { codeOf } from './errors.ts';
import { adopt, pinAgain, straysOf } from './repair.ts';
import { isFolder, isRow } from './rows.ts';
import { emptyTrash } from './trash.ts';
import type { Tree } from './tree.ts';

const TRASH_KEPT_MS = 30 * 86_400_000;
const FIRST_SWEEP_MS = 60_000;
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
  readonly #closing = new AbortController();
  readonly #call: StoreCallOptions = { signal: this.#closing.signal, priority: 'background' };
  readonly #stops = new Set<() => void>();
  #recorded: string | undefined;
  #isRepairing = false;
  /** Whether a merge has been noticed since the current round began. */
  #isDue = false;
  /** The result of the previous scan of a repair. */
  #scan: { readonly rowCount: number; readonly strays: ReadonlySet<string> } | undefined;

  constructor(tree: Tree) {
    this.#tree = tree;
    this.#ring = tree.files.ring;
    this.#lineages = this.#ring.partition(`tabring/drive-lineages/${tree.name}`);
    this.#stops.add(this.#ring.on('lineagechange', () => this.#startRepair()));
    this.#stops.add(
      this.#lineages.observe({}, changes => {
        const isForeign = changes.some(
          ({ sortKey, value }) => value !== undefined && sortKey !== this.#ring.lineage.id,
        );
        if (isForeign) this.#startRepair();
      }),
    );
    this.#repeat(FIRST_SWEEP_MS, SWEEP_MS, async () => {
      await emptyTrash(tree, this.#ring.environment.wallMs() - TRASH_KEPT_MS, this.#call);
      return true;
    });
  }

  async beforeWrite(options: StoreCallOptions): Promise<void> {
    const { id } = this.#ring.lineage;
    if (id === this.#recorded) return;
    await this.#lineages.put(id, true, options);
    this.#recorded = id;
  }

  close(): void {
    this.#closing.abort();
    for (const stop of this.#stops) stop();
  }

  #startRepair(): void {
    this.#scan = undefined;
    this.#isDue = true;
    if (this.#isRepairing) return;
    this.#isRepairing = true;
    this.#repeat(SCAN_MS, SCAN_MS, async () => {
      this.#isDue = false;
      this.#isRepairing = (await this.#repair()) || this.#isDue;
      return this.#isRepairing;
    });
  }

  /** One round of a repair. Returns whether another one is needed. */
  async #repair(): Promise<boolean> {
    const { lineage } = this.#ring;
    if (lineage.isContinuation) return false; // The repair comes after its merge.
    const { entries } = await this.#lineages.range(this.#call);
    const others = entries.map(([id]) => id).filter(id => id !== lineage.id);
    if (others.length === 0) return false;
    for (const id of others) if (!(await lineage.hasMerged(id, this.#call))) return true;

    const rows = (await this.#tree.rows.where({}).all(this.#call)).filter(isRow);
    const [before, strays] = [this.#scan, new Set(straysOf(rows))];
    this.#scan = { rowCount: rows.length, strays };
    for (const id of strays) if (before?.strays.has(id)) await adopt(this.#tree, id, this.#call);
    if (strays.size > 0 || rows.length > (before?.rowCount ?? -1)) return true;

    for (const row of rows) if (!isFolder(row)) await pinAgain(this.#tree, row.id, this.#call);
    // Rows that lost their place in the merge have a new one by now.
    for (const { id } of await this.#tree.rows.conflicts(this.#call)) {
      await this.#tree.rows.resolveConflict(id, this.#call);
    }
    for (const id of others) await this.#lineages.delete(id, this.#call);
    return true;
  }

  /** Runs `work` until it returns false. Delays vary, so that tabs do not all do the same work at once. */
  #repeat(firstMs: number, laterMs: number, work: () => Promise<boolean>): void {
    if (this.#closing.signal.aborted || this.#ring.status === 'left') return;
    const { environment } = this.#ring;
    const run = async (): Promise<void> => {
      this.#stops.delete(cancel);
      const isRepeated = await work().catch((error: unknown) => {
        // The next round tries again. Trouble with the ring is reported by the ring's own status.
        const isExpected = error instanceof TabringError || codeOf(error) === 'busy';
        if (!isExpected && !this.#closing.signal.aborted) environment.reportError(error);
        return true;
      });
      if (isRepeated) this.#repeat(laterMs, laterMs, work);
    };
    const cancel = environment.after(firstMs * (1 + environment.random()), () => void run());
    this.#stops.add(cancel);
  }
}
