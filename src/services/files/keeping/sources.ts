import type { FileId } from '../types.ts';
import { askWhich, ID_COUNT_MAX, SOURCE_COUNT_MAX } from './messages.ts';
import type { Context } from './port.ts';
import type { FileRecord } from './record.ts';
import type { DiskState, DiskStates } from './roster.ts';

/**
 * Finds whole copies that the records do not list, such as those in the caches of readers. It asks the present disks
 * that are there most of the time, about many files at once. It reports each copy as soon as it is known.
 */
export async function findSources(
  { port }: Context,
  disks: DiskStates,
  files: readonly (readonly [FileId, FileRecord])[],
  onFound: (id: FileId, disk: DiskState) => void,
): Promise<void> {
  const search = async (disk: DiskState): Promise<void> => {
    const ids = files.filter(([, { holders }]) => !holders[disk.id]).map(([id]) => id);
    while (ids.length > 0) {
      for (const id of await askWhich(port, disk, ids.splice(0, ID_COUNT_MAX))) {
        onFound(id, disk);
      }
    }
  };
  const present = [...disks.values()].filter(({ isPresent }) => isPresent);
  present.sort((a, b) => b.presence - a.presence);
  await Promise.all(present.slice(0, SOURCE_COUNT_MAX).map(search));
}
