export const LANE_COUNT_MAX = 16;

/** Half of a partition: the rest is room for concurrent senders and for bookkeeping. */
export const CAPACITY_BYTES_MAX: number = 8 * 2 ** 20;
export const CAPACITY_BYTES_MIN: number = 64 * 2 ** 10;
export const LANE_SEGMENTS_MAX = 5_000;

/** Droppable messages are dropped from this fill on. */
export const DROP_FILL = 0.5;

export const BODY_BYTES_MAX: number = 32 * 2 ** 10;
/** The ring allows 64 levels, and a row wraps a body in several. */
export const BODY_DEPTH_MAX = 56;
/** Of names, keys, ids and subjects. */
export const NAME_BYTES_MAX = 256;

export const SEGMENT_MESSAGES_MAX = 1_000;
/** With its envelope, a segment must fit into a request of 64 KiB. */
export const SEGMENT_BYTES_MAX: number = 62 * 2 ** 10;
/** Each id costs one of a transaction's 256 keys. */
export const SEGMENT_IDS_MAX = 100;

/** Ids with a row in their lane. Older ones move to its archive until their lifetime ends. */
export const ID_COUNT_MAX = 2_000;
export const ID_LIFETIME_MS: number = 10 * 60_000;
export const SESSION_COUNT_MAX = 1_000;
export const SESSION_IDLE_MS: number = 24 * 3_600_000;

/** Messages that may wait in one tab to be stored. */
export const PENDING_COUNT_MAX = 10_000;
export const SUBSCRIPTION_COUNT_MAX = 32;

/** Repeating jobs of a queue. Every consumer holds them in memory. */
export const JOB_COUNT_MAX = 100;
/** Finding one missed occurrence takes a quarter of a millisecond. */
export const CATCH_UP_MAX = 100;

/** How often a sender looks again at a full lane. */
export const FULL_WAIT_MS = 250;
