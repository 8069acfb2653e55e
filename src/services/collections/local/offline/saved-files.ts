import * as v from 'valibot';
import type { Environment } from '../../../../index.ts';
import { randomHex } from '../../../../kit/bytes.ts';
import { slicesOf } from '../../../../kit/chunks.ts';
import * as format from '../../../files/attachments/manifest-side.ts';
import type { Bytes } from '../../../files/attachments/manifest-side.ts';
import type { Attachment } from '../../model/attachment.ts';
import type { Device, DiskTransaction } from './disk/device.ts';

/*
 * The files of `add` lie in the database of the outbox, so they last as long as the edits that name them.
 *
 *   file/ID         the header; before the id is known, its name is the key
 *   manifest/KEY
 *   piece/KEY/INDEX
 */

/** One transaction stores so many pieces. The outbox waits for it. */
const SLICE_BYTES = 8 * format.PIECE_BYTES;
/** A file that no edit names is deleted after this time. */
const UNUSED_MS = 7 * 86_400_000;

const headerSchema = v.object({
  name: v.string(),
  /** Random, so that two tabs that add the same file do not share pieces. */
  key: v.string(),
  size: v.number(),
  atMs: v.number(),
  isUploaded: v.boolean(),
  /** Added more than once: the commit of one edit says nothing about the other uses. */
  isShared: v.exactOptional(v.boolean()),
});

export type Header = v.InferOutput<typeof headerSchema>;

/** The files that this device has added, and that the network may still need. */
export class SavedFiles {
  readonly #device: Device;
  readonly #environment: Environment;

  constructor(device: Device, environment: Environment) {
    this.#device = device;
    this.#environment = environment;
  }

  /** If it rejects, nothing stays stored. */
  async add(blob: Blob, signal: AbortSignal): Promise<Attachment> {
    const environment = this.#environment;
    const { size } = blob;
    const key = randomHex(environment, 8);
    const draft: Header = { name: key, key, size, atMs: environment.wallMs(), isUploaded: false };
    await this.#write(async tx => tx.put(`file/${key}`, draft));
    try {
      const manifest = format.createManifest(size, await this.#store(blob, key, signal));
      const id = await format.idOf(manifest, environment);
      await this.#write(async tx => {
        const known = await headerIn(tx, id);
        tx.put(`file/${id}`, { ...draft, name: id, key: known?.key ?? key, isShared: !!known });
        if (known) return remove(tx, draft);
        tx.delete(`file/${key}`);
        tx.put(`manifest/${key}`, manifest.bytes);
      });
      return { id, size };
    } catch (error) {
      // If this fails too, a sweep removes the draft.
      await Promise.allSettled([this.#write(async tx => remove(tx, draft))]);
      throw error;
    }
  }

  header(id: string): Promise<Header | undefined> {
    return this.#device.transact('readonly', tx => headerIn(tx, id));
  }

  /** Undefined if the file has been deleted. */
  manifest({ key }: Header): Promise<Bytes | undefined> {
    return this.#bytes(`manifest/${key}`);
  }

  /** Undefined if the file has been deleted. */
  piece({ key }: Header, index: number): Promise<Bytes | undefined> {
    return this.#bytes(`piece/${key}/${index}`);
  }

  /** The bytes from `from` to before `to`. Undefined if the file is deleted meanwhile. */
  async read(header: Header, from: number, to: number): Promise<Bytes[] | undefined> {
    const parts: Bytes[] = [];
    for (
      let index = Math.floor(from / format.PIECE_BYTES);
      index < format.pieceCountOf(to);
      index++
    ) {
      const piece = await this.piece(header, index);
      const start = index * format.PIECE_BYTES;
      if (!piece) return undefined;
      parts.push(piece.subarray(Math.max(0, from - start), to - start));
    }
    return parts;
  }

  markUploaded(id: string): Promise<void> {
    return this.#write(async tx => {
      const header = await headerIn(tx, id);
      if (header) tx.put(`file/${id}`, { ...header, isUploaded: true });
    });
  }

  /** Deletes the files that no edit names, if they are uploaded or old. */
  sweep(named: ReadonlySet<string>): Promise<void> {
    const oldMs = this.#environment.wallMs() - UNUSED_MS;
    return this.#write(async tx => {
      for (const header of await tx.list('file/', 'file0')) {
        if (!v.is(headerSchema, header) || named.has(header.name)) continue;
        if ((header.isUploaded && !header.isShared) || header.atMs < oldMs) remove(tx, header);
      }
    });
  }

  /** Returns the hashes of the pieces. */
  async #store(blob: Blob, key: string, signal: AbortSignal): Promise<Bytes[]> {
    const hashes: Bytes[] = [];
    for await (const slice of slicesOf(blob, SLICE_BYTES, this.#environment)) {
      signal.throwIfAborted();
      const pieces = Array.from({ length: format.pieceCountOf(slice.length) }, (_, at) =>
        slice.slice(at * format.PIECE_BYTES, (at + 1) * format.PIECE_BYTES),
      );
      const [own] = await Promise.all([
        Promise.all(pieces.map(piece => format.hashOf(piece, this.#environment))),
        this.#write(async tx => {
          pieces.forEach((piece, at) => tx.put(`piece/${key}/${hashes.length + at}`, piece));
        }),
      ]);
      hashes.push(...own);
    }
    return hashes;
  }

  async #bytes(name: string): Promise<Bytes | undefined> {
    const found = await this.#device.transact('readonly', tx => tx.get(name));
    return found instanceof Uint8Array ? (found as Bytes) : undefined;
  }

  #write(work: (tx: DiskTransaction) => Promise<void>): Promise<void> {
    return this.#device.transact('readwrite', work);
  }
}

async function headerIn(tx: DiskTransaction, id: string): Promise<Header | undefined> {
  const header = await tx.get(`file/${id}`);
  return v.is(headerSchema, header) ? header : undefined;
}

function remove(tx: DiskTransaction, { name, key, size }: Header): void {
  tx.delete(`file/${name}`);
  tx.delete(`manifest/${key}`);
  for (let index = 0; index < format.pieceCountOf(size); index++) {
    tx.delete(`piece/${key}/${index}`);
  }
}
