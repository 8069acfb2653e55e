import type { Access } from '../../../src/runtime/vault/server/stored-log.ts';
import type { Origin } from '../storage.ts';

/** A vault at one moment, without its files and its replaced logs. */
export type VaultImage = {
  readonly network: string;
  readonly access: Access;
  /** Null for a marker. */
  readonly origin: Origin | null;
  readonly records: readonly Uint8Array[];
  /** Has every blob that the records name. */
  readonly blobs: ReadonlyMap<string, Uint8Array>;
};

export type VaultSummary = {
  readonly id: string;
  readonly state: 'used' | 'ended' | 'empty' | 'deleted';
  /** Of all its logs, without the files. */
  readonly bytes: number;
  readonly fileBytes: number;
  /** The time of its last write. A tab that runs a vault also writes to it. */
  readonly lastUsed: Date;
};

/** A storage as the operator's commands see it. It takes no lock and raises no fence, so servers may be running. */
export interface VaultSource {
  /** The ids of the vaults and markers, sorted. */
  list(): Promise<string[]>;
  /** Null if the vault is gone by now. */
  summaryOf(id: string): Promise<VaultSummary | null>;
  /** Has every write that was confirmed before the call. Null if the vault is gone by now. Rejects if it is damaged. */
  read(id: string): Promise<VaultImage | null>;
  /** The pieces of its files, with their names. */
  piecesOf(id: string): AsyncIterable<readonly [string, Uint8Array]>;
  /** Leaves the marker. A server that has the vault notices that at its next write or survey. */
  delete(id: string): Promise<void>;
  close(): Promise<void>;
}

export function stateOf(
  { isDeleted }: Access,
  log: { isEnd: boolean } | null,
): VaultSummary['state'] {
  if (log) return log.isEnd ? 'ended' : 'used';
  return isDeleted ? 'deleted' : 'empty';
}

export type Tally = { readonly vaults: number; readonly bytes: number };

/** `work` resolves with the vault's bytes. If some vaults fail, the others are still done, and then it rejects. */
export async function forEachVault(
  source: VaultSource,
  failed: string,
  work: (id: string, image: VaultImage) => Promise<number>,
): Promise<Tally> {
  const ids = await listSome(source);
  const failures = [] as string[];
  const tally = { vaults: 0, bytes: 0 };
  for (const id of ids) {
    try {
      const image = await source.read(id);
      if (!image) continue;
      tally.bytes += await work(id, image);
      for (const { length } of [...image.records, ...image.blobs.values()]) tally.bytes += length;
      tally.vaults += 1;
    } catch (error) {
      failures.push(`${id}: ${explain(error)}`);
    }
  }
  if (failures.length === 0) return tally;
  throw new Error(`${failures.length} of ${ids.length} vaults ${failed}:\n${failures.join('\n')}`);
}

/** An empty source is more often a wrong place or a failed backup than a new server. */
export async function listSome(source: VaultSource): Promise<string[]> {
  const ids = await source.list();
  if (ids.length === 0) throw new Error('The source has no vaults.');
  return ids;
}

/** A refusal is worded for tabs. Its cause has the database's own message. */
export function explain(error: unknown): string {
  const { message, cause } = error as Error;
  return 'code' in (error as Error) && cause instanceof Error ? cause.message : message;
}
