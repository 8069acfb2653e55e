import type { Value } from '../../../../index.ts';
import { kindOf } from '../../../../kit/checks.ts';
import { messageOf } from '../../../../kit/errors.ts';
import { isSameValue } from '../../../../kit/same-value.ts';
import { checks, CollectionError, invalid, outdatedPage } from '../errors.ts';
import { isFolded } from '../folded.ts';
import { VERSION, versionOf, type NewRow, type RowId, type StoredRow } from '../index-entry.ts';
import { copyInput } from '../input.ts';
import type { LatestVersion } from '../schema-record.ts';
import { CREATION, creationsOf, withCreations } from '../values/creation.ts';
import { checkStorable } from '../values/storable.ts';
import { ANY_ROW } from './any-row.ts';
import { withNestedDefaults } from './nested-defaults.ts';
import { discriminatorOf, partsOf, variantsOf, type SchemaParts } from './schema-parts.ts';
import { describeIssues, type StandardSchema } from './standard-schema.ts';
import {
  applyFields,
  changedFields,
  keepUntouched,
  outputOf,
  type Fields,
} from './update-fields.ts';

export interface Versioning {
  readonly version?: number | undefined;
  readonly upgrade?: ((stored: never, version: number) => unknown) | undefined;
  readonly search?: readonly string[];
  readonly noOverlap?: unknown;
}

/** Converts between the application's inputs, stored rows, and the rows that this version of the page reads. */
export class RowValidator {
  readonly version: number;
  /** Fields that get a default where a stored row lacks them; null if the validator does not tell. */
  readonly defaulted: readonly string[] | null;
  /** The fields that the validator lists, as far as it does, and those of `search`. */
  readonly fields: readonly string[];
  readonly hasUpgrade: boolean;
  readonly #schema: StandardSchema;
  readonly #key: string;
  readonly #upgrade: Versioning['upgrade'];
  /** The latest version of the collection, as far as this tab has heard. */
  readonly #latest: () => LatestVersion | undefined;
  /** The fields that end an interval of `noOverlap`. */
  readonly #ends: readonly unknown[];
  readonly #parts: SchemaParts | null;
  readonly #variants: readonly (SchemaParts | null)[];

  constructor(
    schema: StandardSchema,
    key: string,
    versioning: Versioning = {},
    latest = (): LatestVersion | undefined => undefined,
  ) {
    const { version = 0, upgrade, search = [], noOverlap } = versioning;
    const standard = (schema as Partial<StandardSchema> | undefined)?.['~standard'];
    if (typeof standard?.validate !== 'function') {
      throw invalid('row must be a Standard Schema validator, such as v.object({ … }) of Valibot');
    }
    checks.integer('version', version, [0, Number.MAX_SAFE_INTEGER]);
    if (upgrade !== undefined && (typeof upgrade !== 'function' || version === 0)) {
      throw invalid('upgrade must be a function, and needs a version of at least 1');
    }
    this.version = version;
    this.#schema = schema;
    this.#key = key;
    this.#upgrade = upgrade;
    this.#latest = latest;
    this.#ends = Object.values(noOverlap ?? {}).map(rule => (rule as Fields | null)?.['to']);
    this.#parts = partsOf(schema);
    this.#variants = variantsOf(schema).map(partsOf);
    this.defaulted = this.#parts?.defaulted.filter(field => field !== key) ?? null;
    const declared = [this.#parts, ...this.#variants].flatMap(parts =>
      !parts || parts.isTransformed ? [] : parts.fields,
    );
    this.fields = [...declared, ...search];
    this.hasUpgrade = upgrade !== undefined;
  }

  /** The row to store for an input. `creation` is its creation id. */
  async validate(input: unknown, creation?: string): Promise<NewRow> {
    const valid = this.#store(await outputOf(this.#schema, input), this.version, creation);
    checkStorable(valid.row);
    return valid;
  }

  /** Throws `invalid-argument` if a patch gives a field a value that cannot be stored, as far as that shows without the row. */
  checkPatch(patch: Fields): void {
    const fields = Object.entries(this.withFiniteEnds(this.preview({}, patch)));
    checkStorable(Object.fromEntries(fields.filter(([, value]) => value !== undefined)));
  }

  /** The row to store for what is the validator's output already. */
  async accept(output: unknown, creation?: string): Promise<NewRow> {
    const { id, row } = this.#store(output, this.version, creation);
    return { id, row: await this.current(row) };
  }

  /** A stored row as the application reads it. */
  async read(stored: StoredRow): Promise<StoredRow> {
    return visible(await this.current(stored));
  }

