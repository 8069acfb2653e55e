import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { Generation, StoredFiles } from '../../src/runtime/vault/stored-log.ts';
import { needsMarker, type Origin, type Storage, type VaultLog } from './storage.ts';
import { isDatabase, openStorage } from './vaults.ts';

/** The vaults exist already, so no limit applies. The errors of both storages are in the copy's own. */
const OPTIONS = {
  vaultSize: Number.MAX_SAFE_INTEGER,
  vaultCount: Number.MAX_SAFE_INTEGER,
  vaultsSize: Number.MAX_SAFE_INTEGER,
  vaultRate: Number.MAX_SAFE_INTEGER,
  vaultFilesSize: Number.MAX_SAFE_INTEGER,
  vaultsFilesSize: Number.MAX_SAFE_INTEGER,
  onError: (): void => {},
};

/**
 * Copies the current log, blobs, files and access of each vault between folders or databases, and compares the copy with
 * its source. It overwrites nothing, and skips a vault that was copied before. If some vaults fail, it copies the others and then rejects.
 */
export async function copyVaults(
  from: string,
  to: string,
): Promise<{ readonly vaults: number; readonly bytes: number }> {
  if (!isDatabase(from) && !from.includes('://') && !existsSync(from)) {
    throw new Error(`The folder ${from} does not exist.`);
  }
  if (from === to) throw new Error('The source and the target must differ.');
  const source = await openStorage(from, OPTIONS);
  let target: Storage | undefined;
  try {
    if ((await source.list()).length === 0) throw new Error('The source has no vaults.');
    target = await openStorage(to, OPTIONS);
    return await copyAll({ source, target });
  } finally {
    await Promise.all([source.close(), target?.close()]);
  }
}

type Storages = { readonly source: Storage; readonly target: Storage };

async function copyAll({ source, target }: Storages): ReturnType<typeof copyVaults> {
  const ids = await source.list();
  const failures: string[] = [];
  let bytes = 0;
  for (const id of ids) {
    try {
      bytes += await source.use(id, from =>
        target.use(id, to => copyVault({ source, target }, { from, to })),
      );
    } catch (error) {
      failures.push(`${id}: ${(error as Error).message}`);
    }
  }
  if (failures.length === 0) return { vaults: ids.length, bytes };
  throw new Error(
    `${failures.length} of ${ids.length} vaults were not copied:\n${failures.join('\n')}`,
  );
}

async function copyVault(
  { source, target }: Storages,
  { from, to }: { readonly from: VaultLog; readonly to: VaultLog },
): Promise<number> {
  const network = await from.refresh();
  if (network === null) throw new Error('it has no label with its network');
  from.network = to.network = network;
  const open = async (storage: Storage, log: VaultLog): Promise<Origin> => {
    await log.open(1);
    const isEnd = (await storage.vaultOf(network))?.isInUse !== true;
    return { first: log.first, format: log.exists ? log.format : 1, isEnd };
  };
  const origin = await open(source, from);
  if (((await to.refresh()) ?? network) !== network) throw new Error(DIFFERS);
  const isCopied = to.exists;
  if (!isCopied && needsMarker(from.access) && !needsMarker(to.access)) {
    await to.inherit(from.access);
  }
  if (!isDeepStrictEqual(from.access, to.access)) throw new Error(DIFFERS);
  if (!isCopied && from.exists) {
    await to.open(1);
    await write(from, to, origin);
  }
  const copied = await digestOf(to, await open(target, to));
  if (copied.hash !== (await digestOf(from, origin)).hash) {
    throw new Error(isCopied ? DIFFERS : 'its copy differs from it');
  }
  const fileBytes = await copyFiles(from.files, to.files);
  await from.confirm(); // A server that still uses the source may have written meanwhile.
  return copied.bytes + fileBytes;
}

/** A piece that the target has stays, so this continues a copy that was interrupted. */
async function copyFiles(from: StoredFiles, to: StoredFiles): Promise<number> {
  let total = 0;
  for (let names = await from.list('', ''); names.length > 0;) {
    for (const name of names) {
      const bytes = await from.get(name);
      if (!bytes) throw new Error(`piece ${name} is damaged, or was deleted during the copy`);
      await to.put(name, bytes);
      if (!isDeepStrictEqual(await to.get(name), bytes)) throw new Error(DIFFERS);
      total += bytes.length;
    }
    names = await from.list('', names.at(-1) ?? '');
  }
  return total;
}

const DIFFERS = 'the target has this vault with other contents. Delete it there, and copy again';

async function write(from: Generation, to: VaultLog, origin: Origin): Promise<void> {
  const staged = await to.stage(origin);
  try {
    for await (const { name, bytes } of piecesOf(from)) {
      if (name) await staged.putBlob(name, bytes);
      else await staged.append(bytes, { beginsSegment: false, isDurable: false });
    }
    await to.commit();
  } finally {
    await to.abandon();
  }
}

async function digestOf(log: Generation, origin: Origin): Promise<{ hash: string; bytes: number }> {
  const hash = createHash('sha256').update(JSON.stringify(origin));
  let total = 0;
  for await (const { name, bytes } of piecesOf(log)) {
    hash.update(`${name} ${bytes.length} `).update(bytes);
    total += bytes.length;
  }
  return { hash: hash.digest('hex'), bytes: total };
}

/** The records, whose `name` is empty, and then the blobs. */
async function* piecesOf(log: Generation): AsyncGenerator<{ name: string; bytes: Uint8Array }> {
  for (let number = log.first; number <= log.last;) {
    const records = await log.read(number);
    number += records.length;
    yield* records.map(bytes => ({ name: '', bytes }));
  }
  for (const name of (await log.listBlobs()).sort()) {
    const bytes = await log.getBlob(name);
    if (!bytes) throw new Error(`blob ${name} was deleted during the copy`);
    yield { name, bytes };
  }
}
