import { cleanTitle } from './titles.ts';

/** The page that is shown first. */
export const FIRST_PAGE = 'Home';

/** Views of one page, and all others. */
const PAGE_VIEWS = ['page', 'edit', 'history', 'revision'] as const;
const VIEWS = [
  ...PAGE_VIEWS,
  'new',
  'recent',
  'all',
  'categories',
  'category',
  'search',
  'files',
] as const;

export type View = (typeof VIEWS)[number];

/** The current view. It is kept in the URL's fragment, so links, the Back button and bookmarks work. */
export interface Route {
  readonly view: View;
  /** The title of a page or a category, or the search text. */
  readonly title: string;
  /** The number of the revision that is shown. */
  readonly revision: number;
}

export function readRoute(hash: string): Route {
  const parts = new URLSearchParams(hash.replace(/^#/, ''));
  const view = VIEWS.find(name => name === parts.get('view')) ?? 'page';
  const isOfPage = PAGE_VIEWS.some(name => name === view);
  const title = cleanTitle(parts.get('title') ?? '') || (isOfPage ? FIRST_PAGE : '');
  return { view, title, revision: Math.trunc(Number(parts.get('revision'))) || 1 };
}

/** The `href` of a view. */
export function addressOf(view: View, title = '', revision?: number): string {
  const parts = new URLSearchParams();
  if (view !== 'page') parts.set('view', view);
  if (title !== '') parts.set('title', title);
  if (revision !== undefined) parts.set('revision', String(revision));
  return `#${parts.toString()}`;
}