  /** A stored row, upgraded and with defaults. Rows of later versions stay as they are. */
  async current(stored: StoredRow): Promise<StoredRow> {
    if (versionOf(stored) > this.version) return stored;
    const row = versionOf(stored) < this.version ? await this.#upgraded(stored) : stored;
    if (this.#schema === ANY_ROW) return row; // It has no defaults, and finding that out would copy the row.

    const parts = await this.#partsFor(row);
    const filled = parts ? ((await withNestedDefaults(parts, row)) as StoredRow) : row;
    if (this.defaulted?.every(field => Object.hasOwn(row, field))) return filled;
    const defaults = Object.entries(await this.#defaultsFor(visible(row), parts));
    const added = defaults.filter(
      ([name, value]) => value !== undefined && !Object.hasOwn(row, name),
    );
    return added.length === 0 ? filled : { ...filled, ...(Object.fromEntries(added) as StoredRow) };
  }

  /** What `upgrade` makes of fields of that version. Unlike `current`, it adds and checks nothing. */
  async upgrade(fields: Fields, version: number): Promise<unknown> {
    const old = structuredClone(fields);
    return this.#upgrade ? this.#upgrade(old as never, version) : old;
  }

  /** Whether a field of this page means the same in a row of a later version. */
  isKept(stored: StoredRow, field: string): boolean {
    const latest = this.#latest();
    const isListed = latest?.version === versionOf(stored) && latest.fields.includes(field);
    return isListed || Object.hasOwn(stored, field);
  }

  /** The row for code that computes from it. While `isGuarded`, reading a field that a later version has replaced throws `outdated`. */
  guarded(row: StoredRow, isGuarded = (): boolean => true): StoredRow {
    const latest = this.#latest();
    if (!latest || latest.version <= this.version) return row;
    const copy = { ...row };
    for (const field of this.fields) {
      if (latest.fields.includes(field) || Object.hasOwn(copy, field)) continue;
      Object.defineProperty(copy, field, {
        configurable: true,
        get: () => {
          if (!isGuarded()) return undefined;
          throw outdatedPage(`version ${latest.version} of the rows has no field ${field}`);
        },
        set: (value: unknown) => {
          Object.defineProperty(copy, field, { value, enumerable: true, writable: true });
        },
      });
    }
    return copy;
  }

  /** The row to store after an update. Only the fields that the update names are validated. */
  async update(stored: StoredRow, update: unknown): Promise<StoredRow> {
    const before = await this.read(stored);
    const isFunction = typeof update === 'function';
    // A copy, because the function may write to it.
    const changes = isFunction
      ? this.#changesBy(before, copyInput(await update(this.guarded(structuredClone(before)))))
      : (update as Fields);
    const version = Math.max(versionOf(stored), this.version);
    const gone = Object.keys(changes).find(field => !this.isKept(stored, field));
    if (version > this.version && gone !== undefined) throw this.#outdated(stored, gone);
    const parts = await this.#partsFor({ ...before, ...changes }, changes);
    const after = await applyFields({ schema: this.#schema, parts }, before, changes);
    const output = isFunction ? keepUntouched(before, changes, after) : after;
    const next = this.#store(output, version, stored[CREATION]);
    checkStorable(next.row);
    if (next.id === before[this.#key]) return next.row;
    throw invalid(
      `an update cannot change the ${this.#key}: delete the row and insert another one`,
    );
  }

  /** The fields that a patch will probably give a row, without waiting. Invalid values are left out. */
  preview(row: StoredRow, patch: Fields): Fields {
    const parts = this.#parts;
    const whole = parts ? undefined : this.#schema['~standard'].validate({ ...row, ...patch });
    const fields = Object.entries(patch).flatMap(([field, input]) => {
      const result = whole ?? parts?.field(field)?.['~standard'].validate(input);
      if (result && !(result instanceof Promise)) {
        return result.issues
          ? []
          : [[field, whole ? (result.value as Fields)[field] : result.value]];
      }
      result?.catch(() => {}); // The update itself reports it.
      // Without the validator's answer, an input of the stored type is taken as it is.
      return typeof input === typeof row[field] ? [[field, input]] : [];
    });
    return this.withFiniteEnds(Object.fromEntries(fields) as Fields);
  }

  /** Infinity cannot be stored. As the end of an interval it becomes the largest number. */
  withFiniteEnds<Row extends Fields>(row: Row): Row {
    if (!this.#ends.some(end => row[end as string] === Infinity)) return row;
    const fields = Object.entries(row).map(([field, value]) => [
      field,
      value === Infinity && this.#ends.includes(field) ? Number.MAX_VALUE : value,
    ]);
    return Object.fromEntries(fields) as Row;
  }

  /** The row to store in place of another. The creation id, and fields that this version does not declare, are kept. */
  async replace(stored: StoredRow | undefined, given: StoredRow): Promise<StoredRow> {
    if (!stored) return given;
    const row = withCreations(given, creationsOf(stored));
    if (versionOf(stored) > this.version) throw this.#outdated(stored, 'all fields');
    const parts = this.#parts;
    if (!parts || parts.isTransformed) return row;
    const others = Object.entries(await this.read(stored)).filter(
      ([field]) => !parts.fields.includes(field) && !Object.hasOwn(row, field),
    );
    if (others.length === 0) return row;
    // A validator that lets undeclared fields through knows them: the caller has left them out.
    const kept = Object.fromEntries(others);
    const result = await parts.pick([])['~standard'].validate(kept);
    const isDeclared = !result.issues && Object.keys(result.value as Fields).length > 0;
    return isDeclared ? row : { ...row, ...kept };
  }

  /** Why the checks of the whole row refuse a stored one, where they can be run alone; else null. */
  async objection(stored: StoredRow): Promise<string | null> {
    if (!this.#parts?.rest || this.#parts.isTransformed) return null;
    const { issues } = await this.#parts.rest['~standard'].validate(visible(stored));
    return issues ? describeIssues(issues) : null;
  }

  /** Whether the validator is known to drop or refuse this field, whatever its value. */
  lacks(field: string): boolean {
    const all = this.#parts ? [this.#parts] : this.#variants;
    const isLacking = (parts: SchemaParts | null): boolean =>
      !!parts?.isClosed && !parts.isTransformed && !parts.fields.includes(field);
    return all.length > 0 && all.every(isLacking);
  }

  /** Whether a row stays valid without this field, and gets no default for it. False if the validator does not tell. */
  async isOptional(field: string): Promise<boolean> {
    if (!this.#parts || this.#parts.defaulted.includes(field)) return false;
    return !(await this.#parts.pick([field])['~standard'].validate({})).issues;
  }

  #changesBy(before: StoredRow, returned: unknown): Fields {
    if (typeof returned !== 'object' || returned === null) {
      throw new CollectionError(
        'invalid-row',
        `the update function must return the row, got ${kindOf(returned)}`,
      );
    }
    const row = returned as Fields;
    return Object.fromEntries(changedFields(before, row).map(field => [field, row[field]]));
  }

  /** Of a discriminated union, the parts of the row's alternative, unless the update names the discriminator. */
  async #partsFor(row: Fields, changes: Fields = {}): Promise<SchemaParts | null> {
    if (this.#variants.length === 0) return this.#parts;
    const field = discriminatorOf(this.#schema);
    if (Object.hasOwn(changes, field)) return null;
    for (const parts of this.#variants) {
      const result = await parts?.pick([field])['~standard'].validate({ [field]: row[field] });
      if (result && !result.issues) return parts;
    }
    return null;
  }

  async #defaultsFor(row: StoredRow, parts: SchemaParts | null): Promise<Fields> {
    if (!parts) return tryOutput(this.#schema, row);
    const missing = parts.defaulted.filter(field => !Object.hasOwn(row, field));
    const defaults = await tryOutput(parts.pick(missing), {});
    if (!parts.rest || !parts.isTransformed) return defaults;
    // A transform of the whole row may leave a declared field out.
    const output = await tryOutput(parts.rest, { ...row, ...defaults });
    return Object.fromEntries(missing.map(field => [field, output[field]]));
  }

  async #upgraded(stored: StoredRow): Promise<StoredRow> {
    const id = stored[this.#key];
    try {
      const output = await this.upgrade(visible(stored), versionOf(stored));
      const next = this.#store(output, this.version, stored[CREATION]);
      if (isSameValue(next.id, id)) return next.row;
      throw invalid(`it must not change the ${this.#key}`);
    } catch (cause) {
      const why = messageOf(cause);
      const text = `upgrade failed for the row ${JSON.stringify(id)}: ${why}`;
      throw new CollectionError('invalid-row', text, { cause });
    }
  }

  #store(output: unknown, version: number, creation: Value | undefined): NewRow {
    if (typeof output !== 'object' || output === null) {
      throw new CollectionError('invalid-row', `a row must be an object, got ${kindOf(output)}`);
    }
    // What is undefined is not stored: it is the same as missing.
    const fields = Object.entries(this.withFiniteEnds(output as StoredRow)).filter(
      ([field, value]) => value !== undefined && field !== VERSION && field !== CREATION,
    );
    if (version > 0) fields.push([VERSION, version]);
    if (creation !== undefined) fields.push([CREATION, creation]);
    const row: StoredRow = Object.fromEntries<Value>(fields);
    return { id: checkId(row[this.#key], this.#key), row };
  }

  #outdated(stored: StoredRow, what: string): CollectionError {
    const row = `the row ${JSON.stringify(stored[this.#key])} has version ${versionOf(stored)}`;
    return outdatedPage(`${row}, so version ${this.version} cannot write ${what}`);
  }
}

/** The output for stored values. They are no inputs, so the validator may refuse them or throw: then it has none. */
async function tryOutput(schema: StandardSchema, row: Fields): Promise<Fields> {
  return outputOf(schema, structuredClone(row)).catch(() => ({}));
}

const isInternal = (field: string): boolean =>
  field === CREATION || field === VERSION || isFolded(field);

/** A stored row without the fields that only the collection uses. */
export function visible(row: StoredRow): StoredRow {
  const fields = Object.keys(row);
  if (!fields.some(isInternal)) return row;
  // A plain loop, because every row that is read passes here.
  const shown: Record<string, Value> = {};
  for (const field of fields) if (!isInternal(field)) shown[field] = row[field] as Value;
  return shown;
}

/** The key of a row as it was given to a call. */
export function checkId(id: unknown, key: string): RowId {
  if (typeof id === 'string' || typeof id === 'number') return id;
  throw new CollectionError(
    'invalid-row',
    `the key field ${key} must be a string or a number, got ${kindOf(id)}`,
  );
}
