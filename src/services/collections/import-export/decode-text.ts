import { CollectionError, invalid } from '../model/errors.ts';
import { FileError, quote } from './file-error.ts';
import type { FileContent } from './options.ts';
import type { Pacer } from './pacer.ts';

/** The checked rows of a file stay in memory until they are written. */
const FILE_BYTES_MAX = 100 * 2 ** 20;
const CHUNK_BYTES = 2 ** 16;
const SAMPLE_BYTES = 1_024;

/** Files that people pick by mistake, by their first bytes. */
const NOT_TEXT: readonly (readonly [start: string, problem: string])[] = [
  ['PK\x03\x04', 'a workbook (xlsx, ods) or a zip archive: save the table as CSV'],
  ['\xD0\xCF\x11\xE0', 'an Excel workbook (xls): save the table as CSV'],
  ['\x1F\x8B', 'compressed with gzip: unpack it first'],
  ['%PDF-', 'a PDF document: expected CSV or JSON'],
  ['\xFF\xFE\0\0', 'in UTF-32: save it as UTF-8'],
  ['\0\0\xFE\xFF', 'in UTF-32: save it as UTF-8'],
];

const BYTE_ORDER_MARKS = [
  ['\xEF\xBB\xBF', 'utf-8'],
  ['\xFF\xFE', 'utf-16le'],
  ['\xFE\xFF', 'utf-16be'],
] as const;

/** Reads the text of a file from its start, without a byte order mark. Reports the ratio that it has read. */
export type TextSource = (onRead?: (ratio: number) => void) => AsyncIterable<string>;

/**
 * Checks the size and kind of a file. Encodings other than UTF-8 and UTF-16 must be named: the bytes do not tell them
 * apart, and a wrong guess would silently give other letters.
 */
export async function openText(
  content: FileContent,
  encoding: string | undefined,
  pacer: Pacer,
): Promise<TextSource> {
  if (typeof content === 'string') {
    checkSize(content.length);
    return async function* (onRead) {
      for (let at = content.startsWith('\uFEFF') ? 1 : 0; at < content.length; at += CHUNK_BYTES) {
        await pacer.pause();
        onRead?.(at / content.length);
        yield content.slice(at, at + CHUNK_BYTES);
      }
    };
  }
  const bytes = content instanceof ArrayBuffer ? new Uint8Array(content) : content;
  if (!(bytes instanceof Blob || bytes instanceof Uint8Array)) {
    throw invalid('the file must be a Blob, an ArrayBuffer, a Uint8Array or a string');
  }
  const size = bytes instanceof Blob ? bytes.size : bytes.length;
  checkSize(size);
  const label = detect(
    await pacer.external(readBytes(bytes, 0, SAMPLE_BYTES)),
    encoding && knownLabel(encoding),
  );
  return async function* (onRead) {
    const decoder = new TextDecoder(label, { fatal: true });
    let line = 1;
    let last = '';
    for (let at = 0; at < size;) {
      await pacer.pause();
      onRead?.(at / size);
      const read = await pacer.external(readBytes(bytes, at, CHUNK_BYTES));
      const chunk = at + read.length < size && label === 'utf-8' ? wholeCharacters(read) : read;
      if (chunk.length === 0) throw new FileError(null, 'the file changed while it was read');
      at += chunk.length;
      if (last === '\r' && chunk[0] === 0x0a) line -= 1;
      let text: string;
      try {
        text = decoder.decode(chunk, { stream: true }) + (at < size ? '' : decoder.decode());
      } catch (cause) {
        throw undecodable(chunk, label, line, cause);
      }
      line += countLineEnds(text);
      last = text.slice(-1);
      yield text;
    }
  };
}

export function countLineEnds(text: string): number {
  return text.match(/\r\n|\r|\n/g)?.length ?? 0;
}

function checkSize(size: number): void {
  if (size <= FILE_BYTES_MAX) return;
  const mebibytes = Math.ceil(size / 2 ** 20);
  throw new FileError(null, `the file is too large: ${mebibytes} MiB, and the limit is 100 MiB`);
}

async function readBytes(file: Blob | Uint8Array, at: number, count: number): Promise<Uint8Array> {
  if (file instanceof Uint8Array) return file.subarray(at, at + count);
  return new Uint8Array(await file.slice(at, at + count).arrayBuffer());
}

/** Ends a chunk of UTF-8 before its last character, which may be cut, so that an error lies within one chunk. */
function wholeCharacters(bytes: Uint8Array): Uint8Array {
  let end = bytes.length - 1;
  while (end > bytes.length - 4 && (bytes[end] ?? 0) >> 6 === 0b10) end -= 1;
  return bytes.subarray(0, end);
}

function knownLabel(encoding: string): string {
  try {
    return new TextDecoder(encoding).encoding;
  } catch (cause) {
    throw new CollectionError('invalid-argument', `unknown encoding “${encoding}”`, { cause });
  }
}

/** A byte order mark takes precedence over the given encoding, as it does for web pages. */
function detect(sample: Uint8Array, given: string | undefined): string {
  const head = String.fromCharCode(...sample);
  const other = NOT_TEXT.find(([start]) => head.startsWith(start));
  if (other) throw new FileError(null, `the file is ${other[1]}`);
  const label = BYTE_ORDER_MARKS.find(([mark]) => head.startsWith(mark))?.[1] ?? given;
  if (label) return label;
  const zeros = (parity: number): number =>
    sample.filter((byte, at) => byte === 0 && at % 2 === parity).length;
  const even = zeros(0);
  const odd = zeros(1);
  // In UTF-16, every second byte of digits, separators and Latin letters is zero.
  if (Math.abs(odd - even) * 8 > sample.length) return odd > even ? 'utf-16le' : 'utf-16be';
  if (even + odd <= Math.max(1, sample.length / 50)) return 'utf-8'; // A stray NUL in a text.
  throw new FileError(null, 'the file is binary, not text: save the table as CSV');
}

function undecodable(chunk: Uint8Array, label: string, line: number, cause: unknown): FileError {
  const advice = ['encoding', "name its encoding, such as { encoding: 'windows-1252' }"] as const;
  if (label !== 'utf-8') {
    return new FileError(null, `the file is not in ${label}`, { advice, cause });
  }
  const split = (encoding: string): string[] =>
    new TextDecoder(encoding).decode(chunk).split(/\r\n|\r|\n/);
  const at = split(label).findIndex(text => text.includes('\uFFFD'));
  const text = quote(split('windows-1252')[at] ?? '');
  return new FileError(line + at, `${text} is not in UTF-8`, { advice, cause });
}
