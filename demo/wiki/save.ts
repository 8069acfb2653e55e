import type { StoreTransaction } from 'tabring/collections';
import { linkId, revisionId, type PageRow, type Wiki } from './collections.ts';
import { linksOf } from './markup.ts';
import { mergeTexts } from './merge.ts';
import { cleanTitle, idOf } from './titles.ts';

/** A text to be saved. */
export interface Draft {
  readonly title: string;
  readonly text: string;
  /** The revision that the text was made from; 0 for a new page. */
  readonly base: number;
  readonly author: string;
  /** What was changed, in a few words. */
  readonly note: string;
}

export type Outcome =
  /** `isMerged`: others had saved meanwhile, and the page has their changes, too. */
  | {
      readonly type: 'saved';
      readonly revision: number;
      readonly text: string;
      readonly isMerged: boolean;
    }
  /** Others have changed the same place. `both` has their text and this one there. */
  | { readonly type: 'conflict'; readonly theirs: PageRow; readonly both: string };

/** The result of one attempt. `outdated`: another tab saved first, and nothing was written. */
export type Attempt =
  | { readonly type: 'saved'; readonly revision: number }
  | { readonly type: 'outdated'; readonly page: PageRow };

/** Maximum attempts of a save whose outcome is unknown. */
const ATTEMPTS_MAX = 5;
/** Maximum automatic merges before the user is asked. */
const MERGES_MAX = 20;

/** Saves a page; merges it with what others have saved since the draft was begun, if that is possible. */
export async function savePage(wiki: Wiki, draft: Draft): Promise<Outcome> {
  const save = newSaveName();
  let { text, base } = draft;
  for (let merges = 1; ; merges++) {
    const attempt = await untilConfirmed(wiki, { ...draft, text, base, save });
    if (attempt.type === 'saved') return { ...attempt, text, isMerged: base !== draft.base };
    const { page } = attempt;
    const before = await wiki.revisions.get(revisionId(draft.title, base));
    const merged = mergeTexts(before?.text ?? '', page.text, text);
    if (!merged.isClean || merges === MERGES_MAX) {
      return { type: 'conflict', theirs: page, both: merged.text };
    }
    ({ text } = merged);
    base = page.revision;
  }
}

/**
 * Saves exactly this text, without a merge. What others have saved since `base` stays in the history.
 * `replaced` is the revision that the page had before: it equals `revision` if the page had this text already.
 */
export async function replacePage(
  wiki: Wiki,
  draft: Draft,
): Promise<{ readonly revision: number; readonly replaced: number }> {
  const save = newSaveName();
  let { base } = draft;
  for (let count = 0; count < MERGES_MAX; count++) {
    const attempt = await untilConfirmed(wiki, { ...draft, base, save });
    if (attempt.type === 'saved') return { revision: attempt.revision, replaced: base };
    base = attempt.page.revision;
  }
  throw new Error('Others keep changing this page. Try again.');
}

/** A draft with the id of its save. */
export type Save = Draft & { readonly save: string };

export function newSaveName(): string {
  return crypto.getRandomValues(new Uint32Array(3)).join('-');
}

/** A save without an answer may have succeeded. The next attempt finds out: see `writePage`. */
async function untilConfirmed(wiki: Wiki, draft: Save): Promise<Attempt> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await wiki.ring.transaction(tx => writePage(wiki, tx, draft));
    } catch (error) {
      const isUnconfirmed =
        error instanceof Error && 'code' in error && error.code === 'outcome-unknown';
      if (!isUnconfirmed || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

/** Writes the page, its new revision, the change and the links in the transaction `tx`. */
export async function writePage(wiki: Wiki, tx: StoreTransaction, draft: Save): Promise<Attempt> {
  const { base, text, author, note, save } = draft;
  const pages = wiki.pages.in(tx);
  const changes = wiki.changes.in(tx);
  const id = idOf(draft.title);
  const before = await pages.get(id);
  const revision = base + 1;
  if (before !== undefined && before.revision !== base) {
    const next = await changes.get(revisionId(id, revision));
    return next?.save === save ? { type: 'saved', revision } : { type: 'outdated', page: before };
  }
  if (before?.text === text) return { type: 'saved', revision: base };
  const title = before?.title ?? cleanTitle(draft.title);
  const savedAt = Date.now();
  const growth = text.length - (before?.text.length ?? 0);
  await Promise.all([
    pages.put({ id, title, text, revision, savedAt, author }),
    wiki.revisions.in(tx).insert({ id: revisionId(id, revision), text }),
    changes.insert({
      ...{ id: revisionId(id, revision), page: id, title, number: revision },
      ...{ savedAt, author, note, growth, save },
    }),
    writeLinks(wiki, tx, { title, before: before?.text ?? '', after: text }),
  ]);
  return { type: 'saved', revision };
}

interface TextChange {
  readonly title: string;
  readonly before: string;
  readonly after: string;
}

/** Adds the links that are new, and removes those that are gone. */
async function writeLinks(
  wiki: Wiki,
  tx: StoreTransaction,
  { title, before, after }: TextChange,
): Promise<void> {
  const rowsOf = (text: string) =>
    new Map(
      linksOf(text).map(link => {
        const id = linkId(link.type, link.title, title);
        return [id, { id, from: title, to: link.title }];
      }),
    );
  const old = rowsOf(before);
  const wanted = rowsOf(after);
  const links = wiki.links.in(tx);
  await Promise.all([
    ...[...old.keys()].filter(id => !wanted.has(id)).map(id => links.delete(id)),
    ...[...wanted.values()].filter(({ id }) => !old.has(id)).map(row => links.put(row)),
  ]);
}
