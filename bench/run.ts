import { readFileSync, writeFileSync } from 'node:fs';
import { measureBalance, type BalanceRow } from './balance.ts';
import { measureCommits, type CommitFigures } from './commits.ts';
import { measureItemHeap, measureMoves, type MovesRow } from './moves.ts';
import { UsageError } from '../scripts/arguments.ts';
import { LAYERS, readOptions, USAGE, type BenchOptions } from './options.ts';
import {
  measureClaims,
  measureRow,
  type ClaimsRow,
  type Figures,
  type OverlayRow,
} from './rows.ts';
import { balanceTables, claimsTable, commitTables, movesTable, overlayTables } from './tables.ts';
import { writeTable as write } from './write-table.ts';

const FIGURES = new URL('figures.json', import.meta.url);

function readFigures(): Figures {
  return JSON.parse(readFileSync(FIGURES, 'utf8')) as Figures;
}

function writeFigures(figures: Figures): void {
  writeFileSync(FIGURES, `${JSON.stringify(figures, null, 2)}\n`);
}

/** Each row is kept as soon as it is there: the largest takes minutes. */
function writeOverlay(row: OverlayRow): void {
  const figures = readFigures();
  const known = figures.overlay.find(({ nodes }) => nodes === row.nodes);
  // A linear merge that was left out now may have been measured before: it takes hours.
  const linear = row.linear ?? known?.linear ?? null;
  const others = figures.overlay.filter(({ nodes }) => nodes !== row.nodes);
  const overlay = [...others, { ...row, linear }];
  overlay.sort((a, b) => a.nodes - b.nodes);
  writeFigures({ ...figures, overlay });
  write('BENCHMARKS.md', 'overlay', overlayTables(overlay));
}

function writeClaims(rows: readonly ClaimsRow[]): void {
  const figures = readFigures();
  const others = figures.claims.filter(({ nodes }) => rows.every(row => row.nodes !== nodes));
  const claims = [...others, ...rows].sort((a, b) => a.nodes - b.nodes);
  writeFigures({ ...figures, claims });
  write('BENCHMARKS.md', 'claims', claimsTable(claims));
}

function writeBalance(row: BalanceRow): void {
  const figures = readFigures();
  const isOther = ({ nodes, degree }: BalanceRow) => nodes !== row.nodes || degree !== row.degree;
  const balance = [...figures.balance.filter(isOther), row];
  balance.sort((a, b) => a.nodes - b.nodes || a.degree - b.degree);
  writeFigures({ ...figures, balance });
  write('BENCHMARKS.md', 'balance', balanceTables(balance));
}

function writeMoves(rows: readonly MovesRow[], itemHeapKiB: number): void {
  const figures = readFigures();
  const others = figures.moves.filter(({ nodes }) => rows.every(row => row.nodes !== nodes));
  const moves = [...others, ...rows].sort((a, b) => a.nodes - b.nodes);
  writeFigures({ ...figures, moves, itemHeapKiB });
  write('BENCHMARKS.md', 'moves', movesTable(moves, itemHeapKiB));
}

function writeCommits(row: CommitFigures): void {
  const figures = readFigures();
  const commits = [...figures.commits.filter(({ nodes }) => nodes !== row.nodes), row];
  commits.sort((a, b) => a.nodes - b.nodes);
  writeFigures({ ...figures, commits });
  write('BENCHMARKS.md', 'commits', commitTables(commits));
}

function tell(text: string): void {
  const seconds = Math.round(process.uptime());
  console.error(`${String(seconds).padStart(5)} s  ${text}`);
}

function runOverlay({ nodes, arity, seed, linearMax, isWritten }: BenchOptions): OverlayRow[] {
  return nodes.map(size => {
    const onProgress = (text: string) => tell(`N = ${size}: ${text}`);
    const row = measureRow({ nodes: size, arity, seed, hasLinear: size <= linearMax, onProgress });
    const memoryMiB = Math.round(process.resourceUsage().maxRSS / 1_024);
    tell(`N = ${size}: done; the process has taken ${memoryMiB} MiB at most so far`);
    if (isWritten) writeOverlay(row);
    return row;
  });
}

