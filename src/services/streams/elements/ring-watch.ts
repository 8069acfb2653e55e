import { html, type PropertyValues, type TemplateResult } from 'lit';
import { property } from 'lit/decorators.js';
import { english } from '../../../elements/texts/direction.ts';
import { controls, customElement, theme } from '../../../elements/index.ts';
import type { Tabring } from '../../../index.ts';
import type { ViewerState } from '../index.ts';
import { UPLOAD_KBPS } from '../tree/open-viewer.ts';
import { isSavingData, watch, type Player, type WatchOptions } from '../watch.ts';
import { errorStyles, playerStyles } from './player.styles.ts';
import { StreamElement } from './stream-element.ts';
import {
  countViewers,
  explainPicture,
  inKbps,
  LEVEL_WORDS,
  noteSound,
  renderError,
  withoutRing,
} from './words.ts';

const STATE_WORDS: Readonly<Record<ViewerState, string>> = {
  waiting: 'Waiting for the broadcast to start…',
  joining: 'Connecting…',
  playing: '',
  stalled: 'The stream has stalled. Reconnecting…',
  unreachable: 'No connection to the broadcast.',
  ended: 'The broadcast has ended.',
};

/**
 * Plays the broadcast of a name, and relays it to other viewers. It starts muted.
 *
 * @summary The player of a live stream.
 * @csspart stage - The box around the picture.
 * @csspart status - The text that says why there is no picture.
 * @csspart bar - The row of buttons.
 * @csspart figures - The delay, the quality and the upload.
 * @csspart error - An error with its advice.
 */
@customElement('ring-watch')
export class RingWatch extends StreamElement {
  static override styles = [theme, english, controls, errorStyles, playerStyles];

  /** The least size of the playout buffer in ms. Default 150. */
  @property({ type: Number, attribute: 'latency-ms' }) latencyMs: number | undefined;
  /** The upload budget for relaying, in kbit/s. Default 2,200. */
  @property({ type: Number, attribute: 'upload-kbps' }) uploadKbps: number | undefined;
  /** Whether the sound is off. */
  @property({ attribute: false }) muted = true;
  /** Whether this tab relays the stream. The user can change it; it starts off if the user saves data. */
  @property({ attribute: false }) relays = !isSavingData();

  #player: Player | undefined;
  #attached: Player | undefined;
  #error: unknown = null;

  /** The player, while the element has a ring. */
  get player(): Player | undefined {
    return this.#player;
  }

  protected override follow(): void {
    this.#player?.stop();
    this.#player = undefined;
    this.#error = null;
  }

  protected override willUpdate(changed: PropertyValues): void {
    super.willUpdate(changed);
    const isChanged = ['latencyMs', 'uploadKbps', 'relays'].some(name => changed.has(name));
    const ring = this.isConnected ? this.ring : undefined;
    if (ring && (isChanged || (!this.#player && this.#error === null))) this.#apply(ring);
    if (this.#player && this.#player.muted !== this.muted) this.#player.muted = this.muted;
  }

  protected override updated(): void {
    const video = this.renderRoot.querySelector('video');
    if (this.#player === this.#attached || !video) return;
    this.#attached = this.#player;
    this.#player?.attach(video);
  }

  protected override render(): TemplateResult {
    const status = this.#status();
    const player = this.#player;
    // The click itself lifts the browser's block.
    const isSilent = this.muted || player?.isSoundBlocked === true;
    return html`<div class="stage" part="stage">
        <video aria-label="Live picture"></video>
        <p class="status ${status ? '' : 'empty'}" part="status" role="status">${status}</p>
      </div>
      <div class="bar" part="bar">
        <button type="button" ?disabled=${!player} @click=${() => (this.muted = !isSilent)}>
          ${isSilent ? 'Unmute' : 'Mute'}
        </button>
        <button
          type="button"
          ?hidden=${!this.ownerDocument.fullscreenEnabled}
          ?disabled=${!player}
          @click=${this.#enterFullScreen}
        >
          Full screen
        </button>
        <label ?hidden=${this.uploadKbps === 0}>
          <input
            type="checkbox"
            .checked=${this.relays}
            @change=${() => (this.relays = !this.relays)}
          />
          Relay to other viewers
        </label>
      </div>
      ${renderError(this.#error ?? player?.error ?? null)}
      <p class="figures" part="figures">${this.#figures()}</p>`;
  }

  #apply(ring: Tabring): void {
    const options: WatchOptions = {
      latencyMs: this.getAttribute('latency-ms') === 'auto' ? 'auto' : (this.latencyMs ?? 'auto'),
      uploadKbps: this.relays ? (this.uploadKbps ?? UPLOAD_KBPS) : 0,
    };
    this.#error = null;
    try {
      if (this.#player) return this.#player.configure(options);
      this.#player = watch(ring, this.name, options);
      this.#player.on('change', () => this.requestUpdate());
    } catch (error) {
      this.#error = error;
    }
  }

  readonly #enterFullScreen = (): void => {
    const request = this.renderRoot.querySelector('.stage')?.requestFullscreen();
    request?.catch(reportError);
  };

  #status(): string {
    const player = this.#player;
    if (!this.ring) return withoutRing(this.source);
    if (!player) return 'The stream cannot be played.';
    if (player.waitingFor === 'place') return 'The broadcast is full. Waiting for a free place…';
    // A player stays `joining` while no frame arrives.
    const hasEnded = player.state === 'joining' && Object.values(player.tracks).includes('ended');
    if (hasEnded) return explainPicture(player.tracks);
    if (player.state !== 'playing') return STATE_WORDS[player.state];
    if (player.tracks.video !== 'live') return explainPicture(player.tracks);
    if (!player.hasVideo) return 'Sound only';
    return player.error && player.stats.pictures === 0 ? 'The picture cannot be shown.' : '';
  }

  #figures(): string {
    if (this.#player?.state !== 'playing') return '';
    const { delayMs, level, children, uploadKbps } = this.#player.stats;
    const upload =
      children > 0 ? `uploading ${inKbps(uploadKbps)} to ${countViewers(children)}` : 'no upload';
    const delay = delayMs === null ? [] : [`${Math.round(delayMs / 10) * 10} ms behind`];
    return [...delay, LEVEL_WORDS[level], ...noteSound(this.#player.tracks), upload].join(' · ');
  }
}

declare global {
  interface HTMLElementTagNameMap {
    'ring-watch': RingWatch;
  }
}
