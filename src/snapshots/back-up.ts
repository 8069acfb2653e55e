import { aborted } from '../api/calls/give-up.ts';
import { ProblemEvent } from '../api/problem-event.ts';
import type { RingParts } from '../api/ring-parts.ts';
import { partsOfRings, type Tabring } from '../api/tabring.ts';
import { TabringError } from '../core/kernel/errors.ts';
import { assert } from '../core/kernel/machine.ts';
import { RELEASE } from '../core/kernel/release.ts';
import { lineageIdOf, lineageOf, nameOf } from '../core/replication/lineage/lineage-tag.ts';
import { outboxFlushes } from '../kit/outboxes.ts';
import { Deferred, onAbort, withTimeout } from '../kit/waiting.ts';
import type { Files } from '../services/files/types.ts';
import { BlockWriter } from './block-writer.ts';
import { CutReader } from './cut-reader.ts';
import { takeCut } from './cut.ts';
import { checks } from './errors.ts';
import { blocksOfFiles, type FilesRequest } from './file-blocks.ts';
import { formatOf, inBlocks, networkIdOf, type Block } from './format.ts';
import { Owners } from './owners.ts';
import { PinnedFiles } from './pinned-files.ts';
import { Tally } from './tally.ts';
import type { SnapshotOptions, SnapshotProgress, SnapshotSummary } from './types.ts';
import { checkOptions } from './verify.ts';

const TIMEOUT_MS = 30_000;
const FLUSH_MS = 10_000;

/** Options of `backUp`. */
export interface BackUpOptions extends SnapshotOptions {
  /**
   * Whether the snapshot contains the files that are pinned in it, such as attachments. Default true. The result of
   * `openFiles` also means yes, and the backup then reads them with that handle.
   */
  readonly files?: Files | boolean | undefined;
  /** Files that would make the snapshot larger than this are left out, and listed in `missingFiles`. Default: no limit. */
  readonly bytesMax?: number | undefined;
  /** How long the backup may wait for the replicas, at its start and for each page of items. Default 30,000. */
  readonly timeoutMs?: number | undefined;
}

/** The bytes of a snapshot. */
export interface SnapshotStream extends ReadableStream<Uint8Array<ArrayBuffer>> {
  /** Resolves when the stream has been read to its end. Rejects as the stream does, or with `aborted`. */
  readonly summary: Promise<SnapshotSummary>;
}

/** A block, and how far the backup has come with it. */
type Step = Omit<SnapshotProgress, 'bytes'> & { readonly block: Block };

/**
 * Streams a snapshot of the whole network at one instant. It contains every write that was confirmed before the call,
 * and no transaction in part. Writes pause for a moment when the stream is first read. Works in any tab, also in a
 * guest. A file that cannot be read is listed in the summary's `missingFiles`, and the ring fires a `problem`. In a
 * continuation it has only the data of that side: see `continues` and `lackingShare` in its summary.
 *
 * The stream fails with TabringError `no-majority`; `busy` during a merge of networks, or when peers lose their part of
 * the snapshot before it is read; `aborted`, `left`.
 *
 * @throws TabringError `invalid-argument`.
 */
