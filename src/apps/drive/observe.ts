import { isFolder, isRow, ROOT, toEntry } from './rows.ts';
import type { Tree } from './tree.ts';
import type { FolderObserver, ObserveFolderOptions } from './types.ts';

/** Observes each name of the path too, so that the observer follows when a folder above is moved or replaced. */
export function observeFolder(
  tree: Tree,
  names: readonly string[],
  observer: FolderObserver,
  { size = 1_000, after, onError }: ObserveFolderOptions,
): () => void {
  const errors = onError ? { onError } : {};

  function follow(folder: string, depth: number): () => void {
    const name = names[depth];
    if (name === undefined) {
      return tree.under(folder, after?.normalize('NFC')).observe(
        (rows, more) => {
          const entries = rows.filter(isRow).map(row => toEntry(row, names));
          observer(entries, more);
        },
        { size, watchHasMore: true, ...errors },
      );
    }
    let followed: string | null | undefined;
    let stopBelow: (() => void) | undefined;
    const stop = tree.at(folder, name).observe(([row]) => {
      const id = isRow(row) && isFolder(row) ? row.id : null;
      if (id === followed) return;
      followed = id;
      stopBelow?.();
      stopBelow = id === null ? undefined : follow(id, depth + 1);
      if (id === null) observer(null, { hasMore: false });
    }, errors);
    return () => {
      stop();
      stopBelow?.();
    };
  }

  return follow(ROOT, 0);
}
