import type { Environment, Value } from '../../../index.ts';
import { backoffMs, onAbort, sleep, withSignals } from '../../../kit/waiting.ts';
import { isFinal, reportLasting } from '../support/environment.ts';
import type { PartitionStore } from '../support/store.ts';
import { observeDropped } from './dropped.ts';
import { LAST, prefixOf, publicIdOf, SHARDS, type Row } from './entries.ts';
import { byEntry, listNewest, readEntry } from './listing.ts';
import type { HistoryEntry, HistoryPage } from './types.ts';

/** With so many entries beyond the page, the observed range is narrowed again. */
const SURPLUS_COUNT_MAX = 200;

interface Terms {
  readonly store: PartitionStore;
  readonly environment: Environment;
  readonly row: Row | undefined;
  readonly size: number;
  readonly signal: AbortSignal;
}

/**
 * Calls back with the newest entries until the signal fires. It observes each shard from the first entry beyond the page
 * on, so a new entry is all that travels.
 */
export async function follow(terms: Terms, tell: (page: HistoryPage) => void): Promise<void> {
  const { environment, signal } = terms;
  let last: HistoryPage | undefined;
  const show = (page: HistoryPage): void => {
    const isSame =
      last?.end === page.end &&
      last.droppedUntilMs === page.droppedUntilMs &&
      last.entries.length === page.entries.length &&
      last.entries.every((entry, at) => entry === page.entries[at]);
    if (!isSame && !signal.aborted) tell((last = page));
  };
  const known = new Map<string, HistoryEntry | null>();
  for (let failureCount = 0; !signal.aborted;) {
    const ended = new AbortController();
    try {
      await withSignals([signal, ended.signal], either =>
        followRange({ ...terms, signal: either }, known, show).finally(() => ended.abort()),
      );
      failureCount = 0;
    } catch (error) {
      reportLasting(environment, error);
      if (isFinal(error)) return;
      await sleep(environment, backoffMs(environment, ++failureCount), signal);
    }
  }
}

/** Resolves when the range has become too narrow or too wide. `known` has the entries that were read, by their ids. */
async function followRange(
  { store, row, size, signal }: Terms,
  known: Map<string, HistoryEntry | null>,
  show: (page: HistoryPage) => void,
): Promise<void> {
  const prefix = prefixOf(row);
  const floor = (await listNewest(store, { prefix, size }, { signal })).nextId ?? '';

  const listed = new Map<string, Value>();
  const unreported = new Set([...SHARDS, 'dropped']);
  let dropped: Pick<HistoryPage, 'droppedUntilMs'> = {};
  const changed = new Set<string>();
  let isStale = false;
  let wake = (): void => {};
  const onReport = (source: string): void => {
    unreported.delete(source);
    isStale = unreported.size === 0;
    wake();
  };
  onAbort(signal, () => wake());

  observeDropped(store, signal, found => {
    dropped = found;
    onReport('dropped');
  });
  for (const name of SHARDS) {
    const range = { from: prefix + floor, to: prefix + LAST };
    const observer = (changes: readonly { sortKey: string; value?: Value | undefined }[]): void => {
      for (const { sortKey, value } of changes) {
        const id = sortKey.slice(prefix.length);
        changed.add(publicIdOf(id));
        if (value === undefined) listed.delete(id);
        else listed.set(id, value);
      }
      onReport(name);
    };
    store.partition(name).observe(range, observer, { signal });
  }

  while (!signal.aborted) {
    if (!isStale) {
      await new Promise<void>(resolve => (wake = resolve));
      continue;
    }
    isStale = false;

    const all = byEntry([...listed].sort(([a], [b]) => (a < b ? 1 : -1)));
    if (all.size > size + SURPLUS_COUNT_MAX || (floor !== '' && all.size <= size)) return;
    const newest = [...all].slice(0, size);
    const end = all.size > size ? (newest.at(-1)?.[0] ?? null) : null;

    for (const id of known.keys()) if (changed.has(id) || !all.has(id)) known.delete(id);
    changed.clear();
    const unread = newest.filter(([id]) => !known.has(id));
    const read = await Promise.all(
      unread.map(one => readEntry(store, one, { row, isWhole: false }, { signal })),
    );
    unread.forEach(([id], at) => known.set(id, read[at] ?? null));
    show({ entries: newest.flatMap(([id]) => known.get(id) ?? []), end, ...dropped });
  }
}
