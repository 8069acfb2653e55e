import { beginActivity } from '../../kit/activity.ts';
import { closing, type Closing } from '../../kit/closing.ts';
import { onAbort, withTimeout, type WaitOptions } from '../../kit/waiting.ts';
import { TabringError, type Tabring } from '../../index.ts';
import {
  ended,
  Transmission,
  type BroadcastSettings,
  type BroadcastStats,
  type Origin,
} from './capture/transmission.ts';
import { ChangeTarget, type BackgroundOptions } from './change-target.ts';
import { checks, type StreamError } from './errors.ts';
import { endedTracks, type Tracks } from './tracks.ts';

/** `signal` and `timeoutMs` end the call. They have no effect on a running broadcast. */
export interface PublishOptions extends BroadcastSettings, WaitOptions, BackgroundOptions {}

/** A transmission that runs or starts, with the number of handles and calls that use it. */
type Shared = Origin & { readonly opened: Promise<Transmission>; userCount: number };

const running = new Set<Shared>();

/**
 * Broadcasts the first video track and the first audio track of `media` under a name. Either track
 * may be absent. Rejects with `taken` if the name is in use, and with `unsupported` if this browser
 * cannot encode the video, or the sound of media without video. A second call for the same `media`
 * shares the first one's broadcast and settings.
 */
export async function publish(
  ring: Tabring,
  name: string,
  media: MediaStream,
  options: PublishOptions = {},
): Promise<Broadcast> {
  const { environment } = checks.ring(ring);
  checks.optional('function', { onError: checks.wait(options).onError });
  const isSame = (one: Shared): boolean =>
    one.ring === ring && one.name === name && one.media === media;
  const shared =
    [...running].find(isSame) ?? start({ ring, name, media, ends: new AbortController() }, options);
  shared.userCount += 1;
  const release = (): void => {
    if (--shared.userCount === 0) shared.ends.abort(null);
  };
  try {
    const transmission = await withTimeout(environment, options, TabringError, () => shared.opened);
    return new Broadcast(ring, transmission, release, options);
  } catch (error) {
    release();
    throw error;
  }
}

function start(origin: Origin, settings: BroadcastSettings): Shared {
  const shared = { ...origin, opened: Transmission.open(origin, settings), userCount: 0 };
  const endActivity = beginActivity(origin.ring);
  const forget = (): void => {
    if (running.delete(shared)) endActivity();
  };
  // The calls that still wait get the error.
  shared.opened.catch(forget);
  running.add(shared);
  onAbort(origin.ends.signal, forget);
  return shared;
}

/** A running broadcast, from `publish`. It fires `change` when `state`, `error` or `tracks` changes. */
export class Broadcast extends ChangeTarget {
  readonly #ring: Tabring;
  readonly #transmission: Transmission;
  readonly #stops: (() => void)[];
  #isClosed = false;
  #lastTracks: Tracks | null = null;

  /** @internal */
  constructor(
    ring: Tabring,
    transmission: Transmission,
    release: () => void,
    options: BackgroundOptions,
  ) {
    super(ring, options);
    this.#ring = ring;
    this.#transmission = transmission;
    // A track may have failed before this handle existed.
    const cancel = ring.environment.after(0, () => {
      if (this.error) this.fireChange();
    });
    this.#stops = [transmission.changes.add(() => this.fireChange()), cancel, release];
  }

  /** `ended` after `close`, or after another tab has taken the name, or when the ring was left. */
  get state(): 'live' | 'ended' {
    return this.#isClosed || this.#transmission.done ? 'ended' : 'live';
  }

  /** Why the broadcast has ended by itself, or why a track is not being sent. Otherwise null. */
  get error(): StreamError | null {
    return this.#isClosed ? null : this.#transmission.error;
  }

  /** Whether each track is live, muted, ended or absent. A change shows within 100 ms. */
  get tracks(): Tracks {
    return this.#lastTracks ?? this.#transmission.tracks;
  }

  /** The current figures. Reading them sends no message. */
  get stats(): BroadcastStats {
    return this.#transmission.stats;
  }

  /** Sends this track instead of the one of its kind, or adds it. The old track is not stopped. */
  replaceTrack(track: MediaStreamTrack): void {
    this.#live().replaceTrack(track);
  }

  /** Changes the given settings. A wrong value throws `invalid-argument` and changes nothing. */
  configure(changes: BroadcastSettings): void {
    this.#live().configure(changes);
  }

  /** The last handle ends the broadcast at once, and resolves when the name is free. The tracks are not stopped. */
  close(): Closing {
    if (this.state === 'live') {
      this.#isClosed = true;
      this.#lastTracks = endedTracks(this.tracks);
      for (const stop of this.#stops) stop();
      this.fireChange();
    }
    return closing(this.#ring.environment, this.#transmission.done);
  }

  /** The same as `close`. */
  stop(): Promise<void> {
    return this.close();
  }

  #live(): Transmission {
    if (this.state === 'live') return this.#transmission;
    throw this.error ?? ended();
  }
}