export function backUp(ring: Tabring, options: BackUpOptions = {}): SnapshotStream {
  const parts = partsOf(ring);
  const { files = true, bytesMax = Infinity, signal: given, onProgress } = checkOptions(options);
  if (typeof files !== 'boolean' && checks.files(files).ring !== ring) {
    throw checks.refusal('files', 'opened on the same ring', files);
  }
  if (bytesMax !== Infinity) checks.number('bytesMax', bytesMax, [0, Number.MAX_SAFE_INTEGER]);
  const controller = new AbortController();
  const { signal } = controller;
  const writer = new BlockWriter();
  const tally = new Tally();
  const roomBytes = (): number => bytesMax - writer.bytes;
  const steps = stepsOf(parts, { ...options, ring, files, signal, roomBytes });
  const summary = new Deferred<SnapshotSummary>();
  let stopListening = (): void => {};

  /** Frees the captures, also while the stream is not being read. */
  const fail = (error: unknown): void => {
    stopListening();
    summary.fail(error);
    controller.abort();
    void steps.return();
  };

  const pull = async (stream: ReadableStreamDefaultController): Promise<void> => {
    const { done, value: step } = await steps.next();
    if (signal.aborted) return;
    const { itemCount, fileCount } = done ? tally.summary(0) : { itemCount: 0, fileCount: 0 };
    const block: Block = done ? { kind: 'trailer', body: { itemCount, fileCount } } : step.block;
    assert(tally.add(block), 'the blocks of a snapshot are written in order');
    const bytes = writer.write(block, formatOf(tally.header));
    if (!done) onProgress?.({ phase: step.phase, share: step.share, bytes: writer.bytes });
    if (signal.aborted) return;
    stream.enqueue(bytes);
    if (!done) return;
    stopListening();
    stream.close();
    const result = tally.summary(writer.bytes);
    summary.reach(result);
    if (result.missingFiles.length === 0) return;
    const text = `the backup lacks ${result.missingFiles.length} of its files: see missingFiles in its summary`;
    ring.dispatchEvent(new ProblemEvent(new TabringError('incomplete-backup', text)));
  };

  const source: UnderlyingDefaultSource<Uint8Array<ArrayBuffer>> = {
    start(stream) {
      stopListening = onAbort(given, () => {
        const error = aborted(given);
        fail(error);
        stream.error(error);
      });
    },
    pull: stream =>
      pull(stream).catch((error: unknown) => {
        fail(error);
        throw error;
      }),
    cancel: () => fail(aborted(undefined)),
  };
  const stream = new ReadableStream(source, { highWaterMark: 0 });
  return Object.assign(stream, { summary: summary.reached });
}

export function partsOf(ring: Tabring): RingParts {
  const parts = partsOfRings.get(checks.ring(ring));
  if (parts) return parts;
  throw checks.refusal('ring', 'joined with the same copy of tabring as tabring/snapshots', ring);
}

/** All blocks but the trailer. */
async function* stepsOf(
  parts: RingParts,
  request: FilesRequest & Pick<BackUpOptions, 'timeoutMs'>,
): AsyncGenerator<Step, void> {
  const { files, signal, timeoutMs = TIMEOUT_MS } = request;
  const { environment, network, tab } = parts;
  const ports = { owners: new Owners(parts, signal), environment, signal, timeoutMs };
  // The page has awaited its offline edits, so it expects them. Those that cannot be sent now stay in its outbox.
  const flush = outboxFlushes.get(request.ring);
  const wait = { signal, timeoutMs: Math.min(FLUSH_MS, timeoutMs) };
  if (flush) await Promise.allSettled([withTimeout(environment, wait, TabringError, flush)]);
  const cut = await takeCut(ports);
  const { terms, takenAtMs } = cut;
  const reader = new CutReader(cut, ports);
  const pinned = new PinnedFiles();
  try {
    const header = {
      network,
      networkId: networkIdOf(tab.network),
      lineage: lineageIdOf(terms),
      takenAtMs,
      release: RELEASE,
      replicationDegree: terms.degree,
      slotCount: terms.slotCount,
      hasFiles: files !== false,
      ...(terms.continues && { continues: terms.continues.map(lineageOf).map(nameOf) }),
      ...(terms.ancestry && { root: nameOf(lineageOf(terms.ancestry.root)) }),
    };
    yield { phase: 'items', share: 0, block: { kind: 'header', body: header } };
    for (let items = await reader.next(); items; items = await reader.next()) {
      if (files) for (const item of items) pinned.note(item);
      for (const body of inBlocks(items)) {
        yield { phase: 'items', share: reader.share, block: { kind: 'items', body } };
      }
    }
  } finally {
    reader.close();
  }
  const heads = await pinned.heads(request.ring);
  const totalBytes = heads.reduce((sum, { size }) => sum + size, 0);
  let doneBytes = 0;
  let endBytes = 0;
  for await (const block of blocksOfFiles(heads, request)) {
    if (block.kind === 'file') endBytes += block.body.size;
    if (block.kind === 'data') doneBytes += block.body.length;
    if (block.kind === 'missing') doneBytes = endBytes;
    yield { phase: 'files', share: doneBytes / totalBytes, block };
  }
}
