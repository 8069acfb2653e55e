import { isRecord } from '../../../kit/checks.ts';
import {
  describeSchema,
  isTemporal,
  type FieldShape,
  type RowShape,
} from '../model/schema/schema-fields.ts';
import {
  describeIssues,
  type StandardIssue,
  type StandardResult,
  type StandardSchema,
} from '../model/schema/standard-schema.ts';
import { MISSING, type Reading } from './cells.ts';
import { withEditsValidated } from './edited-rows.ts';
import { FieldNames } from './field-names.ts';
import { FileError, quote } from './file-error.ts';
import { columnOptions, type ImportFileOptions } from './options.ts';
import { WHOLE_ROW } from './stored-marks.ts';

export type Fields = Readonly<Record<string, unknown>>;

/** A cell of a table, or a property of a JSON object. */
export interface Cell {
  readonly column: string;
  /** For messages. Undefined in JSON, where the validator's message shows the value. */
  readonly text?: string;
  readonly isEmpty: boolean;
  /** Whether its value is in the stored form. */
  readonly isStored: boolean;
  /** Its meanings in this field, at least one. */
  readings(field: string, shape: FieldShape): Iterable<Reading, unknown>;
  /** Sees what the validator made of a reading. Returns a better reading if that was a misreading. */
  review?(reading: Reading, output: unknown, shape: FieldShape): Reading | undefined;
}

export interface FileRecord {
  readonly line: number;
  readonly cells: readonly Cell[];
  /** The checksums of its exported values. A cell without one was changed. Undefined if the file does not tell. */
  readonly sums?: ReadonlySet<string> | undefined;
}

/** A cell with its field and its current reading. */
interface Slot {
  readonly cell: Cell;
  readonly shape: FieldShape;
  readonly isStored: boolean;
  readonly refusals: StandardIssue[];
  rest: Iterator<Reading, unknown>;
  reading: Reading;
  isReviewed: boolean;
}

type Slots = ReadonlyMap<string, Slot>;

const UNDECLARED: FieldShape = { types: null, isOptional: true, mayTransform: true };

/**
 * Turns the records of a file into validated rows.
 *
 * Names and types come from the validator's description and the option `fields`, and a row is validated once. Only
 * where they leave a choice (a union, or a validator without a description) does a refused cell move on to its next
 * meaning. Each step uses up a meaning or learns a field name, so reading a row always ends.
 */
export class RowReader {
  readonly names: FieldNames;
  readonly #schema: StandardSchema;
  readonly #options: ImportFileOptions;
  readonly #shape: RowShape | null;
  /** Without a description: the fields that the validator has looked up or complained about. */
  readonly #seen = new Set<string>();
  readonly #shapes = new Map<string, FieldShape>();
  #isWatching: boolean;
  #didLearn = false;

