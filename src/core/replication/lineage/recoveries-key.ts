// Layers import these names. They have a file of their own, so that those pages do not load the codec with them.

/** The partition with one record for each recovery. The sort key is the id of the lineage that the recovery founded. */
export const RECOVERIES = 'tabring/recoveries';

/** The partition whose sort keys are the lineages that a restore has retired without knowing of them. */
export const RETIREMENTS = 'tabring/retirements';

/** The `reason` of the record that a change of the network's secret leaves in `RECOVERIES`. */
export const SECRET_CHANGED = 'secret-changed';
