import { sourcesOf, type History } from '../log/log-history.ts';
import type { Log } from '../log/read-log.ts';
import type { VaultSite } from '../vault-contract.ts';

/** Deletes the browser's older copies that `log` has taken in. That of a restored network stays, as a retired store. */
export async function releaseCopies(
  { memory }: VaultSite,
  log: Log,
  spent: History = new Map(),
): Promise<void> {
  const known = new Map([...sourcesOf(log), ...spent]);
  const [newest, ...older] = known.size > 0 ? await memory.copies() : [];
  if (newest?.mark.peer !== log.head.peer) return;
  for (const copy of older) {
    if ((known.get(copy.mark.run) ?? 0) >= copy.mark.number) await memory.release(copy);
  }
}
