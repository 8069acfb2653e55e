import { BlockReader } from './block-reader.ts';
import { sizeOf } from './byte-reader.ts';
import { checks } from './errors.ts';
import type { StoredItem } from './format.ts';
import type { SnapshotHeader, SnapshotOptions, SnapshotSource, SnapshotSummary } from './types.ts';

/**
 * Reads only the start of a snapshot, so the rest may be damaged. Needs no browser.
 *
 * @throws SnapshotError `not-a-snapshot`, `later-format`, `truncated`, `damaged`; errors of the source.
 */
export async function readSnapshotHeader(
  source: SnapshotSource,
  options: Pick<SnapshotOptions, 'signal'> = {},
): Promise<SnapshotHeader> {
  const reader = await BlockReader.open(source, checks.wait(options).signal);
  reader.close();
  return reader.header;
}

/**
 * Reads a whole snapshot, checks it, and says what it contains. Needs no browser and no network.
 *
 * @throws SnapshotError `not-a-snapshot`, `later-format`, `truncated`, `damaged`; errors of the source.
 */
export function verifySnapshot(
  source: SnapshotSource,
  options: SnapshotOptions = {},
): Promise<SnapshotSummary> {
  return scan(source, options, () => {});
}

/** Verifies a snapshot, and passes each item to `onItem`. Until it resolves, the rest of the file may be damaged. */
export async function scan(
  source: SnapshotSource,
  options: SnapshotOptions,
  onItem: (item: StoredItem) => void,
): Promise<SnapshotSummary> {
  const { signal, onProgress } = checkOptions(options);
  const size = sizeOf(source);
  const reader = await BlockReader.open(source, signal);
  try {
    for (;;) {
      const block = await reader.next();
      if (block?.kind === 'items') block.body.forEach(onItem);
      const { summary } = reader;
      const share = size === null ? null : summary.bytes / size;
      onProgress?.({ phase: 'checking', share, bytes: summary.bytes });
      if (!block) return summary;
    }
  } finally {
    reader.close();
  }
}

export function checkOptions<Options extends SnapshotOptions>(options: Options): Options {
  checks.optional('function', { onProgress: checks.wait(options).onProgress });
  return options;
}
