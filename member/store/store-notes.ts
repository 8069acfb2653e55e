import { existsSync, readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as v from 'valibot';
import { crc32cOfText } from '../../src/runtime/store/crc32c.ts';

export const NOTES = 'store.notes';

const notesSchema = v.object({
  /** The highest major version of Chromium that has used the folder. */
  browser: v.number(),
  /** For each LevelDB, a position up to which its writes were on disk. */
  reached: v.record(v.string(), v.object({ log: v.number(), bytes: v.number() })),
});

/** What the command knows about a data folder, apart from the browser's files. */
export type StoreNotes = v.InferOutput<typeof notesSchema>;

/** Stored: folders from before 0.5.0 have no notes. Damaged notes count as none: the browser's files are checked anyway. */
export function readNotes(data: string): StoreNotes {
  const read = (name: string): string =>
    existsSync(join(data, name)) ? readFileSync(join(data, name), 'utf8') : '';
  const [json = '', checksum] = read(NOTES).split('\n');
  const isIntact = json !== '' && checksum === String(crc32cOfText(json));
  const parsed = v.safeParse(notesSchema, isIntact ? JSON.parse(json) : null, { abortEarly: true });
  if (parsed.success) return parsed.output;
  return { browser: Number(/^\d+(?=\.)/.exec(read('Last Version')) ?? 0), reached: {} };
}

export async function writeNotes(data: string, notes: StoreNotes): Promise<void> {
  const json = JSON.stringify(notes);
  const path = join(data, NOTES);
  await writeFile(`${path}.new`, `${json}\n${crc32cOfText(json)}\n`);
  await rename(`${path}.new`, path);
}
