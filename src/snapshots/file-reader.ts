import type { Environment } from '../index.ts';
import { streamOfBlob } from '../kit/blob-stream.ts';
import type { BlockReader } from './block-reader.ts';
import { damaged } from './errors.ts';
import type { FileHead } from './format.ts';
import type { SnapshotOptions, SnapshotSource } from './types.ts';

/** Stores one file, and resolves to the id that its bytes have. */
export type StoreFile = (head: FileHead, bytes: ReadableStream<Uint8Array>) => Promise<string>;

interface Reading extends Pick<SnapshotOptions, 'onProgress'> {
  /** The size of the snapshot, if it is known. */
  readonly size: number | null;
  readonly store: StoreFile;
}

/** Ends the bytes of a file that the backup could read only in part. */
class Incomplete extends Error {}

/** The source, as a tab with this environment reads it. A simulated tab must know when it waits for a `Blob`. */
export function sourceIn(environment: Environment, source: SnapshotSource): SnapshotSource {
  return source instanceof Blob ? () => streamOfBlob(source, environment) : source;
}

/** Passes each file of a snapshot to `store`. The stream of a file that is not whole fails, and the next file follows. */
export async function readFiles(reader: BlockReader, reading: Reading): Promise<void> {
  const { size, store, onProgress } = reading;
  const report = (): void => {
    const { bytes } = reader.summary;
    onProgress?.({ phase: 'files', share: size === null ? null : bytes / size, bytes });
  };

  for (let block = await reader.next(); block; block = await reader.next()) {
    if (block.kind !== 'file') continue;

    const head = block.body;
    try {
      const id = await store(head, bytesOf(head, reader, report));
      if (id !== head.id) throw damaged(`the bytes of file ${head.id} have another hash`);
    } catch (error) {
      if (!(error instanceof Incomplete)) throw error;
    }
  }
  report();
}

function bytesOf(
  head: FileHead,
  reader: BlockReader,
  onBlock: () => void,
): ReadableStream<Uint8Array> {
  let leftBytes = head.size;
  const pull = async (stream: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    const block = await reader.next();
    if (block?.kind !== 'data') throw new Incomplete();

    stream.enqueue(block.body);
    leftBytes -= block.body.length;
    if (leftBytes === 0) stream.close();
    onBlock();
  };
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}
