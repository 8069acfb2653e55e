import { realpath } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { BLOB_BYTES_MAX, FILE_PIECE_BYTES_MAX } from '../../../src/runtime/vault/frames.ts';
import { damaged } from '../records.ts';
import { needsMarker, type VaultLog } from '../storage.ts';
import { checkPlace, isDatabase, openStorage } from '../vaults.ts';
import { createTarget, giveToOwner, isBackup, markBackup, replaceBackup } from './backup-folder.ts';
import { withSource } from './open-source.ts';
import { forEachVault, listSome, type Tally, type VaultImage, type VaultSource } from './source.ts';

/** The vaults exist already, so no limit applies. The errors of the target are in the copy's own. */
const OPTIONS = {
  vaultSize: Number.MAX_SAFE_INTEGER,
  vaultCount: Number.MAX_SAFE_INTEGER,
  vaultsSize: Number.MAX_SAFE_INTEGER,
  vaultRate: Number.MAX_SAFE_INTEGER,
  vaultFilesSize: Number.MAX_SAFE_INTEGER,
  vaultsFilesSize: Number.MAX_SAFE_INTEGER,
  isCopy: true,
  onError: (): void => {},
};

const SAME = 'The source and the target must differ.';

const DIFFERS =
  "the target has this vault with other contents. In an earlier backup, pass --replace. In a server's storage, remove this vault first";

/**
 * Copies the current log, blobs, files and access of each vault between folders or databases, and compares the copy with
 * what it has read. Servers may be using the source. It overwrites nothing, and skips a vault that was copied before. If
 * some vaults fail, it copies the others and then rejects. With `replaces`, a backup changes only if all succeed.
 */
export function copyVaults(
  from: string,
  to: string,
  { replaces = false } = {},
): Promise<Tally & { kept?: number }> {
  return withSource(from, async source => {
    checkPlace(to);
    if (from === to) throw new Error(SAME);
    if (replaces && isDatabase(to)) throw new Error('--replace needs a folder as the target.');
    await listSome(source);
    if (isDatabase(to)) return copyAll(source, to);
    const folder = await createTarget(to);
    if (!isDatabase(from) && (await realpath(from)) === folder) throw new Error(SAME);
    try {
      if (replaces) return await replaceBackup(folder, draft => copyAll(source, draft));
      if (await isBackup(folder)) await markBackup(folder);
      return await copyAll(source, folder);
    } finally {
      await giveToOwner(folder);
    }
  });
}

async function copyAll(source: VaultSource, to: string): Promise<Tally> {
  const target = await openStorage(to, OPTIONS);
  const copyVault = (written: VaultSource, id: string, image: VaultImage): Promise<number> =>
    target.use(id, async log => {
      log.network = image.network;
      if (((await log.refresh()) ?? image.network) !== image.network) throw new Error(DIFFERS);
      const isNew =
        !log.exists && (!needsMarker(log.access) || isDeepStrictEqual(log.access, image.access));
      if (isNew) await write(image, log);
      if (!isDeepStrictEqual(await written.read(id), image)) {
        throw new Error(isNew ? 'its copy differs from it' : DIFFERS);
      }
      return image.origin?.isEnd === false ? copyFiles(source, id, log) : 0;
    });
  try {
    return await withSource(to, written =>
      forEachVault(source, 'were not copied', (id, image) => copyVault(written, id, image)),
    );
  } finally {
    await target.close();
  }
}

async function write({ access, origin, records, blobs }: VaultImage, to: VaultLog): Promise<void> {
  if (needsMarker(access) && !needsMarker(to.access)) await to.inherit(access);
  if (!origin) return;
  await to.open(1);
  const staged = await to.stage(origin);
  try {
    for (const record of records) {
      await staged.append(record, { beginsSegment: false, isDurable: false });
    }
    for (const [name, bytes] of blobs) {
      checkSize(`blob ${name}`, bytes, BLOB_BYTES_MAX);
      await staged.putBlob(name, bytes);
    }
    await to.commit();
  } finally {
    await to.abandon();
  }
}

/** A piece that the target has stays, so this continues a copy that was interrupted. */
async function copyFiles(source: VaultSource, id: string, { files }: VaultLog): Promise<number> {
  let total = 0;
  for await (const [name, bytes] of source.piecesOf(id)) {
    checkSize(`piece ${name}`, bytes, FILE_PIECE_BYTES_MAX);
    await files.put(name, bytes);
    if (!isDeepStrictEqual(await files.get(name), bytes)) throw new Error(DIFFERS);
    total += bytes.length;
  }
  // A file is deleted a month after the log has stopped naming it. Only the vault's end takes files that the copy names.
  if ((await source.summaryOf(id))?.state === 'used') return total;
  throw new Error('it was removed or deleted during the copy. Copy again');
}

function checkSize(what: string, { length }: Uint8Array, bytesMax: number): void {
  if (length === 0 || length > bytesMax) throw damaged(`${what} has ${length} bytes`);
}
