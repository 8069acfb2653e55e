import { isRecord } from '../../../kit/checks.ts';
import { messageOf } from '../../../kit/errors.ts';
import { movedField } from '../model/schema/older-patches.ts';
import type { RowValidator } from '../model/schema/row-validator.ts';
import {
  describeSchema,
  isTemporal,
  type FieldShape,
  type RowShape,
} from '../model/schema/schema-fields.ts';
import type { StandardSchema } from '../model/schema/standard-schema.ts';
import { MISSING, type Reading } from './cells.ts';
import { FieldNames } from './field-names.ts';
import { FileError } from './file-error.ts';
import { jsonRecord } from './json-rows.ts';
import { columnOptions, type ImportFileOptions } from './options.ts';
import { doubtful, RowReader, type Cell, type Fields, type FileRecord } from './row-reader.ts';
import { storedTypeOf, sumOf, WHOLE_ROW } from './stored-marks.ts';

interface Target {
  readonly schema: StandardSchema;
  readonly key: string;
  readonly validator: RowValidator;
}

export type FileReader = Pick<RowReader, 'names' | 'isRequired' | 'read'>;

/** The reader for the option `version`. Without it, a refusal says so if the row would pass as one of an earlier version. */
export function readerOf(target: Target, options: ImportFileOptions): FileReader {
  const { version: current, hasUpgrade } = target.validator;
  const { version } = options;
  if (version !== undefined && version < current) {
    return new OlderRowReader(target, version, options);
  }
  const reader = new RowReader(target.schema, target.key, options);
  if (version !== undefined || !hasUpgrade) return reader;
  const explain = async (error: unknown, record: FileRecord): Promise<never> => {
    if (!(error instanceof FileError)) throw error;
    // A row that only has a column too many would pass as well, but `upgrade` has done nothing for it.
    const isResolved = (row: Fields): boolean =>
      error.option !== 'ignoreUnknown' || error.fields.every(field => !Object.hasOwn(row, field));
    for (const earlier of new Set([current - 1, 0])) {
      const reading = new OlderRowReader(target, earlier, options).read(record);
      if (!(await reading.then(isResolved, () => false))) continue;
      const text = `if the file is from an earlier version, pass that, as in { version: ${earlier} }`;
      const details = { advice: ['version', text], fields: error.fields, cause: error } as const;
      throw new FileError(record.line, error.problem.replace(/^line \d+: /, ''), details);
    }
    throw error;
  };
  return {
    names: reader.names,
    isRequired: field => reader.isRequired(field),
    read: record => reader.read(record).catch((error: unknown) => explain(error, record)),
  };
}

/**
 * Turns the records of a file of an earlier version into current rows. No validator describes that version, so a
 * column gets the type of the field that `upgrade` moves it to. If there is none, its cells are read as exports spell them.
 */
class OlderRowReader {
  readonly names: FieldNames;
  readonly #target: Target;
  readonly #version: number;
  readonly #options: ImportFileOptions;
  readonly #shape: RowShape | null;
  readonly #shapes = new Map<string, FieldShape | null>();
  /** The result of `upgrade` is in the stored form, unless the caller wants all values validated. */
  readonly #marking: ImportFileOptions;
  readonly #current: RowReader;
  /** Validates the stored values of a row that was changed after its export. */
  readonly #edited: RowReader;

