import { SAMPLE_RATE } from './codecs.ts';
import { StreamError } from './errors.ts';

/** The events after which a browser lets a page play sound. */
const GESTURES = ['click', 'keydown'];

/**
 * Opens a context that runs as soon as the browser allows it, and closes when `signal` fires. A
 * `sampleRate` of null selects the browser's default.
 */
export function openAudioContext(
  signal: AbortSignal,
  sampleRate: number | null = SAMPLE_RATE,
): AudioContext {
  const context = new AudioContext({
    ...(sampleRate !== null && { sampleRate }),
    latencyHint: 'balanced',
  });
  const resume = (): void => {
    // `resume` rejects only if the context closes meanwhile.
    if (context.state !== 'running') context.resume().catch(() => {});
  };
  for (const type of GESTURES) addEventListener(type, resume, { capture: true, signal });
  signal.addEventListener('abort', () => void context.close());
  return context;
}

/**
 * The time from rendering a sound until it is heard. In Firefox on Linux it lacks the device's part, because reading
 * `outputLatency` there can deadlock with PulseAudio, which freezes the tab for good.
 */
export function latencyMs(context: AudioContext): number {
  const mayFreeze = /\(X11;.* Firefox\//.test(navigator.userAgent);
  return 1_000 * (context.baseLatency + (mayFreeze ? 0 : context.outputLatency || 0));
}

/**
 * Loads a worklet from its source text. A separate file would need support from the application's
 * bundler; a `blob:` URL works with any bundler, and without one.
 */
export async function loadWorklet(context: AudioContext, source: string): Promise<void> {
  const url = URL.createObjectURL(new Blob([source], { type: 'text/javascript' }));
  try {
    await context.audioWorklet.addModule(url);
  } catch (cause) {
    const message = 'sound needs an audio worklet: the page must allow blob: in script-src';
    throw new StreamError('unsupported', message, { cause });
  } finally {
    URL.revokeObjectURL(url);
  }
}
