import { isRecord, kindOf } from '../../../kit/checks.ts';
import { messageOf } from '../../../kit/errors.ts';
import type { FieldShape } from '../model/schema/schema-fields.ts';
import { FileError, quote } from './file-error.ts';
import { jsonRecord } from './json-rows.ts';
import type { FileReader } from './older-rows.ts';
import { columnOptions, type ImportFileOptions } from './options.ts';
import { doubtful, type Cell, type FileRecord } from './row-reader.ts';

const ANY: FieldShape = { types: null, isOptional: true, mayTransform: true };

/** Passes each record through the option `map` before the reader gets it. */
export function withMapping(reader: FileReader, options: ImportFileOptions): FileReader {
  const { map } = options;
  if (!map) return reader;

  const mapped = async ({ line, cells }: FileRecord): Promise<FileRecord> => {
    const values = new Map(cells.map(cell => [cell, valueOf(cell, line, options)]));
    const given = [...values].flatMap(([{ column }, value]) =>
      value === undefined ? [] : [[column, value] as const],
    );

    let row: unknown;
    try {
      row = await map(Object.fromEntries(given), line);
    } catch (cause) {
      throw new FileError(line, messageOf(cause), { cause });
    }
    if (!isRecord(row)) throw new FileError(line, `map must return an object, got ${kindOf(row)}`);

    const fields = Object.entries(row).filter(([, value]) => value !== undefined);
    return { line, cells: fields.flatMap(field => cellsOf(field, values, line)) };
  };

  return {
    names: reader.names,
    isRequired: async () => false, // The function may compute any field.
    read: async record => reader.read(await mapped(record)),
  };
}

/** What the function gets of a cell. An empty cell with a type is null. */
function valueOf(cell: Cell, line: number, options: ImportFileOptions): unknown {
  const { column, text, isEmpty } = cell;
  const { type } = columnOptions(options, column);
  if (text !== undefined && !type) return text;

  const [reading] = cell.readings(column, type ? { ...ANY, types: [type, 'null'] } : ANY);
  if (reading?.doubt) throw doubtful(line, column, { cell, reading });
  if (text === undefined) return reading?.value;
  if (isEmpty) return null;

  // A validator would refuse the text that remains of a cell of another type.
  if (reading && (reading.type !== 'string' || type === 'string')) return reading.value;
  throw new FileError(line, `${quote(text)} in ${column} must be of type ${type}`, {
    fields: [column],
  });
}

/** A text that the function has only passed on stays a cell, so that it gets the type of its field by its column's format. */
function cellsOf(
  [column, value]: readonly [string, unknown],
  values: ReadonlyMap<Cell, unknown>,
  line: number,
): readonly Cell[] {
  const sources = [...values.keys()].filter(
    cell => cell.text === value && values.get(cell) === value,
  );
  const source = sources.find(cell => cell.column === column) ?? sources[0];
  if (source) return [{ ...source, column, isStored: false }];

  return jsonRecord({ line, fields: { [column]: value } }, { stored: false }).cells;
}
