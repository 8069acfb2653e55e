import type { PeerId, Value } from '../../src/index.ts';
import { MemoryDisk, MemoryStore } from '../../src/runtime/store/memory-store.ts';
import { SimulatedStore, type SimulatedPeer, type Simulation } from '../../src/simulation/index.ts';
import {
  readSnapshot,
  restore,
  type RestoreOptions,
  type SnapshotEntry,
  type SnapshotSource,
} from '../../src/snapshots/index.ts';
import { JOIN } from '../support/world.ts';

export async function bytesOf(stream: ReadableStream<Uint8Array>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of stream) chunks.push(chunk);
  return new Uint8Array(Buffer.concat(chunks));
}

export async function entriesOf(source: SnapshotSource): Promise<SnapshotEntry[]> {
  const entries: SnapshotEntry[] = [];
  for await (const entry of readSnapshot(source)) entries.push(entry);
  return entries;
}

/** The values of `ring.put`. Throws if a key occurs twice. */
export async function keysOf(source: SnapshotSource): Promise<Map<string, Value>> {
  const keys = new Map<string, Value>();
  for (const entry of await entriesOf(source)) {
    if (entry.type !== 'key') continue;
    if (keys.has(entry.key)) throw new Error(`the snapshot has ${entry.key} twice`);
    keys.set(entry.key, entry.value);
  }
  return keys;
}

/** The id that the next tab will get. */
export function nextId(sim: Simulation): PeerId {
  return `peer-${String(sim.hosts.size + 1).padStart(4, '0')}` as PeerId;
}

/** Restores a snapshot into the disk of a new tab, which is then closed. */
export async function restoredTab(
  sim: Simulation,
  source: SnapshotSource,
  options: Partial<RestoreOptions> = { replace: true },
): Promise<{ tab: SimulatedPeer; lineage: string }> {
  const id = nextId(sim);
  const store = new MemoryStore(new MemoryDisk(id));
  const { lineage } = await restore(source, { network: JOIN.network, store, ...options });
  const tab = sim.addPeer({ store: new SimulatedStore(await store.read()) });
  if (tab.id !== id) throw new Error('another tab was opened during the restore');
  sim.close(tab);
  return { tab, lineage };
}

/** The number of captures that all peers keep. */
export function captureCount(sim: Simulation): number {
  return sim.livePeers.reduce(
    (sum, { peer }) => sum + (peer?.keeper?.parts.fences.captureCount ?? 0),
    0,
  );
}
