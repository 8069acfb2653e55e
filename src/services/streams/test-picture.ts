import type { Tabring } from '../../index.ts';
import { openAudioContext } from './audio-context.ts';
import { requireClass } from './codecs.ts';
import { openPictureTrack } from './picture-track.ts';
import { FRAME_MS, isBeep, NUMBER_COUNT, TestPattern } from './test-pattern.ts';

export const TONE_HZ = 440;
export const BEEP_HZ = 880;
const TONE_GAIN = 0.1;

/**
 * Returns a stream for trying things without a camera: a moving texture that shows each frame's
 * number, and a tone that beeps once a second. It keeps running in a hidden tab, on the ring's
 * timers. Stop its tracks to end it.
 */
export function testPicture({ environment }: Pick<Tabring, 'environment'>): MediaStream {
  requireClass('VideoEncoder');
  const abort = new AbortController();
  const context = openAudioContext(abort.signal);
  const tone = new OscillatorNode(context, { frequency: TONE_HZ });
  const sound = context.createMediaStreamDestination();
  tone.connect(new GainNode(context, { gain: TONE_GAIN })).connect(sound);
  tone.start();

  const pattern = new TestPattern();
  const pictures = openPictureTrack();
  const tracks = [pictures.track, ...sound.stream.getTracks()];
  // Numbers follow the time of day, so two screens side by side show the stream's delay.
  const originMs = environment.wallMs() - environment.now();
  const draw = (): void => {
    if (tracks.every(track => track.readyState === 'ended')) return abort.abort();
    const nowMs = environment.now();
    // Timers may fire a little early.
    const count = Math.floor((originMs + nowMs + 2) / FRAME_MS);
    const number = count % NUMBER_COUNT;
    tone.frequency.value = isBeep(number) ? BEEP_HZ : TONE_HZ;
    if (pictures.track.readyState === 'live') {
      pattern.draw(number);
      pictures.write(new VideoFrame(pattern.canvas, { timestamp: Math.round(nowMs * 1_000) }));
    }
    // A busy page skips frames, and does not draw without a pause.
    const drawnMs = originMs + environment.now();
    const nextCount = Math.max(count, Math.floor(drawnMs / FRAME_MS)) + 1;
    environment.after(nextCount * FRAME_MS - drawnMs, draw);
  };
  draw();
  return new MediaStream(tracks);
}
