import { serialize } from 'node:v8';
import type { Tabring } from '../src/index.ts';
import { closedNetworkFrom } from '../src/runtime/closed-network.ts';
import { itemsIn, packBlock, parseBlock } from '../src/runtime/vault/log/block.ts';
import { LogMemory } from '../src/runtime/vault/copy/log-memory.ts';
import { readCopy } from '../src/runtime/vault/log/read-log.ts';
import { collection, outbox } from '../src/services/collections/index.ts';
import { Simulation, type SimulatedPeer } from '../src/simulation/index.ts';
import type { SimulatedShelf } from '../src/simulation/world/simulated-shelf.ts';
import { table } from './table.ts';

const JOIN = { network: 'book', secret: 'the secret of this book', vault: true };
const [DEVICE_COUNT, ROW_COUNT, VISIT_MS, PAUSE_MS] = [5, 500, 10_000, 8 * 3_600_000];

/** Sizes rise and fall with compactions, so each figure is the mean of so many visits. */
const WINDOW_COUNT = 50;

type Sizes = readonly [vault: number, browser: number, traffic: number];

const sum = (values: Iterable<number>): number => [...values].reduce((a, b) => a + b, 0);
const bytesOf = (values: Iterable<unknown> = []): number =>
  sum(Array.from(values, one => (one instanceof Uint8Array ? one : serialize(one)).length));

/** Whether a vault with constant live data grows with the number of its short visits. */
export function measure(visitCount = 1_000): Promise<string> {
  const network = { latency: { type: 'uniform', minMs: 20, maxMs: 30 } } as const;
  const sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false, epochMs: 1.8e12, network });
  const run = async (): Promise<string> => {
    const [tabs, sizes]: [SimulatedPeer[], Sizes[]] = [[], []];
    let stampShare = 0;
    for (let number = 0; number < visitCount; number++) {
      const [tab, before] = [tabs[number % DEVICE_COUNT], trafficOf(sim)];
      const ring = await sim.join(JOIN, tab && { tab });
      await Promise.all([edit(sim, ring), sim.sleep(VISIT_MS)]);
      const host = (tabs[number % DEVICE_COUNT] = sim.tabOf(ring));
      if (number === visitCount - 1) stampShare = await stampShareIn(ring, host);
      sim.close(ring);
      const { records, blobs } = sim.vault.log;
      sizes.push([
        bytesOf([...records, ...blobs.values()]),
        storageOf(host),
        trafficOf(sim) - before,
      ]);
      await sim.sleep(PAUSE_MS);
    }
    const rows = ['The vault', "A browser's storage", "A visit's traffic"].map((name, at) => {
      const meanAt = (end: number): number =>
        sum(sizes.slice(end - WINDOW_COUNT, end).map(one => one[at] ?? 0)) / WINDOW_COUNT;
      const [early, late] = [meanAt(100), meanAt(visitCount)];
      return [
        name,
        ...[early, late].map(bytes => `${Math.round(bytes / 1e3)} kB`),
        (late / early).toFixed(2),
      ];
    });
    const head = [
      '',
      'After 100 visits',
      `After ${visitCount.toLocaleString('en')}`,
      'Ratio (target 1.5)',
    ];
    return `${table(head, rows)}\n\nStamps add ${(100 * stampShare).toFixed(1)} % to the blocks (target 5 %).`;
  };
  return sim.drive(run, { withinMs: 2 * visitCount * PAUSE_MS });
}

/** Fills the book, or replaces two of its rows and changes a third. */
async function edit({ random }: Simulation, ring: Tabring): Promise<void> {
  const rows = collection(ring, 'expenses', { indexes: { byTime: ['atMs'] }, offline: true });
  const word = (): string => random.below(2 ** 32).toString(36);
  const fresh = () => ({
    id: word() + word() + word(),
    atMs: ring.environment.wallMs(),
    title: `${word()} ${word()}`,
    cents: random.below(10_000),
  });
  const [changed, ...deleted] = random
    .sample(await rows.localRows(), 3)
    .map(row => String(row['id']));
  if (changed === undefined) await rows.insertAll(Array.from({ length: ROW_COUNT }, fresh));
  else await rows.update(changed, { cents: random.below(10_000) });
  for (const id of deleted) await Promise.all([rows.delete(id), rows.insert(fresh())]);
  await outbox(ring).flush();
}

function trafficOf({ vault }: Simulation): number {
  return vault.sentBytes + vault.receivedBytes;
}

/** The cache of the log, and the offline copy. */
function storageOf({ serviceData }: SimulatedPeer): number {
  const offline = serviceData.get('offline') as { records: Map<string, unknown> };
  return bytesOf([...shelfOf(serviceData).pieces.values(), ...offline.records.values()]);
}

function shelfOf(serviceData: SimulatedPeer['serviceData']): SimulatedShelf {
  return serviceData.get('vault') as SimulatedShelf;
}

/** Compares the compressed items of the blocks with and without their stamps. */
async function stampShareIn(
  { environment }: Tabring,
  { serviceData }: SimulatedPeer,
): Promise<number> {
  // The first secret of a simulation has these keys.
  const { network, vaultKeys: keys } = closedNetworkFrom(new Uint8Array(32));
  const memory = new LogMemory({ environment }, shelfOf(serviceData));
  const log = await readCopy({ environment, network, keys, memory });
  const blocks = log?.content.blocks.all().flatMap(({ block }) => block ?? []) ?? [];
  const plain = blocks.map(block => {
    const items = itemsIn(block).map(({ key, version, value }) => ({ key, version, value }));
    return parseBlock(packBlock(items))?.packedBytes ?? 0;
  });
  return sum(blocks.map(({ packedBytes }) => packedBytes)) / sum(plain) - 1;
}
