/** The browser reads a download's URL some time after the click. */
const REVOKE_MS = 60_000;

/** Lets the browser save a stream as a file. `onProgress` gets the bytes read so far. */
export async function saveStream(
  stream: ReadableStream<Uint8Array>,
  name: string,
  { signal, onProgress }: { signal?: AbortSignal; onProgress?: (bytes: number) => void } = {},
): Promise<void> {
  // `Response.blob` would replace the stream's error with a `TypeError`.
  const parts: Blob[] = [];
  let bytes = 0;
  const sink = new WritableStream<Uint8Array<ArrayBuffer>>({
    write(chunk) {
      parts.push(new Blob([chunk]));
      bytes += chunk.length;
      onProgress?.(bytes);
    },
  });
  await stream.pipeTo(sink, signal && { signal });
  // With its real type, an HTML or SVG file could run as the application at this URL.
  const href = URL.createObjectURL(new Blob(parts, { type: 'application/octet-stream' }));
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), REVOKE_MS);
}
