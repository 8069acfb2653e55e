import { sleep } from '../../../kit/waiting.ts';
import { FilesError } from '../errors.ts';
import type { FileId, FileState, FileStatus } from '../types.ts';
import { isLost } from './disk-row.ts';
import type { Context } from './port.ts';
import { isInline, type FileRecord } from './record.ts';
import type { DiskState, Holder, Roster } from './roster.ts';
import { tolerate } from './routine.ts';
import { readBytes } from './rows.ts';
import { findSources } from './sources.ts';

/** If no holder has answered after the first time, other disks are asked for the second. A probe takes as long as both. */
const HOLDERS_MS = 500;
const OTHERS_MS = 1_500;

/** A disk that has a whole copy, after a probe. */
type Copy = Holder & { readonly isPresent: boolean };

type Subject = { readonly id: FileId; readonly record: FileRecord };

/** The status of a file, and the reason why it cannot be read, if there is one. */
export interface Inspection {
  readonly status: FileStatus;
  readonly absence: FilesError | null;
  /** Present disks that have the file without being listed. They are sought only if no holder answers. */
  readonly sources: readonly DiskState[];
}

/**
 * Probes the disks that have a file. Takes about two seconds more than reading their rows if one is absent.
 * `isDoubted`: a read has not reached the disks, so their recent answers do not count.
 */
export async function inspect(
  context: Context,
  roster: Roster,
  { id, record }: Subject,
  isDoubted = false,
): Promise<Inspection> {
  const { disk, port } = context;
  const { size, copies } = record;
  const holders = (await roster.holders(record)).filter(({ role }) => role !== 'partial');
  const probes = holders.map(async one => ({
    ...one,
    isPresent: await roster.probe(one, isDoubted),
  }));
  const [probed, sources, isInVault] = await Promise.all([
    Promise.all(probes),
    otherSources(context, roster, { id, record }, probes),
    context.vault
      ?.load()
      ?.then(vault => vault.has(id, size))
      .catch(tolerate(port.environment)),
  ]);
  const nowMs = port.time.now();
  // A disk in RAM ends with its tab.
  const whole = probed.filter(one => one.isPresent || (one.isDurable && !isLost(one, context)));
  const keepers = whole
    .filter(({ role }) => role === 'keeper')
    .map(one => ({
      disk: one.id,
      isPresent: one.isPresent,
      seenAt: one.isPresent ? nowMs : one.seenAt,
    }))
    .sort((a, b) => (a.disk < b.disk ? -1 : 1));
  const isReadable =
    whole.some(({ isPresent }) => isPresent) ||
    sources.length > 0 ||
    disk.file(id)?.missing === 0 ||
    (isInline(record) && (await readBytes(port, id)) !== null);
  const state = isInVault ? 'kept' : stateOf(whole, isReadable, copies, disk.id);
  return {
    status: { state, size, copies, keepers },
    absence: absenceOf(id, state, whole),
    sources,
  };
}

async function otherSources(
  context: Context,
  roster: Roster,
  { id, record }: Subject,
  probes: readonly Promise<Copy>[],
): Promise<DiskState[]> {
  const { environment } = context.port;
  if (isInline(record)) return [];
  const ending = new AbortController();
  try {
    const hasHolder = await new Promise<boolean>((resolve, reject) => {
      const answers = probes.map(async probe => {
        if ((await probe).isPresent) resolve(true);
      });
      const waited = [Promise.all(answers), sleep(environment, HOLDERS_MS, ending.signal)];
      Promise.race(waited).then(() => resolve(false), reject);
    });
    if (hasHolder) return [];
    const found: DiskState[] = [];
    const search = async (): Promise<void> => {
      const disks = await roster.statesWithin(OTHERS_MS / 3, ending.signal);
      await findSources(context, disks, [[id, record]], (_, disk) => found.push(disk));
    };
    const searching = search().catch(tolerate(environment));
    await Promise.race([searching, sleep(environment, OTHERS_MS, ending.signal)]);
    return [...found];
  } finally {
    ending.abort();
  }
}

function stateOf(
  whole: readonly Copy[],
  isReadable: boolean,
  copies: number,
  ownDisk: string,
): FileState {
  if (!isReadable) return whole.length === 0 ? 'lost' : 'away';
  const keepers = whole.filter(({ isPresent, role }) => isPresent && role === 'keeper');
  if (keepers.length >= copies) return 'kept';
  return whole.length === 1 && whole[0]?.id === ownDisk ? 'local' : 'at-risk';
}

function absenceOf(id: FileId, state: FileState, whole: readonly Copy[]): FilesError | null {
  if (state === 'lost') {
    return new FilesError('lost', `file ${id} is lost: no known disk has a whole copy`);
  }
  if (state !== 'away') return null;
  const disks = whole.map(one => `${one.id} (last seen ${new Date(one.seenAt).toISOString()})`);
  return new FilesError('away', `file ${id} is only on absent disks: ${disks.join(', ')}`);
}
