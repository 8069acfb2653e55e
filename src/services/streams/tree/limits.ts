/** The period of a node's timer, and the longest pause between its messages to a child. */
export const TICK_MS = 100;

/** The most viewers of other browsers that one node feeds, and separately of its own browser. */
export const PLACES_MAX = 8;

/** A node may exceed its budget's places for this long. */
export const EXTRA_MS_MAX = 5_000;

/** A longer path is refused, which bounds the size of messages. */
export const PATH_LENGTH_MAX = 48;

/** A node that has had no new packet for this long is cut off from the source, and takes no children. */
export const STARVED_MS = 350;

/** The source does not lower the video bitrate below this. */
export const KBPS_FLOOR = 150;

/** The factor by which the source raises the bitrate. */
export const RAISE_FACTOR = 1.1;

/** What a stream needs besides its video: Opus at 32 kbit/s, headers and control messages. */
const OVERHEAD_KBPS = 48;

/** The budget holds for any 5 s. Those can have three key frames, and so more than the mean bitrate. */
const KEY_FRAMES_RATIO = 0.1;

/** The upload that one child needs at a video bitrate. */
export function copyKbps(kbps: number): number {
  return Math.round(kbps * (1 + KEY_FRAMES_RATIO)) + OVERHEAD_KBPS;
}

/** The number of children that an upload budget can feed at a video bitrate. */
export function placesFor(uploadKbps: number, kbps: number): number {
  return Math.min(PLACES_MAX, Math.floor(uploadKbps / copyKbps(kbps)));
}
