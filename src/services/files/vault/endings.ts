import { TabringError, type VaultFiles } from '../../../index.ts';
import { ask } from '../keeping/messages.ts';
import type { Context, Vault } from '../keeping/port.ts';
import type { Roster } from '../keeping/roster.ts';
import { forEachRow, prefixOf, scanShard, SHARDS, UNNAMED } from '../keeping/rows.ts';
import type { StoredFile } from '../keeping/rows.ts';
import { MERGE_MS } from '../keeping/timing.ts';
import type { FileId } from '../types.ts';
import { PREFIX_CHARS } from './sealed-file.ts';

/* The two ways in which files leave the vault: they are garbage, or the vault is removed. */

const BACKGROUND = { priority: 'background' } as const;

/** Deletes the blobs that no key has named for `MERGE_MS`. Until then a merge or another restore may bring their key. */
export async function collectBlobs(context: Context, space: VaultFiles): Promise<void> {
  const { port } = context;
  const sinceMs = new Map<string, unknown>();
  await forEachRow(port, UNNAMED, {}, (prefix, value) => sinceMs.set(prefix, value));
  // Before the keys are read, because an upload that begins in between would look unnamed.
  const blobs = new Map<string, string[]>();
  for (const name of (await space.list('')).names) {
    const prefix = name.slice(0, PREFIX_CHARS);
    if (!blobs.get(prefix)?.push(name)) blobs.set(prefix, [name]);
  }
  if (blobs.size + sinceMs.size === 0) return;
  for (const [, { vaultRows = [] }] of await scanAll(context, 'vault')) {
    for (const { key } of vaultRows) blobs.delete(prefixOf(key));
  }
  for (const prefix of new Set([...blobs.keys(), ...sinceMs.keys()])) {
    const names = blobs.get(prefix);
    const since = sinceMs.get(prefix);
    const isNew = names !== undefined && typeof since !== 'number';
    if (!port.time.isConfirmed) return;
    if (names && !isNew && (since as number) > port.time.cutoff(MERGE_MS)) continue;
    if (names && !isNew) await space.delete(names);
    await port.transaction(async tx => {
      if (isNew) tx.partition(UNNAMED).put(prefix, port.time.now());
      else tx.partition(UNNAMED).delete(prefix);
    }, BACKGROUND);
  }
}

/** Has a present disk keep each file of the vault. Rejects with `unreachable` if none takes one of them. */
export async function handOver(context: Context, roster: Roster, vault: Vault): Promise<void> {
  for (const [id, { record }] of await scanAll(context, 'records')) {
    if (record?.droppedAt !== null || !(await vault.has(id, record.size))) continue;
    if (await isTaken(context, roster, id, record.holders)) continue;
    const text = `the vault stays, because no browser with a disk has taken file ${id}: they may lack space`;
    throw new TabringError('unreachable', text);
  }
}

async function isTaken(
  { port, disk, signal }: Context,
  roster: Roster,
  id: FileId,
  holders: object,
): Promise<boolean> {
  const disks = [...(await roster.states()).values()]
    // Just after the start, the own disk is not listed as present yet.
    .filter(one => one.isDurable && (one.isPresent || one.id === disk.id))
    .sort((a, b) => Number(b.id in holders) - Number(a.id in holders));
  for (const { id: keeper, peer } of disks) {
    for (let answer = 'working'; answer === 'working';) {
      signal.throwIfAborted();
      answer = await ask(port, peer, { type: 'keep', disk: keeper, id });
      if (answer === 'yes') return true;
    }
  }
  return false;
}

async function scanAll({ port }: Context, scope: 'records' | 'vault') {
  const scans = await Promise.all(SHARDS.map(shard => scanShard(port, shard, scope)));
  return scans.flatMap((scan): [FileId, StoredFile][] => [...scan]);
}
