import { makeZip } from 'client-zip';
import { streamOfBlob } from '../../kit/blob-stream.ts';
import { utf8Length } from '../../kit/bytes.ts';
import { chunksOf } from '../../kit/chunks.ts';
import { messageOf } from '../../kit/errors.ts';
import { concernsOneStream, failuresIn, type ItemFailure } from '../../kit/item-failures.ts';
import { checks } from './errors.ts';
import { numbered } from './names.ts';
import type { Folder, FolderItem } from './types.ts';
import { checkFolder, checkItem } from './write-all.ts';

/** The dates that a zip can hold. */
const EARLIEST_MS = Date.UTC(1980, 0, 2);
const LATEST_MS = Date.UTC(2107, 0, 1);
const NAME_BYTES_MAX = 255;
const DEVICE = /^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[\d¹²³]) *(\.|$)/i;

/** An entry cannot be taken back once it has begun. So this much of a file is read first. */
const AHEAD_BYTES = 32 * 2 ** 20;
const CHUNK_BYTES = 2 ** 16;

/** The entry that names what the archive lacks. */
const REPORT_NAME = 'MISSING FILES.txt';

/** A name that Windows, macOS and Linux all accept, and that none of them reads as a path. */
function portable(name: string, number: number): string {
  const plain = name.toWellFormed().replace(/[\p{Cc}<>:"\\|?*]/gu, '_');
  const fits = (each: string): boolean => utf8Length(each) <= NAME_BYTES_MAX;
  const short = numbered(DEVICE.test(plain) ? `_${plain}` : plain, number, fits);
  const safe = short.replace(/[. ]+$/, ending => '_'.repeat(ending.length));
  return DEVICE.test(safe) ? `_${safe.slice(1)}` : safe; // Shortening can leave a device's name.
}

/** Maps paths to portable ones that differ also on a disk that ignores case and Unicode form. */
class ZipPaths {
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

/** Options of `zip`. */
export interface ZipOptions {
  /** Called for each item that the archive lacks, or has only the start of. */
  readonly onFailure?: (failure: ItemFailure) => void;
}

type ZipEntry = { name: string; lastModified?: number | undefined } & (
  | { input: AsyncIterable<Uint8Array> | string }
  | { input?: never }
);

/**
 * Streams a folder as an uncompressed zip file. Names that some systems refuse are changed. Files that cannot be read
 * are left out, and a last entry names them.
 */
export function zip(folder: Folder, options: ZipOptions = {}): ReadableStream<Uint8Array> {
  checkFolder(folder);
  checks.optional('function', { onFailure: checks.object('options', options).onFailure });
  const cancelled = new AbortController();
  const reader = makeZip(entriesOf(folder, options, cancelled.signal)).getReader();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await reader.read();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    // `makeZip` does not cancel the file that it is reading.
    cancel: reason => cancelled.abort(reason),
  });
}

async function* entriesOf(
  folder: Folder,
  { onFailure }: ZipOptions,
  signal: AbortSignal,
): AsyncGenerator<ZipEntry> {
  const paths = new ZipPaths();
  const lines: string[] = [];
  const report = (failure: ItemFailure, state = 'missing'): void => {
    // A name may contain line breaks.
    lines.push(`${JSON.stringify(failure.path)} is ${state}: ${messageOf(failure.error)}\r\n`);
    onFailure?.(failure);
  };
  try {
    for await (const item of folder) {
      checkItem(item);
      const { path, data, modifiedAt } = item;
      const onError = (error: unknown, state?: string): void => {
        if (signal.aborted || !concernsOneStream(error)) throw error;
        report({ path, error }, state);
      };
      const input = data && (await contentOf(data, onError, signal));
      if (input === null) continue;
      const name = paths.of(path, data === undefined);
      const lastModified = modifiedAt && Math.min(Math.max(modifiedAt, EARLIEST_MS), LATEST_MS);
      if (input) yield { name, lastModified, input };
      else if (name !== '') yield { name, lastModified };
    }
  } catch (error) {
    for (const failure of failuresIn(error)) report(failure);
  }
  if (lines.length > 0) yield { name: paths.of(REPORT_NAME, false), input: lines.join('') };
}

/** The chunks of a file, of which the first have been read already; null if that has failed. */
async function contentOf(
  data: NonNullable<FolderItem['data']>,
  onError: (error: unknown, state?: string) => void,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array> | null> {
  const ahead: Uint8Array[] = [];
  let chunks: AsyncGenerator<Uint8Array>;
  try {
    const stream = data instanceof Blob ? streamOfBlob(data) : data.stream();
    chunks = chunksOf(stream, CHUNK_BYTES, { signal });
    while (ahead.length * CHUNK_BYTES < AHEAD_BYTES) {
      const next = await chunks.next();
      if (next.done) break;
      ahead.push(next.value);
    }
  } catch (error) {
    onError(error);
    return null;
  }
  async function* all(): AsyncGenerator<Uint8Array> {
    for (let chunk = ahead.shift(); chunk; chunk = ahead.shift()) yield chunk;
    try {
      yield* chunks;
    } catch (error) {
      onError(error, 'cut short');
    }
    signal.throwIfAborted();
  }
  return all();
}
