import { makeZip } from 'client-zip';
import { utf8Length } from '../../kit/bytes.ts';
import { numbered } from './names.ts';
import type { Folder } from './types.ts';
import { checkFolder, checkItem } from './write-all.ts';

/** The dates that a zip can hold. */
const [EARLIEST_MS, LATEST_MS] = [Date.UTC(1980, 0, 2), Date.UTC(2107, 0, 1)];
const NAME_BYTES_MAX = 255;
const DEVICE = /^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[\d¹²³]) *(\.|$)/i;

/** A name that Windows, macOS and Linux all accept, and that none of them reads as a path. */
function portable(name: string, number: number): string {
  const plain = name.toWellFormed().replace(/[\p{Cc}<>:"\\|?*]/gu, '_');
  const fits = (each: string): boolean => utf8Length(each) <= NAME_BYTES_MAX;
  const short = numbered(DEVICE.test(plain) ? `_${plain}` : plain, number, fits);
  const safe = short.replace(/[. ]+$/, ending => '_'.repeat(ending.length));
  return DEVICE.test(safe) ? `_${safe.slice(1)}` : safe; // Shortening can leave a device's name.
}

/** Maps paths to portable ones that differ also on a disk that ignores case and Unicode form. */
export class ZipPaths {
  readonly #folders = new Map<string, string>();
  readonly #taken = new Set<string>();

  of(path: string, isFolder: boolean): string {
    const names = path.split('/').filter(name => name !== '');
    const file = isFolder ? undefined : (names.pop() ?? '_');
    let folder = '';
    for (const name of names) {
      const key = folder + name;
      folder = this.#folders.get(key) ?? `${this.#take(folder, name)}/`;
      this.#folders.set(key, folder);
    }
    return file === undefined ? folder : this.#take(folder, file);
  }

  #take(folder: string, name: string): string {
    for (let number = 1; ; number++) {
      const path = folder + portable(name, number);
      const key = path.normalize('NFD').toUpperCase();
      if (this.#taken.has(key)) continue;
      this.#taken.add(key);
      return path;
    }
  }
}

/** Streams a folder as an uncompressed zip file. Names that some systems refuse are changed. */
export function zip(folder: Folder): ReadableStream<Uint8Array> {
  checkFolder(folder);
  const cancelled = new AbortController();
  const paths = new ZipPaths();

  async function* entries(): AsyncGenerator<ZipEntry> {
    for await (const item of folder) {
      checkItem(item);
      const { path, data, modifiedAt } = item;
      const name = paths.of(path, data === undefined);
      const lastModified = modifiedAt && Math.min(Math.max(modifiedAt, EARLIEST_MS), LATEST_MS);
      // `makeZip` does not cancel the file that it is reading.
      const input = data?.stream().pipeThrough(new TransformStream(), cancelled);
      if (input) yield { name, lastModified, input };
      else if (name !== '') yield { name, lastModified };
    }
  }

  const reader = makeZip(entries()).getReader();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await reader.read();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: reason => cancelled.abort(reason),
  });
}

type ZipEntry = { name: string; lastModified: number | undefined } & (
  | { input: ReadableStream<Uint8Array> }
  | { input?: never }
);
