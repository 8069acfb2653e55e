import { html, nothing, type TemplateResult } from 'lit';
import { explainError, type ErrorText, type RingController } from '../../../elements/index.ts';
import { StreamError, type Level, type StreamErrorCode, type Tracks } from '../index.ts';

export const LEVEL_WORDS: Readonly<Record<Level, string>> = {
  full: 'full quality',
  half: 'half frame rate',
  quarter: 'quarter frame rate',
  'key-frames': 'still pictures',
  audio: 'sound only',
};

const ERROR_TEXTS: Readonly<Record<StreamErrorCode, ErrorText>> = {
  'invalid-argument': { title: 'Invalid setting', advice: 'Check the attributes of this element.' },
  taken: {
    title: 'This name is taken',
    advice: 'Another tab is broadcasting under it. Stop that broadcast, or use another name.',
  },
  unsupported: {
    title: 'Not supported here',
    advice: 'Use a current version of Chrome, Edge or Firefox, on an https page.',
  },
  unreachable: {
    title: 'The broadcast cannot be reached',
    advice: 'The sender may be offline, or a firewall may block it. This tab keeps trying.',
  },
  denied: {
    title: 'Access was denied',
    advice: 'Allow it in the browser’s settings for this site, and try again.',
  },
  'no-device': {
    title: 'No camera or microphone is available',
    advice: 'Connect one, or close the program that uses it, and try again.',
  },
  'codec-failed': { title: 'The codec failed', advice: 'This tab keeps trying.' },
  ended: { title: 'The broadcast has ended', advice: 'This tab is no longer on the network.' },
};

/** An error with its advice and its technical message; nothing for null. */
export function renderError(error: unknown): TemplateResult | typeof nothing {
  if (error === null) return nothing;
  const { title, advice } =
    error instanceof StreamError ? ERROR_TEXTS[error.code] : explainError(error);
  return html`<div class="error" part="error" role="alert">
    <strong>${title}.</strong> ${advice}
    ${error instanceof Error ? html`<small>${error.message}</small>` : nothing}
  </div>`;
}

/** Why an element has no ring. */
export function withoutRing({ joinState }: RingController): string {
  if (joinState === undefined) return 'This element needs a <tab-ring> around it.';
  return joinState === 'joining' ? 'Joining the network…' : 'This tab is not on the network.';
}

/** Why there is no picture; empty if the video track is live. */
export function explainPicture({ video, audio }: Tracks): string {
  if (video === 'live') return '';
  if (video === 'muted') return 'The picture is paused.';
  return audio === 'live' || audio === 'muted'
    ? 'Sound only'
    : 'No picture or sound is being sent.';
}

/** A note on the sound, as a list that is empty while there is nothing to say. */
export function noteSound({ audio }: Tracks): string[] {
  if (audio === 'muted') return ['sound is muted at the source'];
  return audio === 'ended' ? ['sound has ended'] : [];
}

export function countViewers(count: number): string {
  return count === 1 ? '1 viewer' : `${count.toLocaleString('en')} viewers`;
}

export function inKbps(kbps: number): string {
  return `${Math.round(kbps).toLocaleString('en')} kbit/s`;
}

/** Leaves out the attributes that are not set, so that their defaults apply. */
export function given<T extends object>(values: T): { [K in keyof T]?: NonNullable<T[K]> } {
  const entries = Object.entries(values).filter(
    ([, value]) => value !== null && value !== undefined,
  );
  return Object.fromEntries(entries) as { [K in keyof T]?: NonNullable<T[K]> };
}
