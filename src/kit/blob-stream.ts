import type { Environment } from '../index.ts';

const SLICE_BYTES = 2 ** 20;

/**
 * Like `blob.stream()`, but it also works in a simulation. Node delivers that stream in real time, for which a
 * simulation does not wait. It reads the slices of a `Blob` in memory at once. A `Blob` on disk needs `environment`.
 */
export function streamOfBlob(
  blob: Blob,
  environment?: Pick<Environment, 'external'>,
): ReadableStream<Uint8Array<ArrayBuffer>> {
  let at = 0;

  async function pull(controller: ReadableStreamDefaultController): Promise<void> {
    // A deleted file can have the size 0. Only a read of the file itself is sure to report the loss.
    const slice = blob.size > SLICE_BYTES ? blob.slice(at, at + SLICE_BYTES) : blob;
    const reading = slice.arrayBuffer();
    const bytes = new Uint8Array(await (environment?.external(reading) ?? reading));
    at += SLICE_BYTES;

    if (bytes.length > 0) controller.enqueue(bytes);
    if (at >= blob.size) controller.close();
  }

  return new ReadableStream({ pull }, { highWaterMark: 0 });
}
