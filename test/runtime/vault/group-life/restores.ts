// The operator takes a backup, and restores it some visits later.
import { openFiles } from '../../../../src/services/files/index.ts';
import { backUp, restoreFiles } from '../../../../src/snapshots/index.ts';
import { bytesOf, restoredTab } from '../../../snapshots/world.ts';
import { Stubs } from '../../../support/stubs.ts';
import type { Group } from './group.ts';
import type { Ledger } from './ledger.ts';

export type Backup = {
  readonly bytes: Uint8Array;
  readonly atMs: number;
};

export function takeBackup(group: Group): Promise<Backup> {
  const { sim } = group;
  return group.addTab('archivist', { isStranger: true }).visit(async ({ ring }) => {
    await sim.sleep(2_000);
    return { bytes: await bytesOf(backUp(ring)), atMs: sim.nowMs };
  });
}

export async function restoreBackup(
  group: Group,
  ledger: Ledger,
  { bytes, atMs }: Backup,
): Promise<void> {
  const { sim } = group;
  // This page sees all words that were committed before the restore.
  const wallMs = await group
    .addTab('witness', { isStranger: true })
    .visit(async ({ ring }) => ring.environment.wallMs());
  const [tab, stubs] = [group.addTab('restorer'), new Stubs()];
  stubs.replace(Date, 'now', () => wallMs);
  const restoring = sim.external(restoredTab(sim, bytes, { network: 'book', replace: true }));
  tab.host = (await restoring.finally(() => stubs.restore())).tab;
  group.words.undone = { fromMs: atMs, toMs: sim.nowMs };
  for (const edit of ledger.possible) {
    if ((edit.doneMs ?? Infinity) < atMs || edit.kind === 'type') continue;
    // An erasure that the restore has taken back must not return. A word that the backup lacks is gone either way.
    const isUndone =
      edit.kind === 'erase' &&
      edit.state === 'done' &&
      edit.atMs > atMs &&
      (group.words.committedMs.get(edit.id as number) ?? Infinity) <= atMs;
    edit.state = isUndone ? 'rejected' : 'unsure';
  }
  await tab.visit(async () => {});
  // A full vault refuses files, so the operator raises its limit for them.
  const { dataBytesMax } = group.log;
  group.log.dataBytesMax = 2 ** 26;
  await tab.visit(async ({ ring }) => restoreFiles(await openFiles(ring), bytes));
  group.log.dataBytesMax = dataBytesMax;
}
