import { mkdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import * as v from 'valibot';
import { messageOf } from '../../src/core/kernel/errors.ts';
import { MemoryMarkStore } from '../../src/runtime/rendezvous/mark-store.ts';
import { networkName } from '../protocol.ts';
import { codeOf, syncFolder } from '../vaults/files.ts';
import type { Vaults } from '../vaults/vaults.ts';
import type { Marks } from './contract.ts';
import { FileMarks, type FileMarksOptions } from './file-marks.ts';
import { PgMarks } from './pg-marks.ts';

/** The folder of the command's default file, in the working directory. */
export const STATE_FOLDER = '.tabring';

/** The file in the vaults' folder. */
const BESIDE_VAULTS = 'marks';

export type MarksOptions = {
  /** The names of networks that only an always-on peer may found. */
  readonly alwaysOn?: readonly string[] | undefined;
  /** The file that keeps the marks; null keeps them in memory. By default they are with the vaults, or else in memory. */
  readonly marksFile?: string | null | undefined;
};

class MemoryMarks extends MemoryMarkStore implements Marks {
  readonly place = null;

  fault(): Promise<null> {
    return Promise.resolve(null);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** Rejects if the marks cannot be read and written. `bytesMax` bounds the memory of those that are not in a database. */
export async function openMarks(
  { marksFile, bytesMax }: MarksOptions & { readonly bytesMax?: number | undefined },
  vaults: Vaults | null,
): Promise<Marks> {
  if (typeof marksFile === 'string') {
    const path = resolve(marksFile);
    return openFile(path, { bytesMax, prepare: () => createFolder(dirname(path)) });
  }
  if (marksFile === undefined && vaults?.shared) return PgMarks.open(vaults.shared.database);
  if (marksFile === undefined && vaults?.folder) {
    const { folder } = vaults;
    return openFile(join(folder.path, BESIDE_VAULTS), {
      bytesMax,
      prepare: () => folder.checkLock(),
    });
  }
  return new MemoryMarks({ bytesMax });
}

/** Throws unless this is the name of a network. */
export function checkMarkedName(name: string): string {
  if (v.safeParse(networkName, name, { abortEarly: true }).success) return name;
  throw new Error(`always-on must be a network name of 1 to 128 characters, got "${name}"`);
}

async function openFile(path: string, options: FileMarksOptions): Promise<Marks> {
  try {
    return await FileMarks.open(path, options);
  } catch (cause) {
    const isOfSystem = /^E[A-Z]+$/.test(codeOf(cause));
    const advice = isOfSystem
      ? ' Name a writable file with --marks FILE. With --marks none, a restart lets a new device found a second network.'
      : '';
    throw new Error(`Cannot keep the marks in ${path}: ${messageOf(cause)}.${advice}`, { cause });
  }
}

/** Creates only the default folder. Any other one that is missing may be a volume that is not mounted. */
async function createFolder(folder: string): Promise<void> {
  if (basename(folder) !== STATE_FOLDER) return;
  if ((await mkdir(folder, { recursive: true, mode: 0o700 })) === undefined) return;

  await writeFile(join(folder, '.gitignore'), '*\n');
  await syncFolder(dirname(folder));
}
