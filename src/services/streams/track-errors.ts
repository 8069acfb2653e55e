import type { StreamError } from './errors.ts';

export type TrackKind = 'video' | 'audio';

/** The current error of each track. A codec that keeps failing in the same way is reported once. */
export class TrackErrors {
  readonly #errors: Record<TrackKind, StreamError | null> = { video: null, audio: null };
  readonly #onChange: () => void;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  get first(): StreamError | null {
    return this.#errors.video ?? this.#errors.audio;
  }

  get(kind: TrackKind): StreamError | null {
    return this.#errors[kind];
  }

  set(kind: TrackKind, error: StreamError | null): void {
    if (error?.message === this.#errors[kind]?.message) return;
    this.#errors[kind] = error;
    this.#onChange();
  }
}