  constructor(target: Target, version: number, options: ImportFileOptions) {
    const { schema, key } = target;
    this.#target = target;
    this.#version = version;
    this.#options = options;
    this.#shape = describeSchema(schema, options.stored === false ? 'input' : 'output');
    const known = [
      key,
      ...(this.#shape?.fields.keys() ?? []),
      ...Object.keys(options.fields ?? {}),
    ];
    this.names = new FieldNames(known, options.columns);
    const { stored = true, ignoreUnknown = false } = options;
    this.#marking = { stored, ignoreUnknown };
    this.#current = new RowReader(schema, key, this.#marking);
    this.#edited = new RowReader(schema, key, { ignoreUnknown });
  }

  isRequired(field: string): Promise<boolean> {
    return this.#current.isRequired(field);
  }

  async read({ line, cells, sums }: FileRecord): Promise<Fields> {
    const old = new Map<string, unknown>();
    let isEdited = false;
    for (const cell of cells) {
      const found = this.names.find(cell.column);
      if (found === null || cell.column === WHOLE_ROW) continue;
      const field = found === undefined || old.has(found) ? cell.column : found;
      const [reading = MISSING] = cell.readings(field, await this.#shapeOf(field, cell));
      const chosen = asExported(cell, reading);
      if (chosen.doubt) throw doubtful(line, field, { cell, reading: chosen });
      if (chosen.value === undefined) continue;

      old.set(field, chosen.value);
      // Without a validator of that version, a cell may be read as another type than it had.
      const forms = [chosen.value, cell.text ?? null, ...(cell.isEmpty ? [null] : [])];
      isEdited ||= sums !== undefined && !forms.some(form => sums.has(sumOf(cell.column, form)));
    }
    const fields = await this.#upgrade(line, Object.fromEntries(old));
    this.#checkTypes(line, fields);
    const record = jsonRecord({ line, fields }, this.#marking);
    // `upgrade` may have moved a changed value to any field.
    const isChecked = isEdited && this.#options.stored === undefined;
    return isChecked
      ? this.#edited.read({ ...record, sums: new Set() })
      : this.#current.read(record);
  }

  async #upgrade(line: number, old: Fields): Promise<Fields> {
    let row: unknown;
    try {
      row = await this.#target.validator.upgrade(old, this.#version);
    } catch (cause) {
      throw new FileError(line, `upgrade failed: ${messageOf(cause)}`, { cause });
    }
    if (!isRecord(row)) throw new FileError(line, 'upgrade must return an object');
    return Object.fromEntries(Object.entries(row).filter(([, value]) => value !== undefined));
  }

  /** Stored values skip the validator, so this is what notices a cell that was read as another type than it had. */
  #checkTypes(line: number, row: Fields): void {
    for (const [field, value] of Object.entries(row)) {
      const types = this.#shape?.fields.get(field)?.types;
      const type = storedTypeOf(value);
      if (!types || types.some(each => each.replace(/.*(date|time)$/, 'string') === type)) continue;
      const problem = `after upgrade, ${field} must be of type ${types.join(' or ')}, got ${type}`;
      const advice = ['fields', 'give the types of the old columns in { fields }'] as const;
      throw new FileError(line, problem, { advice, fields: [field] });
    }
  }

  async #shapeOf(field: string, { text }: Cell): Promise<FieldShape> {
    if (!this.#shapes.has(field)) {
      const moved = await movedField(this.#target.validator, this.#version, field);
      const name = moved === undefined ? field : moved;
      this.#shapes.set(field, (name === null ? null : this.#shape?.fields.get(name)) ?? null);
    }
    const shape = this.#shapes.get(field);
    const { type } = columnOptions(this.#options, field);
    if (shape?.types && !type) return shape;
    return { types: [type ?? spelledType(text)], isOptional: true, mayTransform: true };
  }
}

/** A text such as 007 or +49 is no number that an export writes. */
function spelledType(text = ''): 'number' | 'boolean' | 'json' | 'string' {
  if (/^-?(0|[1-9]\d*)([.,]\d+)?(e[+-]\d+)?$/.test(text)) return 'number';
  if (/^(true|false)$/i.test(text)) return 'boolean';
  return /^(\[.*\]|\{.*\})$/s.test(text) ? 'json' : 'string';
}

/** No validator chooses among the meanings of a date here, and an export has it in its stored form. */
function asExported({ text }: Cell, reading: Reading): Reading {
  const isMoment = isTemporal(reading.type) && /^\d{4}-\d\d-\d\d|^\d\d:\d\d/.test(text ?? '');
  return isMoment ? { type: 'string', value: text } : reading;
}
