import type { Stats } from 'node:fs';
import { rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncFolder, unlessMissing, withFile } from '../vaults/files.ts';

/** A text file that grows at its end, or is replaced whole. Each write is durable when it resolves. Calls must not overlap. */
export class LogFile {
  readonly #path: string;
  readonly #draft: string;
  /** The file as this process has last read or written it. */
  #known: Pick<Stats, 'ino' | 'size'> | null = null;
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
      this.#known = { ino: (await file.stat()).ino, size: bytes.length };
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
    const found = await unlessMissing(stat(this.#path));
    if (!found || found.ino !== this.#known?.ino) return true;
    return this.#isTorn ? found.size < this.#known.size : found.size !== this.#known.size;
  }

  async append(text: string): Promise<void> {
    const known = this.#known;
    if (!known) throw new Error('the file must be read or replaced first');

    await withFile(this.#path, 'a', async file => {
      if (this.#isTorn) await file.truncate(known.size);
      this.#isTorn = true;
      await file.appendFile(text);
      await file.datasync();
    });
    this.#isTorn = false;
    this.#known = { ino: known.ino, size: known.size + Buffer.byteLength(text) };
  }

  /** A crash leaves the old text or the new one. Other work runs between two chunks. */
  async replace(chunks: Iterable<string>): Promise<void> {
    try {
      const written = await withFile(this.#draft, 'w', async file => {
        for (const chunk of chunks) await file.appendFile(chunk);
        await file.datasync();
        return file.stat();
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
