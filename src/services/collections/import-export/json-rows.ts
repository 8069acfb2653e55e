import { messageOf } from '../../../kit/errors.ts';
import { MISSING } from './cells.ts';
import { RECORD_LENGTH_MAX } from './csv.ts';
import { FileError, quote } from './file-error.ts';
import type { ImportFileOptions } from './options.ts';
import { parseJson } from './plain-value.ts';
import type { Cell, Fields, FileRecord } from './row-reader.ts';
import {
  isSums,
  MARKS,
  NO_MARKS,
  readMarks,
  storedTypeOf,
  sumsIn,
  WHOLE_ROW,
  type Marks,
} from './stored-marks.ts';

export interface JsonObject {
  /** The line of its opening brace. */
  readonly line: number;
  readonly fields: Fields;
}

/**
 * Yields the objects of JSON Lines or of a JSON array. It only finds where each object starts and ends;
 * `JSON.parse` reads it.
 */
export async function* streamJson(chunks: AsyncIterable<string>): AsyncGenerator<JsonObject> {
  let line = 1;
  let firstLine = 1;
  let depth = 0;
  let pending = '';
  let previous = '';
  let isInArray = false;
  let isInString = false;
  let isEscaped = false;
  for await (const chunk of chunks) {
    let start = 0;
    for (let at = 0; at < chunk.length; at++) {
      const character = chunk.charAt(at);
      if (character === '\r' || (character === '\n' && previous !== '\r')) line += 1;
      previous = character;
      if (isInString) {
        if (character < ' ') {
          throw notJson(firstLine, 'a string is not closed, or has a raw line end or tab');
        }
        isInString = isEscaped || character !== '"';
        isEscaped = !isEscaped && character === '\\';
      } else if (character === '{') {
        if (depth++ === 0) {
          start = at;
          firstLine = line;
        }
      } else if (depth > 0) {
        isInString = character === '"';
        if (character !== '}') continue;

        depth -= 1;
        if (depth > 0) continue;

        yield parseObject(pending + chunk.slice(start, at + 1), firstLine);
        pending = '';
      } else if (character === (isInArray ? ']' : '[')) {
        isInArray = !isInArray;
      } else if (!/[\s,]/.test(character)) {
        const [found = ''] = chunk.slice(at, at + 40).split(/[\r\n]/);
        throw new FileError(line, `a row must be a JSON object, got ${quote(found)}`);
      }
    }
    if (depth > 0) pending += chunk.slice(start);
    if (pending.length > RECORD_LENGTH_MAX) {
      throw new FileError(firstLine, 'the row is larger than 1 MiB, or a brace is never closed');
    }
  }
  if (depth > 0) throw notJson(firstLine, 'the object is never closed');
  if (isInArray) throw notJson(line, 'the array is never closed, so the file may be cut off');
}

function parseObject(text: string, line: number): JsonObject {
  try {
    return { line, fields: parseJson(text) as Fields };
  } catch (error) {
    throw notJson(line, messageOf(error));
  }
}

function notJson(line: number, reason: string): FileError {
  return new FileError(line, `invalid JSON: ${reason}`);
}

/** JSON values have their types already, so each has one reading. */
export function jsonRecord(
  { line, fields }: JsonObject,
  { stored }: ImportFileOptions,
): FileRecord {
  const marks = stored === false ? NO_MARKS : readMarks(fields[MARKS], line);
  const properties = Object.entries(fields).filter(([column]) => column !== MARKS);
  const cells = properties.map(([column, value]): Cell => {
    const type = storedTypeOf(value);
    const mark = marks.get(column);
    const isChanged = mark !== undefined && mark !== type;
    const isTyped = isChanged && mark !== 'null' && mark !== 'missing' && value !== null;
    const doubt = isTyped
      ? { problem: `was exported as type ${mark}, and is now ${type}` }
      : undefined;
    const isStored = mark === type || stored === true;
    return { column, isEmpty: value === null, isStored, readings: () => [{ type, value, doubt }] };
  });
  return { line, cells: [...cells, ...absentCells(marks, cells, stored)], sums: sumsIn(marks) };
}

/** Cells for the marks that say a field is absent, where the record has no cell of that name. */
export function absentCells(marks: Marks, cells: readonly Cell[], stored?: boolean): Cell[] {
  const absent = [...marks].flatMap(([column, type]) =>
    type === 'missing' && !isSums(column) && !cells.some(cell => cell.column === column)
      ? column
      : [],
  );
  if (stored) absent.push(WHOLE_ROW);
  return absent.map(column => ({
    column,
    isEmpty: true,
    isStored: true,
    readings: () => [MISSING],
  }));
}
