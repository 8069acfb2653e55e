import type { Player } from '../../../src/services/streams/index.ts';
import { Playout } from '../../../src/services/streams/playout/playout.ts';
import type { Records } from '../records.ts';
import { followVideo, readPicture, tapSpeakers, wallMs } from './probes.ts';

export interface Recording {
  /** Decodes nothing, reads each picture's number, also compares its texture, or reads it from a `<video>`. */
  readonly mode: 'relay' | 'decode' | 'compare' | 'draw';
  readonly hasSound?: boolean;
}

const exactWallMs = (): number => wallOriginMs + performance.now();
/** `Date.now()` has whole milliseconds only: this waits for its next step. */
const wallOriginMs = ((): number => {
  const startMs = wallMs();
  while (wallMs() === startMs);
  return wallMs() - performance.now();
})();

const empty = (): Records => ({ pictures: [], sounds: [], encoded: [], arrived: [] });

/** Records this page's pictures and sound, and when frames leave an encoder and reach a player. */
export class Recorder {
  #records = empty();

  constructor() {
    tapSpeakers(sound => this.#records.sounds.push(sound));
    const note = (list: 'encoded' | 'arrived', timestamp: number): void =>
      void this.#records[list].push({ timestamp, atMs: exactWallMs() });
    const { copyTo } = EncodedVideoChunk.prototype;
    EncodedVideoChunk.prototype.copyTo = function (this: EncodedVideoChunk, bytes): void {
      note('encoded', this.timestamp);
      copyTo.call(this, bytes);
    };
    const { push } = Playout.prototype;
    Playout.prototype.push = function (this: Playout, frame): void {
      if (frame.kind === 'video') note('arrived', Math.round(frame.captureMs * 1_000));
      push.call(this, frame);
    };
  }

  follow(player: Pick<Player, 'attach' | 'onPicture'>, { mode }: Recording): void {
    if (mode === 'relay') return;
    if (mode === 'draw') {
      const video = document.body.appendChild(document.createElement('video'));
      player.attach(video);
      return followVideo(video, picture => this.#records.pictures.push(picture));
    }
    player.onPicture(picture => {
      void readPicture(picture, mode === 'compare').then(read => this.#records.pictures.push(read));
    });
  }

  /** Returns the records since the last call. */
  take(): Records {
    const records = this.#records;
    this.#records = empty();
    return records;
  }

  clear(): void {
    document.body.replaceChildren();
    this.take();
  }
}
