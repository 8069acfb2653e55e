import * as v from 'valibot';
import type { Tabring } from 'tabring';
import { collection } from 'tabring/collections';
import { cleanTitle, idOf, isTitle, TITLE_RULE } from './titles.ts';

/** A page and its revision are written together, and a transaction is limited to 4 MiB. */
const TEXT_BYTES_MAX = 200_000;

const Title = v.pipe(v.string(), v.transform(cleanTitle), v.check(isTitle, TITLE_RULE));
const Text = v.pipe(
  v.string(),
  v.maxBytes(TEXT_BYTES_MAX, 'A page must not exceed 200 kB of text. Split it into two pages.'),
);

/** A page as it is now. Its `id` is its title in lower case. */
const Page = v.object({
  id: v.string(),
  title: Title,
  text: Text,
  /** The number of the newest revision, from 1. */
  revision: v.number(),
  savedAt: v.number(),
  author: v.string(),
});

/** The text of one revision. It is never changed. */
const Revision = v.object({ id: v.string(), text: Text });

/** A revision's metadata for lists, without its text. */
const Change = v.object({
  id: v.string(),
  page: v.string(),
  title: Title,
  number: v.number(),
  savedAt: v.number(),
  author: v.string(),
  note: v.string(),
  /** Characters that the page has gained, or lost if it is negative. */
  growth: v.number(),
  /** A random id of the save, by which a retry recognises its first attempt. */
  save: v.string(),
});

/** A link, or a category, which is a link that all pages of the category have. See `linkId`. */
const Link = v.object({
  id: v.string(),
  /** The title of the page with the link. */
  from: v.string(),
  /** The target's title, as that page spells it. */
  to: v.string(),
});

/** A page of a file that is being imported, until it has been saved. */
const Import = v.object({ title: Title, text: Text });

/** A text that several people write at once, until one of them saves it: see `shared-text.ts`. */
const Shared = v.object({
  /** The id of the page. */
  id: v.string(),
  /** Changes each time the shared text is started again. */
  session: v.string(),
  /** The revision that the text was made from. */
  base: v.number(),
  /** The Yjs document with which the session has begun. */
  state: v.custom<Uint8Array>(value => value instanceof Uint8Array),
});

/** The collection with the edits of shared texts. It is opened with Yjs, which loads on demand. */
export const SHARED_EDITS = 'wiki-shared-edits';

/** Whether an action of the outbox is such an edit. Saves do not depend on these. */
export function isSharedEdit({ name }: { readonly name: string }): boolean {
  return name.startsWith(`${SHARED_EDITS}.`);
}

export type PageRow = v.InferOutput<typeof Page>;
export type ChangeRow = v.InferOutput<typeof Change>;
export type LinkRow = v.InferOutput<typeof Link>;
export type SharedRow = v.InferOutput<typeof Shared>;
export type ImportRow = v.InferOutput<typeof Import>;
export type Wiki = ReturnType<typeof openWiki>;

/** Throws if a page cannot have this text. */
export function checkText(text: string): void {
  v.parse(Text, text);
}

/** All collections of the wiki. Those that reading and editing need are kept in the browser, too. */
export function openWiki(ring: Tabring) {
  return {
    ring,
    pages: collection(ring, 'wiki-pages', { row: Page, search: ['title', 'text'], offline: true }),
    revisions: collection(ring, 'wiki-revisions', { row: Revision }),
    changes: collection(ring, 'wiki-changes', {
      row: Change,
      indexes: { history: ['page', 'number'], recent: ['savedAt'] },
      offline: true,
    }),
    links: collection(ring, 'wiki-links', { row: Link, offline: true }),
    imports: collection(ring, 'wiki-imports', { row: Import, key: 'title' }),
    shared: collection(ring, 'wiki-shared', { row: Shared }),
  };
}

export function revisionId(title: string, number: number): string {
  return `${idOf(title)}\n${number}`;
}

export type LinkKind = 'link' | 'category';

/**
 * Links are in the order of their ids. These begin with the target, so that all links to a page are side by
 * side: the query for them needs no index.
 */
export function linkId(kind: LinkKind, to: string, from: string): string {
  return `${linksTo(kind, to).prefix}${idOf(from)}`;
}

/** A condition for the `id` of all links to a page, or of all pages in a category. */
export function linksTo(kind: LinkKind, to: string): { readonly prefix: string } {
  return { prefix: `${kind}\n${idOf(to)}\n` };
}

/** The same for all categories. */
export const ALL_CATEGORIES = { prefix: 'category\n' } as const;
