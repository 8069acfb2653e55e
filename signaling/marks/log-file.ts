import { rename, rm, type FileHandle } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncFolder, unlessMissing, withFile } from '../vaults/files.ts';

/** A new file may get the inode of a removed one, so its last bytes are compared too. */
const TAIL_BYTES = 512;

type Look = { readonly ino: number; readonly size: number; readonly tail: Buffer };

/** A text file that grows at its end, or is replaced whole. Each write is durable when it resolves. Calls must not overlap. */
export class LogFile {
  readonly #path: string;
  readonly #draft: string;
  /** The file as this process has last read or written it. */
  #known: Look | null = null;
  /** A failed write may have left a part of its text. */
  #isTorn = false;

  constructor(path: string) {
    this.#path = path;
    this.#draft = `${path}.new`;
  }

  /** Empty if there is no file. Rejects if the file cannot be written. */
  async read(): Promise<string> {
    const reading = withFile(this.#path, 'r+', async file => {
      const bytes = await file.readFile();
      await file.datasync(); // A killed server may have written a line that is not on the disk yet.
      this.#known = await lookAt(file, bytes.length);
      return bytes.toString();
    });
    return (await unlessMissing(reading)) ?? '';
  }

  /** Rejects if the folder does not allow `replace`. */
  async checkFolder(): Promise<void> {
    await withFile(this.#draft, 'w', () => Promise.resolve());
    await rm(this.#draft, { force: true });
  }

  /** Whether the operator or another process has removed, replaced or changed the file. */
  async isChanged(): Promise<boolean> {
    const known = this.#known;
    const size = this.#isTorn ? known?.size : undefined;
    const found = await unlessMissing(withFile(this.#path, 'r', file => lookAt(file, size)));
    if (!found || !known) return true;
    return found.ino !== known.ino || found.size !== known.size || !found.tail.equals(known.tail);
  }

  async append(text: string): Promise<void> {
    const known = this.#known;
    if (!known) throw new Error('the file must be read or replaced first');

    this.#known = await withFile(this.#path, 'a+', async file => {
      if (this.#isTorn) await file.truncate(known.size);
      this.#isTorn = true;
      await file.appendFile(text);
      await file.datasync();
      return lookAt(file, known.size + Buffer.byteLength(text));
    });
    this.#isTorn = false;
  }

  /** A crash leaves the old text or the new one. Other work runs between two chunks. */
  async replace(chunks: Iterable<string>): Promise<void> {
    try {
      const written = await withFile(this.#draft, 'w+', async file => {
        for (const chunk of chunks) await file.writeFile(chunk); // It goes on at the current position.
        await file.datasync();
        return lookAt(file);
      });
      await rename(this.#draft, this.#path);
      await syncFolder(dirname(this.#path));
      this.#known = written;
      this.#isTorn = false;
    } finally {
      await rm(this.#draft, { force: true });
    }
  }
}

/** Describes the file, or its first `length` bytes. */
async function lookAt(file: FileHandle, length?: number): Promise<Look> {
  const stats = await file.stat();
  const size = length ?? stats.size;
  const tail = Buffer.alloc(Math.min(size, TAIL_BYTES));
  await file.read(tail, 0, tail.length, size - tail.length);
  return { ino: stats.ino, size, tail };
}
