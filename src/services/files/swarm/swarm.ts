import type { PeerId } from '../../../index.ts';
import { reporterOf } from '../../../kit/listeners.ts';
import { Recent } from '../../../kit/recent.ts';
import { MemoryDisk, MemoryVolume } from '../disk/index.ts';
import type { FilesError } from '../errors.ts';
import type { FileId, FilesMetrics } from '../types.ts';
import { Choker, type ChokePolicy } from './choker.ts';
import type { Context } from './context.ts';
import { Fetch, type FetchRequest } from './fetch.ts';
import type { Neighbour } from './neighbour.ts';
import { Neighbours } from './neighbours.ts';
import { Share } from './share.ts';
import { PIPE_NAME, REFERRAL_COUNT_MAX, type Message } from './wire.ts';

const TICK_MS = 250;

/** An unused file stays open for this long, because a video element reads range after range. */
const LINGER_MS = 5_000;

/** Checked pieces in RAM: 16 MiB. */
const CACHE_COUNT = 64;
const SPARE_DISK_BYTES = 64e6;

/** The files that one neighbour may subscribe to at once. It retries the others. */
const UPLOAD_COUNT_MAX = 128;

/** Recent readers are remembered for this many files, in this number, and for this long. */
const REFERRAL = { fileCount: 256, readerCount: 64, ageMs: 5 * 60_000 } as const;

export interface SwarmOptions extends Pick<Context, 'ring' | 'disk' | 'access'> {
  /** Gets the background errors. Default: `reportError` of the ring's environment. */
  readonly onError?: (error: unknown) => void;
  /** Default: tit-for-tat. */
  readonly choker?: ChokePolicy<Neighbour>;
}

/**
 * Exchanges pieces with other tabs over pipes. It knows nothing of records or keepers.
 *
 * 1. No unchecked byte leaves it: `LocalCopy` is the only way to a piece.
 * 2. Its memory does not grow with the size of a file, apart from 32 bytes of manifest for each piece.
 */
export class Swarm {
  readonly #context: Context;
  readonly #neighbours: Neighbours;
  readonly #shares = new Map<FileId, { readonly share: Share; usedMs: number }>();
  readonly #fetches = new Set<Fetch>();
  readonly #readers = new Recent<FileId, Recent<PeerId, number>>(REFERRAL.fileCount);
  readonly #stops: (() => void)[];
  #cancelTick: (() => void) | null = null;
  #closed: FilesError | null = null;

  constructor({ choker, onError, ...options }: SwarmOptions) {
    const { ring, disk } = options;
    const { environment } = ring;
    const spare = { environment, capacityBytes: SPARE_DISK_BYTES, isDurable: false };
    this.#context = {
      ...options,
      reporter: reporterOf(environment, onError),
      spareDisk: new MemoryDisk(new MemoryVolume(spare)),
      cache: new Recent(CACHE_COUNT),
      counters: { bytesOut: 0, bytesIn: 0, badPieces: 0, damagedPieces: 0 },
      background: work => {
        work.catch((error: unknown) => {
          // Closing makes the disk reject whatever is under way.
          if (!this.#closed && !disk.signal.aborted) this.#context.reporter.reportError(error);
        });
      },
    };
    this.#neighbours = new Neighbours(
      this.#context,
      choker ?? new Choker(() => environment.random()),
      { onWant: (neighbour, want) => this.#onWant(neighbour, want), onAdd: () => this.#wake() },
    );
    this.#stops = [
      ring.accept(PIPE_NAME, pipe => void this.#neighbours.add(pipe)),
      disk.watch(id => this.#shares.get(id)?.share.copy.onDiskChange()),
    ];
  }

  /** Begins a call's access to a file. */
  fetch(id: FileId, request: FetchRequest): Fetch {
    if (this.#closed) throw this.#closed;
    const fetch = new Fetch(this.#open(id), request);
    void fetch.ended.then(() => this.#fetches.delete(fetch));
    this.#fetches.add(fetch);
    return fetch;
  }

  metrics(): FilesMetrics {
    return { ...this.#context.counters, pipes: this.#neighbours.size };
  }

  /** Ends all calls with this error. */
  close(error: FilesError): void {
    this.#closed = error;
    for (const stop of this.#stops) stop();
    this.#cancelTick?.();
    for (const fetch of this.#fetches) fetch.end(error);
    this.#neighbours.close();
    for (const { share } of this.#shares.values()) share.copy.close();
    this.#shares.clear();
    this.#context.spareDisk.close();
  }

  #open(id: FileId): Share {
    const share =
      this.#shares.get(id)?.share ??
      new Share(id, {
        context: this.#context,
        neighbours: this.#neighbours,
        refer: (file, peer) => this.#refer(file, peer),
      });
    this.#shares.set(id, { share, usedMs: this.#context.ring.environment.now() });
    this.#wake();
    return share;
  }

  #onWant(neighbour: Neighbour, { id, isRepair }: Extract<Message, { type: 'want' }>): void {
    const isKnown = this.#context.disk.file(id) !== undefined || this.#shares.has(id);
    if (isKnown && neighbour.outgoing.size < UPLOAD_COUNT_MAX) {
      this.#open(id).serve(neighbour, isRepair);
    } else {
      const reason = isKnown ? 'busy' : 'missing';
      neighbour.send({ type: 'refuse', id, reason, peers: [], manifest: null });
    }
  }

  /** Remembers the peer as a reader, and returns a random choice of the others. */
  #refer(id: FileId, peer: PeerId): string[] {
    const { environment } = this.#context.ring;
    const nowMs = environment.now();
    const readers = this.#readers.get(id) ?? new Recent<PeerId, number>(REFERRAL.readerCount);
    this.#readers.set(id, readers.set(peer, nowMs));
    return [...readers]
      .filter(([other, atMs]) => other !== peer && nowMs - atMs < REFERRAL.ageMs)
      .map(([other]) => ({ other, rank: environment.random() }))
      .sort((a, b) => a.rank - b.rank)
      .slice(0, REFERRAL_COUNT_MAX)
      .map(({ other }) => other);
  }

  /** The timer runs only while a file or a pipe is open. */
  #wake(): void {
    if (this.#closed) return;
    this.#cancelTick ??= this.#context.ring.environment.after(TICK_MS, () => this.#tick());
  }

  #tick(): void {
    const nowMs = this.#context.ring.environment.now();
    this.#cancelTick = null;
    if (this.#shares.size + this.#neighbours.size > 0) this.#wake();
    this.#neighbours.tick(nowMs);
    for (const [id, entry] of this.#shares) {
      if (entry.share.isInUse) {
        entry.usedMs = nowMs;
        entry.share.tick(nowMs);
      } else if (nowMs - entry.usedMs > LINGER_MS) {
        this.#shares.delete(id);
        entry.share.copy.close();
      }
    }
  }
}
