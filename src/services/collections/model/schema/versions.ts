import { constraintCount } from '../constraints/constraint.ts';
import { outdatedPage } from '../errors.ts';
import { sourceOf } from '../folded.ts';
import { versionOf, type StoredRow } from '../index-entry.ts';
import type { QuerySpec } from '../queries/query-plan.ts';
import type { IndexDeclaration, LatestVersion, SchemaRecord } from '../schema-record.ts';
import { visible, type RowValidator } from './row-validator.ts';
import { changedFields } from './update-fields.ts';

/*
 * An old page cannot run the `upgrade` of a later version. So that version records its fields in the stored schema,
 * before it upgrades the first row, and the old page compares them with its own:
 *
 * 1. A field that the latest version does not list is lost. A query of it would miss the upgraded rows.
 * 2. A field that the old page does not know is new. `upgrade` fills it if it is required, and may fill it from any
 *    lost field. The old page's row lacks it until then, and would be exempt from its constraints.
 */

/** What a page declares about a collection. */
export interface Declaration {
  readonly name: string;
  readonly key: string;
  readonly validator: RowValidator;
  readonly indexes: readonly IndexDeclaration[];
}

/** The record of this page's version. Undefined without `upgrade`, as no field is replaced then. */
export async function latestOf(page: Declaration): Promise<LatestVersion | undefined> {
  const { validator } = page;
  if (!validator.hasUpgrade) return undefined;
  const fields = [...fieldsOf(page)].sort();
  const areOptional = await Promise.all(fields.map(field => validator.isOptional(field)));
  const optional = fields.filter((_, at) => areOptional[at]);
  return { version: validator.version, fields, optional };
}

/** The record to store. Pages of one version may differ in their optional fields, so their lists are united. */
export function withLatest(
  stored: LatestVersion | undefined,
  own: LatestVersion | undefined,
): LatestVersion | undefined {
  if (!stored || !own) return stored ?? own;
  if (stored.version !== own.version) return stored.version > own.version ? stored : own;
  const added = own.fields.filter(field => !stored.fields.includes(field));
  if (added.length === 0) return stored;
  const optional = [...stored.optional, ...own.optional.filter(field => added.includes(field))];
  return { version: own.version, fields: [...stored.fields, ...added], optional };
}

/** The fields that the conditions and the order of a query name. */
export function fieldsOfQuery({ equal, ranges, order }: QuerySpec): string[] {
  return [...equal.keys(), ...ranges.keys(), ...order];
}

/** Throws `outdated` if upgraded rows have lost one of these fields. */
export function checkReadable(
  { name, validator }: { readonly name: string; readonly validator: { readonly version: number } },
  latest: LatestVersion | undefined,
  fields: readonly string[],
): void {
  if (!latest || latest.version <= validator.version) return;
  const lost = fields.map(sourceOf).find(field => !latest.fields.includes(field));
  if (lost === undefined) return;
  throw outdatedPage(
    `version ${latest.version} of ${name} has no field ${lost}, so version ${validator.version} cannot query it`,
  );
}

/** Throws `outdated` if the upgrade of the written row, or a default of a newer page, could break a constraint that this page cannot check. */
export function checkWritable(
  page: Declaration,
  change: {
    readonly schema: SchemaRecord;
    readonly before: StoredRow | undefined;
    readonly after: StoredRow | undefined;
  },
): void {
  const { schema, before, after } = change;
  if (!after || !isOld(page, schema)) return;
  const { version } = page.validator;
  const latest =
    (schema.latest?.version ?? 0) > Math.max(version, versionOf(after)) && schema.latest;
  const own = fieldsOf(page);
  const defaulted = unknownDefaults(page, schema);
  const written = changedFields(visible(before ?? {}), visible(after));
  const isLost = (field: string): boolean => !!latest && !latest.fields.includes(field);
  const hasLost = Object.keys(visible(after)).some(isLost);
  const isUpgraded = (field: string): boolean =>
    !!latest && !isLost(field) && (hasLost || !latest.optional.includes(field));
  const isFilled = (field: string): boolean =>
    !own.has(field) &&
    !Object.hasOwn(after, field) &&
    (defaulted.includes(field) || isUpgraded(field));
  for (const index of schema.indexes) {
    if (!index.isUnique && constraintCount([index]) === 0) continue;
    const fields = fieldsOfIndex(index);
    const isConcerned = !before || written.some(field => isLost(field) || fields.includes(field));
    const filled = isConcerned ? fields.find(isFilled) : undefined;
    if (filled === undefined) continue;
    throw outdatedPage(
      `${page.name} has a constraint on ${filled}, which only a newer page can fill in and check`,
    );
  }
}

/** Whether another page completes the rows of this one, by `upgrade` or with a default. Its writes need `checkWritable`. */
export function isOld(page: Declaration, schema: SchemaRecord): boolean {
  const isBehind = (schema.latest?.version ?? 0) > page.validator.version;
  return isBehind || unknownDefaults(page, schema).length > 0;
}

function unknownDefaults({ validator }: Declaration, { indexes }: SchemaRecord): string[] {
  return indexes
    .flatMap(({ wants, defaulted = [] }) =>
      wants && wants.version >= validator.version ? defaulted : [],
    )
    .filter(field => !validator.fields.includes(field) && !validator.defaulted?.includes(field));
}

/** A validator need not list its fields, so those of the indexes count too. */
export function fieldsOf({ key, validator, indexes }: Declaration): Set<string> {
  return new Set([key, ...validator.fields, ...indexes.flatMap(fieldsOfIndex)]);
}

function fieldsOfIndex({ fields, constraints = [] }: IndexDeclaration): string[] {
  const ends = constraints.flatMap(each => (each.type === 'noOverlap' ? each.to : []));
  return [...fields.map(sourceOf), ...ends];
}
