import { importFile, type ImportFileOptions } from 'tabring/collections';
import type { ImportRow, Wiki } from './collections.ts';
import { linksOf } from './markup.ts';
import { newSaveName, writePage, type Save } from './save.ts';
import { idOf } from './titles.ts';

/** Number of pending pages that are read at once. */
const PAGES_AT_ONCE = 30;

/** A transaction is limited to 256 keys and 1.5 MiB. */
const KEYS_MAX = 200;
const CHARACTERS_MAX = 300_000;
/** A page, its revision, the change with two entries in indexes, and the row that waited; some are in new runs. */
const KEYS_PER_PAGE = 8;

/** The wiki's own export has these too. An imported page gets new ones when it is saved. */
const EXPORTED_ONLY = { id: null, revision: null, savedAt: null, author: null };

/**
 * Reads a file with the columns or fields `title` and `text`. Its pages wait in a collection of their own: an import
 * that is interrupted can be finished later, in any tab. Returns how many there are.
 */
export function readPages(wiki: Wiki, file: Blob, options: ImportFileOptions): Promise<number> {
  // Titles and texts are always checked, whatever the file says about itself.
  const fixed = { columns: EXPORTED_ONLY, replace: true, stored: false };
  return importFile(wiki.imports, file, { ...options, ...fixed });
}

/** Saves all pages that wait, each as a new revision if there is such a page. */
export async function saveImports(
  wiki: Wiki,
  author: string,
  onProgress: (leftCount: number) => void,
  signal?: AbortSignal,
): Promise<void> {
  let leftCount = await wiki.imports.where({}).count();
  for (;;) {
    const { rows } = await wiki.imports.where({}).page({ size: PAGES_AT_ONCE });
    if (rows.length === 0) return;
    signal?.throwIfAborted();
    leftCount = Math.max(0, leftCount - (await saveSome(wiki, author, rows)));
    onProgress(leftCount);
  }
}

/** Saves as many of these pages as fit in one transaction, and returns their number. */
async function saveSome(wiki: Wiki, author: string, rows: readonly ImportRow[]): Promise<number> {
  const batch: Save[] = [];
  let keys = 0;
  let characters = 0;
  for (const { title, text } of rows) {
    if (batch.some(other => idOf(other.title) === idOf(title))) break; // “garden” after “Garden”.
    const page = await wiki.pages.get(idOf(title));
    keys += KEYS_PER_PAGE + 2 * (linksOf(text).length + linksOf(page?.text ?? '').length);
    characters += text.length;
    if (batch.length > 0 && (keys > KEYS_MAX || characters > CHARACTERS_MAX)) break;
    const draft = { title, text, base: page?.revision ?? 0, author, note: 'Imported' };
    batch.push({ ...draft, save: newSaveName() });
  }
  return wiki.ring.transaction(async tx => {
    const saved = await Promise.all(
      batch.map(async draft => {
        const { type } = await writePage(wiki, tx, draft);
        // Another tab has just saved this page; the next batch reads it again.
        if (type === 'outdated') return false;
        return wiki.imports.in(tx).delete(draft.title);
      }),
    );
    return saved.filter(Boolean).length;
  });
}
