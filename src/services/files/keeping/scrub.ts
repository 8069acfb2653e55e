import type { Note } from './note.ts';
import type { Context } from './port.ts';
import { tolerate } from './routine.ts';

/** A large disk is checked completely in this many rounds. */
const ROUND_COUNT = 30;
const ROUND_BYTES_MIN = 256 * 2 ** 20;

/** Checks the hashes of the next part of the kept files, if that is due. The keeper heals what is discarded. */
export async function scrub(
  { port, disk, transfer, timing, signal }: Context,
  note: Note,
): Promise<void> {
  const { scrubbedAt, scrubbedId } = note.scrub;
  if (Math.abs(port.time.now() - scrubbedAt) < timing.scrubMs) return;
  const files = disk.files().filter(({ retention }) => retention === 'kept');
  files.sort((a, b) => (a.id < b.id ? -1 : 1));
  const totalBytes = files.reduce((sum, { size }) => sum + size, 0);
  const later = files.filter(({ id }) => id > scrubbedId);
  let leftBytes = Math.max(ROUND_BYTES_MIN, totalBytes / ROUND_COUNT);
  let lastId = scrubbedId;
  for (const { id, size } of [...later, ...files.slice(0, files.length - later.length)]) {
    if (leftBytes <= 0 || signal.aborted) break;
    await transfer.verify(id).catch(tolerate(port.environment));
    leftBytes -= size;
    lastId = id;
  }
  await note.onScrubbed(lastId);
}
