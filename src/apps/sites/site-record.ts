import * as v from 'valibot';
import { SitesError } from './errors.ts';
import type { SiteVersion } from './types.ts';

const PUBLICATION = v.object({
  id: v.string(),
  /** The id of the file with the index. */
  index: v.string(),
  publishedAt: v.number(),
  fileCount: v.number(),
  size: v.number(),
  fallback: v.exactOptional(v.string()),
});

const RECORD = v.object({
  current: v.nullable(v.string()),
  /** The newest first. */
  versions: v.array(PUBLICATION),
  /** Those whose files are being pinned. */
  pending: v.array(PUBLICATION),
  /** Those whose files must be unpinned. */
  retired: v.array(PUBLICATION),
});

export type Publication = v.InferOutput<typeof PUBLICATION>;

/** The ring's value for a site. It lists every publication that has pins, so a tab that dies leaks none. */
export type SiteRecord = v.InferOutput<typeof RECORD>;

/** The key of the set of all published names. */
export const NAMES_KEY = 'sites/names';

export function keyOf(name: string): string {
  return `sites/site/${name}`;
}

/** The record in a stored value, which is undefined for a new site. Throws `damaged`. */
export function recordOf(name: string, value: unknown): SiteRecord {
  if (value === undefined) return { current: null, versions: [], pending: [], retired: [] };
  if (v.is(RECORD, value)) return value;
  throw new SitesError('damaged', `the key ${keyOf(name)} does not hold the record of a site`);
}

export function versionOf(publication: Publication, current: string | null): SiteVersion {
  const { id, publishedAt, fileCount, size, fallback } = publication;
  return {
    id,
    publishedAt,
    fileCount,
    size,
    ...(fallback && { fallback }),
    isCurrent: id === current,
  };
}
