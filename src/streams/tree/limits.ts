/** The period of a node's timer, and the longest pause between its messages to a child. */
export const TICK_MS = 100;

/** The most viewers of other browsers that one node feeds, and separately of its own browser. */
export const PLACES_MAX = 8;

/** A longer path is refused, which bounds the size of messages. */
export const PATH_LENGTH_MAX = 48;

/** A node that has had no new packet for this long is cut off from the source, and takes no children. */
export const STARVED_MS = 350;

/** The source does not lower the video bitrate below this. */
export const KBPS_FLOOR = 150;

/** The factor by which the source raises the bitrate. */
export const RAISE_FACTOR = 1.1;

/** What a stream needs besides its video: Opus at 32 kbit/s, headers and control messages. */
export const OVERHEAD_KBPS = 48;

/** The number of children that an upload budget can feed at a video bitrate. */
export function placesFor(uploadKbps: number, kbps: number): number {
  return Math.min(PLACES_MAX, Math.floor(uploadKbps / (kbps + OVERHEAD_KBPS)));
}
