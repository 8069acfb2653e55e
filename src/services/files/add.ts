import type { Tabring } from '../../index.ts';
import { randomHex } from '../../kit/bytes.ts';
import { offlineFiles } from '../../kit/offline-files.ts';
import { unlessAborted } from '../../kit/waiting.ts';
import type { Disk, Draft, NewFile } from './disk/disk.ts';
import { FilesError } from './errors.ts';
import { noteAdd } from './keeping/holds.ts';
import type { Keeping } from './keeping/keeping.ts';
import { INLINE_BYTES } from './keeping/record.ts';
import { createManifest, FILE_BYTES_MAX, hashOf, idOf, type Bytes } from './manifest.ts';
import { split } from './split.ts';
import type { AddedFile, AddOptions, FileData } from './types.ts';

/** The options of `add`, checked. The signal's reason is the error to throw. */
type Request = Omit<AddOptions, 'signal' | 'copies'> & { signal: AbortSignal; copies: number };

/** What an `add` needs of the open files. */
interface Parts {
  readonly ring: Tabring;
  readonly disk: Disk;
  readonly keeping: Keeping;
  /** Whether the tab has `authorize`. */
  isGuarded(): boolean;
}

/** An empty file has no content to guard. */
export function goesInline(size: number, isGuarded: boolean): boolean {
  return size <= (isGuarded ? 0 : INLINE_BYTES);
}

/** The application's `add`. A plain call sets a hold, and in a page with offline attachments also saves the file beside the outbox. */
export async function addOrSave(data: FileData, given: Request, parts: Parts): Promise<AddedFile> {
  const { signal, cache, elsewhere, pin } = given;
  if (cache || pin !== undefined) return addFile(data, { ...given, hold: undefined }, parts);

  const request = { ...given, hold: randomHex(parts.ring.environment, 8) };
  const load = !elsewhere && offlineFiles.get(parts.ring);
  const isPart =
    typeof data === 'string' || data instanceof ArrayBuffer || ArrayBuffer.isView(data);
  const blob = load && (isPart ? new Blob([data as BlobPart]) : data);
  if (!load || !(blob instanceof Blob)) return addFile(data, request, parts);
  checkSize(blob.size);
  const addOnline = (own: AbortSignal) => addFile(blob, { ...request, signal: own }, parts);
  return (await load()).add(blob, { hold: request.hold, addOnline }, signal);
}

/** Hashes and stores the data piece by piece, and then enters its record. */
export async function addFile(
  data: FileData,
  request: Request & { readonly hold: string | undefined },
  parts: Parts,
): Promise<AddedFile> {
  const { ring, disk, keeping } = parts;
  const { environment } = ring;
  const isGuarded = parts.isGuarded();
  const { signal, copies, cache = false, elsewhere = false, pin, hold } = request;
  const { pieces, size: knownSize } = split(data, environment, signal);
  checkSize(knownSize ?? 0);
  const hashes: Uint8Array[] = [];
  let size = 0;
  let inline: Bytes = new Uint8Array();
  let draft: Draft | null = cache ? await disk.draft(knownSize) : null;
  try {
    for await (const piece of pieces) {
      signal.throwIfAborted();
      checkSize((size += piece.length));
      if (goesInline(size, isGuarded)) inline = piece;
      else draft ??= await disk.draft(knownSize);
      const [hash] = await Promise.all([hashOf(piece, environment), draft?.append(piece)]);
      hashes.push(hash);
      request.onProgress?.(size);
    }
    const manifest = createManifest(size, hashes);
    const id = await idOf(manifest, environment);
    signal.throwIfAborted();
    const file = { id, manifest: manifest.bytes, retention: cache ? 'cache' : 'kept' } as const;
    const commit = (): Promise<void> => draft?.commit(file) ?? storeInline(disk, file, inline);
    const record = { id, size, copies, elsewhere, pin, hold, bytes: draft ? null : inline };
    if (cache) await commit();
    else await unlessAborted(keeping.register(record, commit, { signal }), signal, why => why);
    if (!cache) noteAdd(ring, id, record);
    return { id, size };
  } finally {
    await draft?.abort();
  }
}

/** The ring has the bytes too, and other keepers take them from there. So a full disk does not fail the call. */
async function storeInline(disk: Disk, file: Omit<NewFile, 'size'>, bytes: Bytes): Promise<void> {
  let draft: Draft | undefined;
  try {
    draft = await disk.draft(bytes.length);
    if (bytes.length > 0) await draft.append(bytes);
    await draft.commit(file);
  } catch (error) {
    if (!(error instanceof FilesError && error.code === 'no-space')) throw error;
  } finally {
    await draft?.abort();
  }
}

function checkSize(size: number): void {
  if (size <= FILE_BYTES_MAX) return;
  throw new FilesError('too-large', `a file must have at most 8 GiB, got ${size} bytes or more`);
}
