import { appendFile, mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { markedAsStored } from '../../src/services/collections/import-export/stored-marks.ts';
import type { SnapshotEntry } from '../../src/snapshots/index.ts';
import { fileNameOf } from '../arguments.ts';

/** Lines wait in memory up to this length, so that many files need no open handles. */
const BUFFER_CHARS_MAX = 2 ** 20;

const TAG = /^\$+(bytes|number)$/;

/** One line of JSON. Values that JSON lacks become `{ "$bytes": base64 }` and `{ "$number": text }`. */
export function jsonLine(value: unknown): string {
  // These characters are valid in JSON, but a terminal or a reader of lines may act on them.
  const text = JSON.stringify(value, tagged).replaceAll(
    /[\u007F-\u009F\u2028\u2029]/g,
    character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  return `${text}\n`;
}

function tagged(_name: string, value: unknown): unknown {
  if (typeof value === 'number') return Number.isFinite(value) ? value : { $number: String(value) };
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString('base64') };
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  // An application's own object of this shape gets one more dollar sign.
  const [name, ...others] = Object.keys(value);
  const isAlike = name !== undefined && others.length === 0 && TAG.test(name);
  return isAlike ? { [`$${name}`]: Reflect.get(value, name) as unknown } : value;
}

/** Writes the entries of a snapshot into a folder: one file for each collection, and for each other kind of entry. */
export class DumpFolder {
  readonly #folder: string;
  readonly #buffers = new Map<string, string>([['keys.jsonl', '']]);
  #chars = 0;

  constructor(folder: string) {
    this.#folder = folder;
  }

  async add(entry: SnapshotEntry): Promise<void> {
    const { type, ...fields } = entry;
    const [name, line] =
      entry.type === 'row'
        ? [
            join('collections', `${fileNameOf(entry.collection)}.jsonl`),
            jsonLine(markedAsStored(entry.row)),
          ]
        : [`${type}s.jsonl`, jsonLine(fields)];
    this.#buffers.set(name, (this.#buffers.get(name) ?? '') + line);
    this.#chars += line.length;
    if (this.#chars >= BUFFER_CHARS_MAX) await this.flush();
  }

  async flush(): Promise<void> {
    for (const [name, text] of this.#buffers) {
      const path = join(this.#folder, name);
      await mkdir(dirname(path), { recursive: true });
      await appendFile(path, text);
    }
    this.#buffers.clear();
    this.#chars = 0;
  }
}
