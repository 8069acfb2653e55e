import type { PeerId } from '../../../index.ts';
import { FilesError } from '../errors.ts';
import { smallManifest } from '../manifest.ts';
import type { DownloadPorts, Download } from './download.ts';
import type { LocalCopy } from './local-copy.ts';

/** After this long without a source, the keepers are probed, which is faster than a failing dial. */
const PROBE_MS = 400;

/** Other readers that lack a piece may still get it. They are given up when they gain nothing for this long. */
const PATIENCE_MS = 2_500;

/** A call that waits for a holder looks the keepers up this often. */
const REPEAT_MS = 3_000;

/** The lookups for one piece, if each of them finds a source that is then lost. */
const LOOKUP_COUNT_MAX = 3;

/** Where a file can be found. */
export interface Origin {
  /** Whether the peers are keepers, which once had the whole file. */
  readonly isKept: boolean;
  /** Resolves to the peers that should have the file, or to its content if that lies in its record. */
  locate(): Promise<{ readonly peers: readonly PeerId[]; readonly bytes: Uint8Array | null }>;
  /** Asks whether these peers are there. */
  probe(): Promise<Probe>;
  /** Opens the vault's copy, if there is one. Never rejects. */
  fallback?(copy: LocalCopy, onFailure: () => void): Promise<Fallback | null> | null;
}

/** A source that is asked only when no peer delivers. */
export interface Fallback {
  /** Fetches the manifest for null, or else this piece and some of those before `to`. False if it has failed to. */
  supply(piece: number | null, to: number): boolean;
}

export interface Probe {
  /** The reason why no peer with the file is there; null if one is, or if that is unknown. */
  readonly absence: FilesError | null;
  /** Further peers that have the whole file. */
  readonly peers: readonly PeerId[];
}

const UNKNOWN: Probe = { absence: null, peers: [] };

/** The origin of a file whose holders, or whose bytes, the caller knows. */
export function namedHolders(peers: readonly PeerId[], bytes: Uint8Array | null = null): Origin {
  return { isKept: false, locate: async () => ({ peers, bytes }), probe: async () => UNKNOWN };
}

/** The open files for which no peer has answered in time. A film's next range does not wait for them again. */
const fallenBack = new WeakSet<LocalCopy>();

type Step<T> = null | 'running' | { readonly result: T; readonly atMs: number };

/** Finds holders for one call, and decides when the call has failed. */
export class HolderSearch {
  readonly #origin: Origin;
  readonly #isPatient: boolean;
  readonly #download: Download;
  readonly #ports: DownloadPorts;
  /** The result is the error of the lookup, if it has failed. */
  #lookup: Step<Error | null> = null;
  #probe: Step<FilesError | null> = null;
  #fallback: Step<Fallback | null> = null;
  #named: readonly PeerId[] = [];
  #lookupCount = 0;
  #hadSource = false;

  constructor(call: { origin: Origin; wait: boolean }, download: Download, ports: DownloadPorts) {
    this.#origin = call.origin;
    this.#isPatient = call.wait;
    this.#download = download;
    this.#ports = ports;
  }