function runClaims({ claimNodes, claimSeeds, isWritten }: BenchOptions): ClaimsRow[] {
  return claimNodes.flatMap(size => {
    const rows = measureClaims(size, claimSeeds, tell);
    if (isWritten) writeClaims(rows);
    return rows;
  });
}

function runBalance({ balanceNodes, balanceRuns, isWritten }: BenchOptions): BalanceRow[] {
  return balanceNodes.flatMap(nodes =>
    // Of the other degrees the small rings are the interesting ones.
    (nodes <= 16 ? [3, 4, 5] : [4]).map(degree => {
      const row = measureBalance({ nodes, degree, runs: balanceRuns, onProgress: tell });
      if (isWritten) writeBalance(row);
      return row;
    }),
  );
}

/** Keys of a ring, and bytes of each value, while its replicas are moved. */
const MOVED = { keys: 1_000, valueBytes: 200 };

function runMoves({ moveNodes, isWritten }: BenchOptions): MovesRow[] {
  const itemHeapKiB = measureItemHeap(MOVED.valueBytes) / 1_024;
  const rows = moveNodes.map(nodes => measureMoves({ nodes, ...MOVED, onProgress: tell }));
  console.log(movesTable(rows, itemHeapKiB));
  if (isWritten) writeMoves(rows, itemHeapKiB);
  return rows;
}

function runCommits({ commitNodes, seed, isWritten }: BenchOptions): CommitFigures[] {
  return commitNodes.map(nodes => {
    const row = measureCommits({ nodes, seed }, tell);
    if (isWritten) writeCommits(row);
    return row;
  });
}

async function runTabs({ tabs, samples, isWritten, isRestOnly }: BenchOptions): Promise<void> {
  if (isRestOnly && isWritten) throw new UsageError('--write needs the whole table, not --rest');
  // Brings the browser and the bundler with it: only where they are wanted.
  const { measureTabs, measureTabsAtRest } = await import('./real-tabs.ts');
  if (isRestOnly) return console.log(await measureTabsAtRest(tabs));
  const table = await measureTabs(tabs, samples);
  console.log(table);
  if (isWritten) write('BENCHMARKS.md', 'bench', table);
}

async function runCollections({ tabs, rows }: BenchOptions): Promise<void> {
  const { measureCollections } = await import('./collections.ts');
  console.log(await measureCollections(tabs, rows));
}

const LAYER_BENCHMARKS = {
  objects: () => import('./objects/run.ts'),
  queues: () => import('./queues/run.ts'),
  pipes: () => import('./pipes/run.ts'),
  streams: () => import('./streams/run.ts'),
  files: () => import('./files/run.ts'),
  playback: () => import('./playback/run.ts'),
  management: () => import('./management/run.ts'),
  offline: () => import('./offline/run.ts'),
  store: () => import('./store/run.ts'),
  bulk: () => import('./bulk/run.ts'),
  'nine-tabs': () => import('./nine-tabs/run.ts'),
};

async function runLayers({ parts }: BenchOptions): Promise<void> {
  for (const layer of LAYERS.filter(name => parts.includes(name))) {
    const { measure } = await LAYER_BENCHMARKS[layer]();
    console.log(await measure());
  }
}

async function main(): Promise<void> {
  const options = readOptions(process.argv.slice(2));
  if (!options) return console.log(USAGE);
  const { parts, isJson } = options;
  if (parts.includes('tabs')) await runTabs(options);
  if (parts.includes('collections')) await runCollections(options);
  await runLayers(options);
  const overlay = parts.includes('overlay') ? runOverlay(options) : [];
  if (overlay.length > 0) console.log(overlayTables(overlay));
  const claims = parts.includes('claims') ? runClaims(options) : [];
  if (claims.length > 0) console.log(claimsTable(claims));
  const balance = parts.includes('balance') ? runBalance(options) : [];
  if (balance.length > 0) console.log(balanceTables(balance));
  const moves = parts.includes('moves') ? runMoves(options) : [];
  const commits = parts.includes('commits') ? runCommits(options) : [];
  if (commits.length > 0) console.log(commitTables(commits));
  if (isJson) console.log(JSON.stringify({ overlay, claims, balance, moves, commits }));
}

try {
  await main();
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${USAGE}`);
  process.exitCode = 2;
}
