import type { Conflict } from 'tabring';

const SUBJECTS: Readonly<Record<string, string>> = {
  'wiki-pages': 'The page',
  'wiki-revisions': 'The text of a revision',
  'wiki-changes': 'A revision of',
  'wiki-links': 'A link on',
  'wiki-imports': 'The import of',
  'wiki-shared': 'A text that several people write',
};

/** Names a conflict of a merge for `<ring-status>`. */
export function describeConflict({ collection = '', kept, other }: Conflict): string | undefined {
  const subject = SUBJECTS[collection];
  const { from, title = from } = (kept ?? other ?? {}) as { title?: string; from?: string };
  return subject && title ? `${subject} “${title}”` : subject;
}