  /** Looks the holders up, unless that has been done. */
  begin(): void {
    if (this.#lookup === null) this.#lookUp();
  }

  /** The call has got what it waited for. */
  onProgress(): void {
    this.#lookupCount = 0;
    this.#hadSource = true;
  }

  /** The error with which a call fails that waits for this piece, or for the manifest; null while there is hope. The call wants the pieces before `to`. */
  verdict(piece: number | null, to: number, nowMs: number): Error | null {
    const lookup = this.#lookup;
    if (lookup === null || lookup === 'running') return null;
    if (this.#download.canSupply(piece)) {
      this.#hadSource = true;
      return null;
    }
    if (lookup.result instanceof FilesError) return lookup.result;
    const hasHope = this.#hasHope(nowMs);
    const isLate = !hasHope || nowMs - lookup.atMs > PROBE_MS;
    const mayFallBack = lookup.result === null && (isLate || fallenBack.has(this.#ports.copy));
    if (mayFallBack && this.#fallsBack(piece, to)) return null;
    if (!hasHope && this.#hadSource && this.#lookupCount < LOOKUP_COUNT_MAX) return this.#lookUp();
    if (this.#probe === null && isLate) this.#startProbe();
    if (this.#isPatient) return !hasHope && nowMs - lookup.atMs > REPEAT_MS ? this.#lookUp() : null;
    if (hasHope || this.#probe === 'running') return null;
    return lookup.result ?? this.#failure();
  }

  get #absence(): FilesError | null {
    return this.#probe === 'running' ? null : (this.#probe?.result ?? null);
  }

  /** Whether the vault is asked for the piece. */
  #fallsBack(piece: number | null, to: number): boolean {
    const step = this.#fallback;
    const ports = this.#ports;
    if (step !== null) return step === 'running' || (step.result?.supply(piece, to) ?? false);
    const opening = this.#origin.fallback?.(ports.copy, () => ports.onLoss());
    if (!opening) return false;
    fallenBack.add(ports.copy);
    this.#fallback = 'running';
    void opening.then(result => {
      this.#fallback = { result, atMs: ports.context.ring.environment.now() };
      ports.onLoss();
    });
    return true;
  }

  #hasHope(nowMs: number): boolean {
    const { candidates, sources } = this.#download;
    const isAbsent = (peer: PeerId): boolean => this.#absence !== null && candidates.isNamed(peer);
    return (
      this.#download.pending().some(peer => !isAbsent(peer)) ||
      sources.some(({ usefulMs }) => nowMs - usefulMs < PATIENCE_MS)
    );
  }

  #failure(): FilesError {
    const { candidates, sources } = this.#download;
    const { copy, neighbours } = this.#ports;
    const isDamaged =
      copy.damaged.size > 0 ||
      candidates.hasFailed('bad') ||
      this.#named.some(peer => neighbours.isBanned(peer)) ||
      sources.some(s => s.isDamaged || (this.#origin.isKept && this.#named.includes(s.peer)));
    if (candidates.hasFailed('denied')) {
      return new FilesError(
        'denied',
        `the holders of file ${copy.id} refused to give it to this tab`,
      );
    }
    if (isDamaged) {
      return new FilesError('damaged', `every reachable copy of file ${copy.id} is damaged`);
    }
    const text = `no browser that has file ${copy.id} can be reached`;
    return this.#absence ?? new FilesError('away', text);
  }

  #lookUp(): null {
    this.#lookup = 'running';
    this.#lookupCount += 1;
    this.#hadSource = false;
    const finish = (result: Error | null): void => {
      this.#lookup = { result, atMs: this.#ports.context.ring.environment.now() };
      this.#probe = null;
      this.#fallback = null;
      this.#download.update();
      this.#ports.onLoss();
    };
    this.#ports.context.background(this.#locate().then(() => finish(null), finish));
    return null;
  }

  async #locate(): Promise<void> {
    const { copy, context } = this.#ports;
    const { environment } = context.ring;
    const { peers, bytes } = await this.#origin.locate();
    // A random order spreads the readers of small files over the holders.
    const shuffled = peers.map(peer => ({ peer, rank: environment.random() }));
    this.#named = shuffled.sort((a, b) => a.rank - b.rank).map(({ peer }) => peer);
    for (const peer of this.#named) this.#download.candidates.name(peer);
    if (!bytes) return;
    const content = new Uint8Array(bytes);
    const manifest = await smallManifest(content, environment);
    if (!(await copy.adopt(manifest.bytes))) {
      throw new FilesError('damaged', `the record of file ${copy.id} holds other content`);
    }
    if (content.length === 0) return;
    await copy.reserve(manifest, 'cache');
    await copy.accept(0, content);
  }

  #startProbe(): void {
    this.#probe = 'running';
    const finish = ({ absence, peers }: Probe): void => {
      if (this.#probe !== 'running') return; // A lookup has found other keepers meanwhile.
      this.#probe = { result: absence, atMs: this.#ports.context.ring.environment.now() };
      for (const peer of peers) this.#download.candidates.name(peer);
      if (peers.length > 0) this.#download.update();
      this.#ports.onLoss();
    };
    // If the probe fails, the dials decide.
    this.#ports.context.background(this.#origin.probe().then(finish, () => finish(UNKNOWN)));
  }
}
