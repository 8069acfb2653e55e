import { webCache, type CachedFetch } from '../../src/apps/cache/index.ts';
import { openFiles, type Files, type FilesOptions } from '../../src/services/files/index.ts';
import { registerFileWorker } from '../../src/services/files/worker/index.ts';
import { Tabring } from '../../src/index.ts';
import type { FilmOptions } from './film.ts';

/** Plays one URL, and times what a viewer waits for. */
class Player {
  readonly video = Object.assign(document.createElement('video'), { muted: true });
  /** How often the picture has stopped for lack of data since the last start or seek. */
  stalls = 0;

  /** Resolves to the time until the film plays. */
  start(url: string): Promise<number> {
    document.body.replaceChildren(this.video);
    this.video.onwaiting = () => this.stalls++;
    return this.#timed('playing', () => {
      this.video.src = url;
      this.video.autoplay = true;
    });
  }

  /** Resolves to the time until the picture at this second is there. */
  seek(second: number): Promise<number> {
    return this.#timed('seeked', () => (this.video.currentTime = second));
  }

  stop(): void {
    this.video.removeAttribute('src');
    this.video.load();
  }

  async #timed(event: string, act: () => void): Promise<number> {
    const startMs = performance.now();
    await new Promise((resolve, reject) => {
      this.video.addEventListener(event, resolve, { once: true });
      this.video.onerror = () => reject(new Error(`the video fails: ${this.video.error?.message}`));
      act();
    });
    this.stalls = 0;
    return performance.now() - startMs;
  }
}

export const playback = {
  registerFileWorker,
  webCache,
  player: new Player(),
  makeFilm: async (options: FilmOptions) => (await import('./film.ts')).makeFilm(options),
  async open(signaling: string | undefined, options: FilesOptions = {}): Promise<void> {
    const ring = await Tabring.join({ network: 'playback', signaling, role: 'member' });
    window.servedFiles = await openFiles(ring, options);
  },
};

declare global {
  interface Window {
    playback: typeof playback;
    servedFiles: Files;
    cachedFetch: CachedFetch;
  }
}

window.playback = playback;