  constructor(schema: StandardSchema, key: string, options: ImportFileOptions) {
    this.#schema = schema;
    this.#options = options;
    this.#shape = describeSchema(schema, 'input');
    this.#isWatching = this.#shape === null;
    const declared = [...(this.#shape?.fields.keys() ?? []), ...Object.keys(options.fields ?? {})];
    this.names = new FieldNames([key, ...declared], options.columns);
  }

  /** Whether a table needs a column for this field. A validator without a description is shown an empty row. */
  async isRequired(field: string): Promise<boolean> {
    if (this.#shape) return this.#shape.fields.get(field)?.isOptional === false;
    const { issues = [] } = await this.#validate({});
    return issues.some(issue => fieldOf(issue) === field);
  }

  async read(record: FileRecord): Promise<Fields> {
    let slots = this.#assign(record);
    for (;;) {
      const result = await this.#validate(valuesOf(slots));
      if (this.#didLearn) {
        slots = this.#assign(record);
        continue;
      }
      const issues = result.issues?.filter(issue => !this.#isExcused(issue, slots, record)) ?? [];
      if (issues.length > 0) {
        if (advance(slots, issues)) continue;
        throw refusal(record.line, slots, issues);
      }
      // An excused issue leaves no output. The exported row was valid output, so its values stand.
      const output = result.issues ? valuesOf(slots) : result.value;
      if (!isRecord(output)) {
        throw new FileError(record.line, 'the validator must return an object');
      }
      if (review(slots, output)) continue;

      const row = this.#accept(record.line, slots, output);
      if (!record.sums || this.#options.stored) return row;
      const cells = Array.from(slots, ([field, { cell, reading, isStored }]) => {
        return { field, column: cell.column, value: reading.value, isStored };
      });
      return withEditsValidated(this.#schema, row, { line: record.line, sums: record.sums, cells });
    }
  }

  #assign({ line, cells }: FileRecord): Slots {
    this.#didLearn = false;
    const slots = new Map<string, Slot>();
    for (const cell of cells) {
      const field = this.#fieldOf(cell, cells);
      if (field === null) continue;
      const shape = this.#shapeOf(field);
      const isStored = cell.isStored && shape.mayTransform;
      if (this.#shape?.isOpen === false && !this.#shape.fields.has(field) && !isStored) {
        if (cell.isEmpty || this.#options.ignoreUnknown) continue;
        throw unknownColumn(line, cell, field);
      }
      const other = slots.get(field)?.cell;
      if (other) {
        const problem = `the columns ${quote(other.column)} and ${quote(cell.column)} both match the field ${field}`;
        const advice = ['columns', 'map one of them to null in { columns }'] as const;
        throw new FileError(line, problem, { advice, fields: [other.column, cell.column] });
      }
      const rest = cell.readings(field, shape)[Symbol.iterator]();
      const reading = nextOf(rest) ?? MISSING;
      slots.set(field, { cell, shape, isStored, rest, reading, refusals: [], isReviewed: false });
    }
    return slots;
  }

  #fieldOf({ column, isStored }: Cell, cells: readonly Cell[]): string | null {
    if (column === WHOLE_ROW && isStored) return null;
    const field = this.names.find(column);
    if (field === undefined) return column;
    if (field === column || this.names.isMapped(column)) return field;
    // Another spelling gives way to a column with the exact name.
    const isTaken = cells.some(other => other.column === field && this.names.find(field) === field);
    return isTaken || (isStored && !this.#options.stored) ? column : field;
  }

  #shapeOf(field: string): FieldShape {
    let shape = this.#shapes.get(field);
    if (shape) return shape;
    shape = this.#shape?.fields.get(field) ?? UNDECLARED;
    const output = this.#options.stored ? describeSchema(this.#schema, 'output') : null;
    shape = { ...shape, types: output?.fields.get(field)?.types ?? shape.types };
    const { type } = columnOptions(this.#options, field);
    const isNullable = shape.types?.includes('null') ?? true;
    if (type) shape = { ...shape, types: isNullable ? [type, 'null'] : [type] };
    this.#shapes.set(field, shape);
    return shape;
  }

  /** A stored value need not be valid input: the validator may turn a text into a number. */
  #isExcused(issue: StandardIssue, slots: Slots, { cells }: FileRecord): boolean {
    const field = fieldOf(issue);
    const slot = slots.get(field);
    // Without a mark that gives its type, a cell that could only be read as text has to be of a text field.
    const isText = slot?.shape.types?.some(type => type === 'string' || isTemporal(type)) ?? true;
    const isMistyped = this.#options.stored && slot?.cell.text !== undefined && !isText;
    if (slot) return slot.isStored && !(isMistyped && slot.reading.type === 'string');
    const shapes = [...(this.#shape?.fields.values() ?? [UNDECLARED])];
    if (field !== WHOLE_ROW || !shapes.some(shape => shape.mayTransform)) return false;
    return cells.some(cell => cell.column === WHOLE_ROW && cell.isStored);
  }

  #accept(line: number, slots: Slots, output: Fields): Fields {
    const row = new Map(Object.entries(output));
    for (const [field, slot] of slots) {
      const { cell, reading, isStored } = slot;
      if (reading.doubt) throw doubtful(line, field, slot);
      if (isStored) row.set(field, reading.value);
      const isUsed = row.has(field) || this.#shape?.fields.has(field) || this.#seen.has(field);
      if (!isUsed && !cell.isEmpty && !this.#options.ignoreUnknown) {
        throw unknownColumn(line, cell, field);
      }
    }
    return Object.fromEntries([...row].filter(([, value]) => value !== undefined));
  }

  async #validate(input: Fields): Promise<StandardResult<unknown>> {
    let result: StandardResult<unknown>;
    try {
      result = await this.#schema['~standard'].validate(
        this.#isWatching ? this.#watch(input) : input,
      );
    } catch (error) {
      // A transform that throws on a value refuses that row.
      if (!this.#isWatching) {
        return { issues: [{ message: `the validator threw ${String(error)}` }] };
      }
      // The proxy may be the cause: structuredClone refuses one.
      this.#isWatching = false;
      result = await this.#validate(input);
      this.#isWatching = result.issues?.[0]?.message.startsWith('the validator threw') ?? false;
    }
    if (this.#shape) return result;
    for (const field of result.issues?.map(fieldOf) ?? []) {
      if (field !== WHOLE_ROW && !Object.hasOwn(input, field)) this.#learn(field, input);
    }
    return result;
  }

  /** Notes which properties the validator looks up: these are its fields, optional ones included. */
  #watch(input: Fields): Fields {
    const note = (name: string | symbol): void => {
      if (typeof name === 'string' && !(name in Object.prototype) && name !== 'then') {
        this.#learn(name, input);
      }
    };
    return new Proxy(input, {
      get: (target, name) => {
        note(name);
        return Reflect.get(target, name) as unknown;
      },
      has: (target, name) => {
        note(name);
        return Reflect.has(target, name);
      },
    });
  }

  #learn(field: string, input: Fields): void {
    this.#seen.add(field);
    // A validator that keeps other fields looks up `Email` too, which must still be free to become `email`.
    if (!Object.hasOwn(input, field) && this.names.add(field)) this.#didLearn = true;
  }
}

function nextOf(readings: Iterator<Reading, unknown>): Reading | undefined {
  const next = readings.next();
  return next.done ? undefined : next.value;
}

function valuesOf(slots: Slots): Fields {
  const present = [...slots].filter(([, { reading }]) => reading.type !== 'missing');
  return Object.fromEntries(present.map(([field, { reading }]) => [field, reading.value]));
}

function fieldOf({ path = [] }: StandardIssue): string {
  const [step] = path;
  const key = typeof step === 'object' ? step.key : step;
  return key === undefined ? WHOLE_ROW : String(key);
}

/** Moves each refused cell to its next meaning. Returns whether any had one. */
function advance(slots: Slots, issues: readonly StandardIssue[]): boolean {
  let didAdvance = false;
  for (const field of new Set(issues.map(fieldOf))) {
    const slot = slots.get(field);
    if (!slot) continue;
    slot.refusals.push(...issues.filter(issue => fieldOf(issue) === field).slice(0, 1));
    // A cell that is in doubt as its declared type must not get in as text.
    const next = slot.reading.doubt && slot.shape.types ? undefined : nextOf(slot.rest);
    if (next) {
      slot.reading = next;
      didAdvance = true;
    }
  }
  return didAdvance;
}

/** Returns whether a cell has to be read differently. Each cell is corrected at most once. */
function review(slots: Slots, output: Fields): boolean {
  let didChange = false;
  for (const [field, slot] of slots) {
    if (slot.isReviewed || slot.isStored) continue;
    const better = slot.cell.review?.(slot.reading, output[field], slot.shape);
    if (!better) continue;
    Object.assign(slot, { reading: better, rest: [].values(), isReviewed: true });
    didChange = true;
  }
  return didChange;
}

/** How Valibot, Zod and ArkType flag a value of the wrong type. */
function isTypeIssue(issue: StandardIssue): boolean {
  const { kind, code } = issue as { readonly kind?: unknown; readonly code?: unknown };
  return kind === 'schema' || code === 'invalid_type' || code === 'domain';
}

/** Reports the first refused field. Of several meanings of its cell, the one of the right type shows the cause. */
function refusal(line: number, slots: Slots, issues: readonly StandardIssue[]): FileError {
  const fields = issues.map(fieldOf);
  const [field = WHOLE_ROW] = fields;
  const slot = slots.get(field);
  if (!slot) {
    const problem = describeIssues(issues.slice(0, 1));
    if (field === WHOLE_ROW) return new FileError(line, problem, { fields });
    const advice = [
      'columns',
      `if it has another name, map it: { columns: { Name: '${field}' } }`,
    ] as const;
    return new FileError(line, `${field} is missing (${issues[0]?.message})`, { fields, advice });
  }
  if (slot.reading.doubt && slot.shape.types) return doubtful(line, field, slot);
  const { refusals, cell } = slot;
  const cause = refusals.find(issue => !isTypeIssue(issue)) ?? refusals[0];
  const found =
    cell.text === undefined ? '' : ` (${cell.isEmpty ? 'the cell is empty' : quote(cell.text)})`;
  return new FileError(line, describeIssues(cause ? [cause] : issues) + found, { fields });
}

export function doubtful(
  line: number,
  field: string,
  { cell, reading: { doubt } }: Pick<Slot, 'cell' | 'reading'>,
): FileError {
  const subject =
    cell.isEmpty || cell.text === undefined ? field : `${quote(cell.text)} in ${field}`;
  return new FileError(line, `${subject} ${doubt?.problem}`, {
    ...(doubt?.advice && { advice: doubt.advice }),
    fields: [field],
  });
}

function unknownColumn(line: number, { column }: Cell, field: string): FileError {
  const name = JSON.stringify(column.slice(0, 60));
  const text = `map it or leave it out, as in { columns: { ${name}: null } }, or set { ignoreUnknown: true }`;
  const details = { advice: ['ignoreUnknown', text], fields: [field] } as const;
  return new FileError(line, `rows have no field ${quote(field)}`, details);
}
