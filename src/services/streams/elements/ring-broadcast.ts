import { html, nothing, type PropertyValues, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { english } from '../../../elements/texts/direction.ts';
import { controls, customElement, theme } from '../../../elements/index.ts';
import type { Tabring } from '../../../index.ts';
import { publish, type Broadcast, type BroadcastSettings } from '../index.ts';
import { openMedia, type MediaSourceName } from './open-media.ts';
import { errorStyles, playerStyles } from './player.styles.ts';
import { StreamElement } from './stream-element.ts';
import {
  countViewers,
  explainPicture,
  given,
  inKbps,
  noteSound,
  renderError,
  withoutRing,
} from './words.ts';

const LABELS: Readonly<Record<MediaSourceName, string>> = {
  camera: 'Camera',
  screen: 'Screen',
  test: 'Test picture',
};

/** Text on a shared screen is unreadable at the height that suits a camera. */
const HEIGHTS: Readonly<Record<MediaSourceName, number>> = { camera: 360, screen: 720, test: 360 };

/**
 * Broadcasts a camera or a screen under a name, with a preview and the number of viewers.
 *
 * @summary The sender of a live stream.
 * @csspart stage - The box around the preview.
 * @csspart status - The text over the preview while nothing is sent.
 * @csspart bar - The row of buttons.
 * @csspart figures - The viewers, the picture's size and the upload.
 * @csspart error - An error with its advice.
 */
@customElement('ring-broadcast')
export class RingBroadcast extends StreamElement {
  static override styles = [theme, english, controls, errorStyles, playerStyles];

  /** The buttons to offer, separated by spaces: `camera`, `screen` and `test`. */
  @property() sources = 'camera screen';
  /** The highest video bitrate in kbit/s. Default 600. */
  @property({ type: Number }) kbps: number | undefined;
  /** The picture's shorter side in pixels. Default 360, and 720 for a screen. */
  @property({ type: Number }) height: number | undefined;
  /** The upload budget in kbit/s. Default: enough for four copies of the stream. */
  @property({ type: Number, attribute: 'upload-kbps' }) uploadKbps: number | undefined;
  /** Whether silence is sent instead of the sound. */
  @property({ type: Boolean }) muted = false;

  #live: { broadcast: Broadcast; media: MediaStream; shared: MediaSourceName } | undefined;
  #starting: AbortController | undefined;
  /** Resolves when the last broadcast has released its name. */
  #stopped = Promise.resolve();
  #error: unknown = null;

  /** The running broadcast. */
  get broadcast(): Broadcast | undefined {
    return this.#live?.broadcast;
  }

  /** Starts the broadcast, or switches it to this source. An error is displayed, not thrown. */
  async start(shared: MediaSourceName): Promise<void> {
    await this.updateComplete;
    const { ring } = this;
    if (!ring || this.#starting) return;
    this.#starting = new AbortController();
    const { signal } = this.#starting;
    this.#show(null);
    let media: MediaStream | undefined;
    try {
      media = await openMedia(shared, ring, this.height ?? HEIGHTS[shared]);
      signal.throwIfAborted();
      for (const track of media.getAudioTracks()) track.enabled = !this.muted;
      await this.#send(ring, { media, shared, signal });
    } catch (error) {
      stopTracks(media?.getTracks());
      if (!signal.aborted) this.#error = error;
    }
    if (!signal.aborted) this.#starting = undefined;
    this.requestUpdate();
  }

  /** Ends the broadcast, and releases the camera or the screen. */
  stop(): void {
    const live = this.#live;
    this.#live = undefined;
    this.#starting?.abort();
    this.#starting = undefined;
    if (live) this.#stopped = live.broadcast.stop();
    stopTracks(live?.media.getTracks());
    this.requestUpdate();
  }

  protected override follow(): void {
    this.stop();
  }

  protected override willUpdate(changed: PropertyValues): void {
    super.willUpdate(changed);
    if (!this.#live) return;
    for (const track of this.#live.media.getAudioTracks()) track.enabled = !this.muted;
    if (!['kbps', 'height', 'uploadKbps'].some(name => changed.has(name))) return;
    try {
      this.#live.broadcast.configure(this.#settings(this.#live.shared));
      this.#error = null;
    } catch (error) {
      this.#error = error;
    }
  }

  protected override updated(): void {
    // A binding would set the stream again with each update, which restarts the preview.
    const video = this.renderRoot.querySelector('video');
    const media = this.#live?.media ?? null;
    if (video && video.srcObject !== media) video.srcObject = media;
  }

  protected override render(): TemplateResult {
    const status = this.#status();
    const names = this.sources.split(/\s+/).filter(name => Object.hasOwn(LABELS, name));
    return html`<div class="stage" part="stage">
        <video aria-label="Preview" autoplay playsinline .muted=${true}></video>
        <p class="status ${status ? '' : 'empty'}" part="status" role="status">${status}</p>
      </div>
      <div class="bar" part="bar">
        ${names.map(name => this.#renderSource(name as MediaSourceName))} ${this.#renderControls()}
      </div>
      ${renderError(this.#error ?? this.broadcast?.error ?? null)}
      <p class="figures" part="figures">${this.#renderFigures()}</p>`;
  }

  async #send(
    ring: Tabring,
    { media, shared, signal }: { media: MediaStream; shared: MediaSourceName; signal: AbortSignal },
  ): Promise<void> {
    const old = this.#live;
    if (old) {
      old.broadcast.configure(this.#settings(shared));
      for (const track of media.getTracks()) old.broadcast.replaceTrack(track);
      // The microphone goes on with a screen that has no sound of its own.
      const keepsSound = old.shared !== 'test' && media.getAudioTracks().length === 0;
      if (keepsSound) for (const track of old.media.getAudioTracks()) media.addTrack(track);
      stopTracks(old.media.getTracks().filter(track => !media.getTrackById(track.id)));
      this.#live = { broadcast: old.broadcast, media, shared };
    } else {
      await this.#stopped;
      const broadcast = await publish(ring, this.name, media, {
        ...this.#settings(shared),
        signal,
      });
      if (signal.aborted) this.#stopped = broadcast.stop();
      signal.throwIfAborted();
      broadcast.on('change', () => this.#onChange(broadcast));
      this.#live = { broadcast, media, shared };
    }
    // The browser's own "Stop sharing" ends the track, and so does an unplugged camera.
    const main = media.getVideoTracks()[0] ?? media.getTracks()[0];
    main?.addEventListener('ended', () => {
      if (this.#live?.media === media) this.stop();
    });
  }

  #settings(shared: MediaSourceName): BroadcastSettings {
    const { kbps, uploadKbps } = this;
    return given({ kbps, uploadKbps, height: this.height ?? HEIGHTS[shared] });
  }

  #onChange(broadcast: Broadcast): void {
    if (broadcast === this.broadcast && broadcast.state === 'ended') {
      this.stop();
      this.#show(broadcast.error);
    }
    this.requestUpdate();
  }

  #show(error: unknown): void {
    this.#error = error;
    this.requestUpdate();
  }

  #status(): string {
    if (!this.ring) return withoutRing(this.source);
    if (this.#live) return explainPicture(this.#live.broadcast.tracks);
    return this.#starting ? 'Starting…' : 'Choose what to share.';
  }

  #renderSource(name: MediaSourceName): TemplateResult {
    return html`<button
      type="button"
      aria-label=${`Share ${LABELS[name].toLowerCase()}`}
      aria-pressed=${this.#live?.shared === name}
      ?disabled=${!this.ring}
      @click=${() => void this.start(name)}
    >
      ${LABELS[name]}
    </button>`;
  }

  #renderControls(): TemplateResult | typeof nothing {
    if (!this.#live) return nothing;
    const onStop = (): void => {
      this.renderRoot.querySelector<HTMLElement>('[aria-pressed=true]')?.focus();
      this.stop();
    };
    return html`<button
        type="button"
        ?hidden=${this.#live.media.getAudioTracks().length === 0}
        @click=${() => (this.muted = !this.muted)}
      >
        ${this.muted ? 'Unmute' : 'Mute'}
      </button>
      <button type="button" class="primary" @click=${onStop}>Stop</button>`;
  }

  #renderFigures(): TemplateResult | typeof nothing {
    if (!this.broadcast) return nothing;
    const { viewers, waiting, width, height, uploadKbps } = this.broadcast.stats;
    const figures = [
      countViewers(viewers),
      waiting > 0 && `${waiting} waiting`,
      width > 0 && `${width} × ${height}`,
      ...noteSound(this.broadcast.tracks),
      `uploading ${inKbps(uploadKbps)}`,
    ];
    return html`<b>Live</b> · ${figures.filter(Boolean).join(' · ')}`;
  }
}

function stopTracks(tracks: readonly MediaStreamTrack[] = []): void {
  for (const track of tracks) track.stop();
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-broadcast': RingBroadcast;
  }
}
