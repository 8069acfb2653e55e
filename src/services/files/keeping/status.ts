import { FilesError } from '../errors.ts';
import type { FileId, FileState, FileStatus } from '../types.ts';
import type { Context } from './port.ts';
import { isInline, type FileRecord } from './record.ts';
import type { Holder, Roster } from './roster.ts';

/** A disk that has a whole copy, after a probe. */
type Copy = Holder & { readonly isPresent: boolean };

/** The status of a file, and the reason why it cannot be read, if there is one. */
export interface Inspection {
  readonly status: FileStatus;
  readonly absence: FilesError | null;
}

/** Probes the disks that have a file. Takes at most two seconds more than reading their rows. */
export async function inspect(
  { disk, port }: Context,
  roster: Roster,
  { id, record }: { readonly id: FileId; readonly record: FileRecord },
): Promise<Inspection> {
  const { size, copies } = record;
  if (isInline(record)) {
    return { status: { state: 'kept', size, copies, keepers: [] }, absence: null };
  }
  const holders = (await roster.holders(record)).filter(({ role }) => role !== 'partial');
  const probes = holders.map(async one => ({ ...one, isPresent: await roster.probe(one) }));
  // A disk in RAM ends with its tab.
  const whole = (await Promise.all(probes)).filter(one => one.isPresent || one.isDurable);
  const nowMs = port.environment.wallMs();
  const keepers = whole
    .filter(({ role }) => role === 'keeper')
    .map(one => ({
      disk: one.id,
      isPresent: one.isPresent,
      seenAt: one.isPresent ? nowMs : one.seenAt,
    }))
    .sort((a, b) => (a.disk < b.disk ? -1 : 1));
  const state = stateOf(whole, copies, disk.id);
  return { status: { state, size, copies, keepers }, absence: absenceOf(id, state, whole) };
}

function stateOf(whole: readonly Copy[], copies: number, ownDisk: string): FileState {
  const present = whole.filter(({ isPresent }) => isPresent);
  if (whole.length === 0) return 'lost';
  if (present.length === 0) return 'away';
  if (present.filter(({ role }) => role === 'keeper').length >= copies) return 'kept';
  return whole.every(({ id }) => id === ownDisk) ? 'local' : 'at-risk';
}

function absenceOf(id: FileId, state: FileState, whole: readonly Copy[]): FilesError | null {
  if (state === 'lost') {
    return new FilesError('lost', `file ${id} is lost: no known disk has a whole copy`);
  }
  if (state !== 'away') return null;
  const disks = whole.map(one => `${one.id} (last seen ${new Date(one.seenAt).toISOString()})`);
  return new FilesError('away', `file ${id} is only on absent disks: ${disks.join(', ')}`);
}
