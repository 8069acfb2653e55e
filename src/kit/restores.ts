import type { Tabring } from '../index.ts';
import { RECOVERIES, RETIREMENTS } from './recoveries.ts';

/** Whether a restore has replaced the lineage, so that its writes since the backup are gone. */
export async function isRetired(ring: Tabring, lineage: string): Promise<boolean> {
  const recoveries = ring.partition<{ reason: string; former?: string[] }>(RECOVERIES);
  const { entries } = await recoveries.range({ limit: 1_000, reverse: true });
  const restores = entries.map(([, row]) => row).filter(({ reason }) => reason === 'restored');
  if (restores.length === 0) return false;
  if (restores.some(({ former }) => former?.includes(lineage))) return true;
  // The server of an earlier restore may never return, and then only its clients know of that lineage.
  if (!ring.lineage.isContinuation && !(await ring.lineage.hasMerged(lineage))) return true;
  return (await ring.partition(RETIREMENTS).get(lineage)) !== undefined;
}
