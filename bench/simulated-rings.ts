import { readFileSync, writeFileSync } from 'node:fs';
import { measureBalance } from './balance.ts';
import { measureCommits } from './commits.ts';
import { measureItemHeap, measureMoves } from './moves.ts';
import type { BenchOptions } from './options.ts';
import { measureClaims, measureRow, type Figures } from './rows.ts';
import { writeTable } from './results.ts';
import { tell } from './table.ts';
import { balanceTables, claimsTable, commitTables, movesTable, overlayTables } from './tables.ts';

const FIGURES = new URL('figures.json', import.meta.url);

/** Keys of a ring, and bytes of each value, while its replicas are moved. */
const MOVED = { keys: 1_000, valueBytes: 200 };

const TABLES = {
  overlay: ({ overlay }) => overlayTables(overlay),
  claims: ({ claims }) => claimsTable(claims),
  balance: ({ balance }) => balanceTables(balance),
  moves: ({ moves, itemHeapKiB }) => movesTable(moves, itemHeapKiB),
  commits: ({ commits }) => commitTables(commits),
} satisfies Record<string, (figures: Figures) => string>;

type Name = keyof typeof TABLES;
type Sized = { readonly nodes: number; readonly degree?: number };

const bySize = (a: Sized, b: Sized): number =>
  a.nodes - b.nodes || (a.degree ?? 0) - (b.degree ?? 0);

const readFigures = (): Figures => JSON.parse(readFileSync(FIGURES, 'utf8')) as Figures;

/** The benchmarks on simulated rings. Each returns its Markdown tables. */
export class SimulatedRings {
  /** The rows that have been measured. */
  readonly measured: Pick<Figures, Name> = {
    overlay: [],
    claims: [],
    balance: [],
    moves: [],
    commits: [],
  };
  readonly #options: BenchOptions;
  #itemHeapKiB: number | null = null;

  constructor(options: BenchOptions) {
    this.#options = options;
  }

  overlay(): string {
    const { arity, seed, linearMax } = this.#options;
    for (const nodes of this.#options.nodes) {
      const onProgress = (text: string) => tell(`N = ${nodes}: ${text}`);
      const row = measureRow({ nodes, arity, seed, hasLinear: nodes <= linearMax, onProgress });
      const memoryMiB = Math.round(process.resourceUsage().maxRSS / 1_024);
      onProgress(`done; the process has taken ${memoryMiB} MiB at most so far`);
      // A linear merge that was left out now may have been measured before: it takes hours.
      const known = readFigures().overlay.find(old => old.nodes === nodes);
      this.#add('overlay', [row], [{ ...row, linear: row.linear ?? known?.linear ?? null }]);
    }
    return overlayTables(this.measured.overlay);
  }

  claims(): string {
    const { claimNodes, claimSeeds } = this.#options;
    for (const nodes of claimNodes) this.#add('claims', measureClaims(nodes, claimSeeds, tell));
    return claimsTable(this.measured.claims);
  }

  balance(): string {
    const { balanceNodes, balanceRuns: runs } = this.#options;
    for (const nodes of balanceNodes) {
      // Of the other degrees the small rings are the interesting ones.
      for (const degree of nodes <= 16 ? [3, 4, 5] : [4]) {
        this.#add('balance', [measureBalance({ nodes, degree, runs, onProgress: tell })]);
      }
    }
    return balanceTables(this.measured.balance);
  }

  moves(): string {
    this.#itemHeapKiB = measureItemHeap(MOVED.valueBytes) / 1_024;
    for (const nodes of this.#options.moveNodes) {
      this.#add('moves', [measureMoves({ nodes, ...MOVED, onProgress: tell })]);
    }
    return movesTable(this.measured.moves, this.#itemHeapKiB);
  }

  commits(): string {
    const { commitNodes, seed } = this.#options;
    for (const nodes of commitNodes) this.#add('commits', [measureCommits({ nodes, seed }, tell)]);
    return commitTables(this.measured.commits);
  }

  /** With `--write`, rows replace the stored ones of their size at once: the largest ring takes minutes. */
  #add<N extends Name>(name: N, rows: Figures[N], written = rows): void {
    Object.assign(this.measured, { [name]: [...this.measured[name], ...rows] });
    if (!this.#options.isWritten) return;
    const stored = readFigures();
    const kept = [...stored[name]].filter(old => rows.every(row => bySize(old, row) !== 0));
    const itemHeapKiB = this.#itemHeapKiB ?? stored.itemHeapKiB;
    const figures = { ...stored, [name]: [...kept, ...written].sort(bySize), itemHeapKiB };
    writeFileSync(FIGURES, `${JSON.stringify(figures, null, 2)}\n`);
    writeTable(name, TABLES[name](figures));
  }
}
