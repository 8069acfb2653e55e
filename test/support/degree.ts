/** The first seed with six replicas. The tests of each storm run lower seeds, with the storm's usual degrees. */
export const SIX_REPLICAS_SEED = 101;

/**
 * The replication degree of a storm's seed: six for the seeds 101 to 125, 201 to 225 and so on, and otherwise `usual`.
 * They come in runs because storms choose their other traits by remainders of the seed, and six replicas must meet all
 * of those.
 */
export function degreeOf(seed: number, usual = 4): number {
  const hasSix = seed >= SIX_REPLICAS_SEED && (seed - SIX_REPLICAS_SEED) % 100 < 25;
  return hasSix ? 6 : usual;
}
