import { Semaphore } from '../../../kit/semaphore.ts';
import type { StoredRow } from '../model/index-entry.ts';
import { planQuery, type Plan } from '../model/queries/query-plan.ts';
import type { KeyPart } from '../model/sort-key.ts';
import { unusable } from './queries/read-steps.ts';
import { findIndex } from './layout.ts';
import type { OperationContext } from './operation-context.ts';
import { rowsOf } from './queries/index-reader.ts';
import { ringOf } from './ring-backend.ts';
import type { CacheSection, RowCache } from './row-cache.ts';
import { observePart } from './runs/observed-runs.ts';
import { WHOLE, type OnRun } from './runs/sorted-map.ts';

/** Large rows that are read at the same time. */
const READS_AT_ONCE = 16;

export interface ScopePorts extends Pick<CacheSection, 'checkRuns'> {
  onStale(): void;
  /** Called before a large row is read, and with each row as it arrives. Throws if they are too many. */
  checkRow(row?: StoredRow): void;
}

/** Where the rows with these values are side by side; null if nowhere. */
export function planOfScope(
  { indexes, key }: OperationContext,
  scope: readonly (readonly [field: string, value: KeyPart])[],
): Plan | null {
  return planQuery({ equal: new Map(scope), ranges: new Map(), order: [] }, indexes, key);
}

/** A cache of the rows in one range. They keep their versions and creation ids. `stop` also stops the cache. */
export function scopedCache(
  context: OperationContext,
  { index, from, to }: Plan,
  { onStale, checkRow, checkRuns }: ScopePorts,
): { readonly cache: RowCache; stop(): void } {
  const { layout, validator, name } = context;
  /** An older page may put a row in the wrong place of the index. The backlog then lists it. */
  const backlog = new Map<string, () => void>();
  let isBacklogStale = true;
  let isStopped = false;
  const onBacklog: OnRun = ({ name: run }) => {
    if (isStopped || backlog.has(run)) return;
    const onChange = (): void => {
      isBacklogStale = true;
      onStale();
    };
    backlog.set(run, observePart(layout.store, { run, ...WHOLE }, onChange));
  };
  const open: CacheSection['open'] = async () => {
    await context.awaitMerges();
    if (!index) return layout.rows;
    const known = findIndex(await layout.schema(0), index);
    const record = known?.isReady ? known : findIndex(await layout.readSchema({}), index);
    if (!record?.isReady) throw unusable(name, index, record);
    if (isBacklogStale) {
      isBacklogStale = false;
      await context.catchUp(record, {}, onBacklog).catch((error: unknown) => {
        isBacklogStale = true;
        throw error;
      });
    }
    return layout.entries(record);
  };
  const reads = new Semaphore(READS_AT_ONCE);
  const get = (key: string): Promise<unknown> =>
    reads.run(async () => {
      checkRow();
      return layout.rows.get(key, {});
    });
  const ports = { onStale, section: { from, to, isIndex: index !== null, open, checkRuns } };
  const cache = ringOf(context).source(ports, async (stored, key) => {
    const [found] = await rowsOf(index, [[key, stored]], get);
    if (!found) return undefined; // It has moved, which its entry is about to report.
    checkRow(found.row);
    return validator.current(found.row);
  });
  const stop = (): void => {
    isStopped = true;
    for (const unobserve of backlog.values()) unobserve();
    cache.stop();
  };
  return { cache, stop };
}
