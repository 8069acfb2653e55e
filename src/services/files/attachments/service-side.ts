import type { Tabring } from '../../../index.ts';
import { withSignals } from '../../../kit/waiting.ts';
import { addFile, goesInline } from '../add.ts';
import { hasPiece, pieceBytesOf } from '../disk/disk.ts';
import { FilesError } from '../errors.ts';
import { INLINE_BYTES } from '../keeping/record.ts';
import { hashOf, isHashOfPiece, type Bytes, type Manifest } from '../manifest.ts';
import { borrowFiles } from '../open-files.ts';
import type { FilesParts } from '../tab-files.ts';
import type { FileData, FileId, Files } from '../types.ts';

/* The files service, as attachments use it. Not part of the package's API. */

export { idOf, parseManifest, type Manifest } from '../manifest.ts';
export { FilesError };

/** The ring's files. They are opened with the default options unless the application has opened them. */
export async function filesOf(ring: Tabring): Promise<Files> {
  return (await borrowFiles(ring)).files;
}

/** A file whose pieces another device sends. It lies in the cache until it is complete. */
export class IncomingFile {
  /** Lets the pieces be evicted again. */
  readonly release: () => void;
  readonly #id: FileId;
  readonly #manifest: Manifest;
  readonly #parts: FilesParts;
  readonly #copies: number;

  private constructor(id: FileId, manifest: Manifest, parts: FilesParts, copies: number) {
    this.#id = id;
    this.#manifest = manifest;
    this.#parts = parts;
    this.#copies = copies;
    this.release = parts.disk.use(id);
  }

  /** Rejects with `no-space`. */
  static async open(ring: Tabring, id: FileId, manifest: Manifest): Promise<IncomingFile> {
    const { parts, files } = await borrowFiles(ring);
    const file = new IncomingFile(id, manifest, parts, files.copies);
    try {
      const { size, bytes } = manifest;
      await parts.disk.create({ id, size, manifest: bytes, retention: 'cache' });
      return file;
    } catch (error) {
      file.release();
      throw error;
    }
  }

  /** The number of pieces before the first one that the disk lacks. */
  get storedCount(): number {
    const file = this.#parts.disk.file(this.#id);
    let count = 0;
    while (count < this.#manifest.pieceCount && hasPiece(file, count)) count += 1;
    return count;
  }

  /** Returns false, and stores nothing, unless the bytes are that piece of the file. */
  async write(index: number, bytes: Bytes): Promise<boolean> {
    const manifest = this.#manifest;
    const { disk, ring } = this.#parts;
    const isPiece =
      index < manifest.pieceCount &&
      bytes.length === pieceBytesOf(manifest.size, index) &&
      isHashOfPiece(manifest, index, await hashOf(bytes, ring.environment));
    if (isPiece) await disk.write(this.#id, index, bytes);
    return isPiece;
  }

  /** Enters the complete file, with a pin of this name for a day. */
  async keep(pin: string, signal: AbortSignal): Promise<void> {
    const id = this.#id;
    const { size } = this.#manifest;
    const { disk, keeping } = this.#parts;
    const isInline = goesInline(size, this.#parts.isGuarded());
    const bytes = isInline ? ((await disk.read(id, 0)) ?? new Uint8Array()) : null;
    const file = { id, size, copies: this.#copies, elsewhere: false, pin, bytes };
    await keeping.register(file, () => disk.retain(id, 'kept'), { signal });
  }
}

/** Adds a file that was saved beside an outbox: with the hold of its `add`, or else only for a day. */
export async function addSaved(
  ring: Tabring,
  data: FileData,
  { hold, signal }: { readonly hold: string | undefined; readonly signal: AbortSignal },
): Promise<void> {
  const { parts, files } = await borrowFiles(ring);
  await withSignals([signal, parts.signal], own =>
    addFile(data, { copies: files.copies, hold, signal: own }, parts),
  );
}

/** Ends the hold of an `add` whose edits have failed. */
export async function endHold(
  ring: Tabring,
  { id, name }: { readonly id: FileId; readonly name: string },
  signal: AbortSignal,
): Promise<void> {
  await (await borrowFiles(ring)).parts.keeping.endHold(id, name, { signal });
}

/** Whether an added file can be read now. */
export async function isPresent(ring: Tabring, id: FileId): Promise<boolean> {
  return (await (await borrowFiles(ring)).parts.keeping.inspect(id)).absence === null;
}

/** Whether this browser has the file, and its record will last for a day. Only `add` enters the bytes of an inline file. */
export async function isEntered(ring: Tabring, id: FileId): Promise<boolean> {
  const { disk, keeping } = (await borrowFiles(ring)).parts;
  const file = disk.file(id);
  return file?.missing === 0 && file.size > INLINE_BYTES && keeping.isPinned(id);
}

/** Resolves when the vault has the file, or it has its copies, or no present browser is left to ask for one. */
export async function spread(ring: Tabring, id: FileId): Promise<void> {
  await (await borrowFiles(ring)).parts.keeping.spread(id);
}
