import { codeOf, CodedError } from '../../kit/errors.ts';
import type { ItemFailure } from '../../kit/item-failures.ts';
import { sharedTime } from '../../kit/time/index.ts';
import { unlessAborted } from '../../kit/waiting.ts';
import { FilesError, type FileId } from '../../services/files/index.ts';
import { Packer, type Save } from './packer.ts';
import { readFolder } from './read-folder.ts';
import { orderOf, pinOf, type SnapshotRecord } from './records.ts';
import type { BackupFolder, SaveOptions } from './types.ts';

/** Stores a snapshot, and waits until other browsers keep it. After a failure its packs stay, as parts, for a retry. */
export async function saveFolder(
  save: Save,
  folder: BackupFolder,
  options: SaveOptions,
): Promise<{ readonly record: SnapshotRecord; readonly failures: readonly ItemFailure[] }> {
  const { files, records, id, label, call } = save;
  const { environment } = files.ring;
  const time = sharedTime(files.ring);
  await unlessAborted(time.ready(), call.signal, abortedBy);
  const earlier = await records.tidy(call);
  const newest = earlier.find(({ isPart }) => !isPart);
  const packer = new Packer(save, earlier);
  try {
    await packer.learn();
    const { items, failures, ...totals } = await readFolder(environment, folder, packer, options);
    const skipped = failures.map(({ path }) => path);
    const record: SnapshotRecord = {
      ...totals,
      ...(await packer.finish(items, skipped)),
      ...{ id, label, state: 'saving', skippedCount: skipped.length },
      savedAt: time.now(),
      order: Math.max(time.now(), newest ? orderOf(newest) + 1 : 0),
      addedBytes: packer.addedBytes,
    };
    await records.begin(record, call);
    await keepAll(save, packer, record, options);
    await records.finish(id, call);
    const used = packer.parts.filter(part => packer.uses(part));
    await cleanUp(save, () => records.forgetAll(used, call));
    return { record, failures };
  } catch (error) {
    await cleanUp(save, () => abandon(save, packer.pinned));
    throw error;
  }
}

function abortedBy(cause: unknown): FilesError {
  return new FilesError('aborted', 'the save was aborted', { cause });
}

/** Waits for the keepers. Unused parts give way: those of the same folder at once, and others when room is short. */
async function keepAll(
  save: Save,
  packer: Packer,
  record: SnapshotRecord,
  options: SaveOptions,
): Promise<void> {
  const unused = packer.parts.filter(part => !packer.uses(part));
  const isTight = unused.reduce((sum, { size }) => sum + size, 0) > packer.freeBytes;
  const spared = isTight ? [] : unused.filter(({ label }) => label !== save.label);
  const outdated = unused.filter(part => !spared.includes(part));
  await save.records.forgetAll(outdated, save.call);
  try {
    await untilKept(save, record, options);
  } catch (error) {
    if (codeOf(error) !== 'no-space' || spared.length === 0) throw error;
    await save.records.forgetAll(spared, save.call);
    await untilKept(save, record, options);
  }
}

async function untilKept(
  save: Save,
  { stored }: SnapshotRecord,
  { signal, onProgress }: SaveOptions,
): Promise<void> {
  const packCount = stored.length;
  for (const [keptCount, [id]] of stored.entries()) {
    onProgress?.({ phase: 'keeping', keptCount, packCount });
    await untilOthersKeep(save, id, signal);
  }
  onProgress?.({ phase: 'keeping', keptCount: packCount, packCount });
}

/** A pack that another browser has stored may count this one as a keeper, or have fewer copies. It is then added anew. */
async function untilOthersKeep(
  { files, id: snapshot }: Save,
  id: FileId,
  signal: AbortSignal | undefined,
): Promise<void> {
  for (;;) {
    let otherCount = 0;
    await files.kept(id, {
      signal,
      onProgress: ({ keepers }) =>
        (otherCount = keepers.filter(one => one.isPresent && one.disk !== files.diskId).length),
    });
    if (otherCount >= files.copies) return;
    await files.add(files.read(id, { signal }), { signal, elsewhere: true, pin: pinOf(snapshot) });
  }
}

/** A snapshot whose `finish` has taken effect, although the call has failed, keeps its pins. */
async function abandon({ records, id }: Save, pinned: readonly FileId[]): Promise<void> {
  if (await records.forget(id, 'saving', {})) return;
  if (pinned.length > 0 && !(await records.has(id))) await records.release(id, pinned, {});
}

/** Without the ring, or after a close, records stay until a later call tidies them. Temporary pins end by themselves. */
async function cleanUp({ files }: Save, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof CodedError)) files.ring.environment.reportError(error);
  }
}
