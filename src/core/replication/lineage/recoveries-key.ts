// Layers import this name. It has a file of its own, so that their pages do not load the codec with it.

/** The partition with one record for each recovery. The sort key is the id of the lineage that the recovery founded. */
export const RECOVERIES = 'tabring/recoveries';
