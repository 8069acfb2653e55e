import { guarded } from '../../../kit/listeners.ts';
import { TabringError, type Tabring } from '../../../index.ts';
import { StreamError } from '../errors.ts';
import type { Tracks } from '../tracks.ts';
import { checkAudio, checkKbps, checkUpload, checkVideo } from './check-input.ts';
import { keyOf, nextEpoch, parseClaim, replaceClaim, taken } from './claim.ts';
import type {
  AudioInput,
  SourceOptions,
  SourceRates,
  SourceStats,
  VideoInput,
} from './contract.ts';
import { copyKbps } from './limits.ts';
import { RingNetwork } from './ring-network.ts';
import { SourceNode } from './source-node.ts';
import type { Claim } from './viewer-node.ts';

export const DEFAULT_KBPS = 600;
const DEFAULT_COPIES = 4;

/**
 * Claims the name and starts the root of its tree. Rejects with `taken` if another source of that
 * name answers, with `invalid-argument`, or with the `TabringError` of the claim's transaction.
 */
export async function openSource(
  ring: Tabring,
  name: string,
  options: SourceOptions = {},
): Promise<StreamSource> {
  const rates = checkRates(options, { kbps: DEFAULT_KBPS, uploadKbps: null });
  const call = options.signal ? { signal: options.signal } : {};
  const { epoch, previous } = await nextEpoch(ring, name, call);
  // The source answers before its claim is visible, so that a rival does not think it gone.
  const source = new StreamSource(ring, name, { ...options, epoch, rates });
  const allows = (current: Claim | null): boolean =>
    !current?.source ? (current?.epoch ?? 0) < epoch : current.source === previous?.source;
  try {
    if (!(await replaceClaim(ring, name, { next: source.claim, allows, ...call }))) {
      throw taken(name);
    }
    source.watchClaim();
    return source;
  } catch (error) {
    source.close(false);
    throw error;
  }
}

interface Rates {
  readonly kbps: number;
  /** Null: the default, which follows `kbps`. */
  readonly uploadKbps: number | null;
}

function checkRates({ kbps, uploadKbps }: SourceRates, current: Rates): Rates {
  return {
    kbps: kbps === undefined ? current.kbps : checkKbps(kbps),
    uploadKbps: uploadKbps === undefined ? current.uploadKbps : checkUpload(uploadKbps),
  };
}

function uploadOf({ kbps, uploadKbps }: Rates): number {
  return uploadKbps ?? DEFAULT_COPIES * copyKbps(kbps);
}

/** The root of a stream's tree. */
export class StreamSource {
  readonly claim: Claim;
  readonly #ring: Tabring;
  readonly #name: string;
  readonly #network: RingNetwork;
  readonly #node: SourceNode;
  readonly #onEnd: (error: StreamError) => void;
  #rates: Rates;
  #stopObserving: (() => void) | null = null;
  #isClosed = false;
  #stopping: Promise<void> | null = null;

  constructor(
    ring: Tabring,
    name: string,
    { epoch, rates, onEnd }: SourceOptions & { epoch: number; rates: Rates },
  ) {
    this.#ring = ring;
    this.#name = name;
    this.#rates = rates;
    this.#onEnd = guarded(ring.environment, onEnd);
    this.#network = new RingNetwork(ring);
    this.#node = new SourceNode(this.#network, {
      epoch,
      kbps: rates.kbps,
      uploadKbps: uploadOf(rates),
    });
    this.claim = { epoch, source: this.#network.address, kbps: rates.kbps };
    this.#network.start(this.#node, () =>
      this.#end(new StreamError('ended', 'the stream has ended because its tab left the ring')),
    );
  }

  get epoch(): number {
    return this.claim.epoch;
  }

  /** The video bitrate that the encoder should produce now. */
  get targetKbps(): number {
    return this.#node.targetKbps;
  }

  get stats(): SourceStats {
    return this.#node.stats;
  }

  /** Sends a picture. Pictures before the first key frame are dropped. */
  pushVideo(frame: VideoInput): void {
    checkVideo(frame);
    if (!this.#isClosed) this.#node.pushVideo(frame);
  }

  /** Sends audio with the next picture, or alone after 40 ms. */
  pushAudio(frame: AudioInput): void {
    checkAudio(frame);
    if (!this.#isClosed) this.#node.pushAudio(frame);
  }

  /** Tells the viewers the states of the tracks. Call it before the first black picture. */
  setTracks(tracks: Tracks): void {
    if (!this.#isClosed) this.#node.setTracks(tracks);
  }

  configure(changes: SourceRates): void {
    const { kbps } = this.#rates;
    this.#rates = checkRates(changes, this.#rates);
    this.#node.setUpload(uploadOf(this.#rates));
    if (this.#rates.kbps !== kbps) this.#node.setKbps(this.#rates.kbps);
  }

  /** Ends the stream at once, and resolves when the name is free. Never rejects. */
  stop(): Promise<void> {
    if (this.#isClosed) return this.#stopping ?? Promise.resolve();
    this.close(true);
    const allows = (current: Claim | null): boolean => current?.source === this.claim.source;
    this.#stopping = this.#store({ ...this.claim, source: null }, allows);
    return this.#stopping;
  }

  /** Yields to a higher epoch, and restores the claim if a merge of networks has put an older one back. */
  watchClaim(): void {
    const isOlder = (other: Claim | null): boolean =>
      !this.#isClosed && (other?.epoch ?? 0) < this.epoch;
    this.#stopObserving = this.#ring.observe(keyOf(this.#name), value => {
      const current = parseClaim(value);
      if (isOlder(current)) void this.#store(this.claim, isOlder);
      else if (current?.source !== this.claim.source) this.#end(taken(this.#name));
    });
  }

  close(isEnd: boolean): void {
    this.#isClosed = true;
    this.#stopObserving?.();
    this.#node.close(isEnd);
    this.#network.stop();
  }

  #end(error: StreamError): void {
    if (this.#isClosed) return;
    this.close(error.code === 'ended');
    this.#onEnd(error);
  }

  async #store(next: Claim, allows: (current: Claim | null) => boolean): Promise<void> {
    try {
      await replaceClaim(this.#ring, this.#name, { next, allows });
    } catch (error) {
      // Without the store the stream still runs or ends, and the next source finds this one gone.
      if (!(error instanceof TabringError)) this.#ring.environment.reportError(error);
    }
  }
}
