import type { Conflict } from 'tabring';
import type { Card } from './rows.ts';

/** Names a conflict of a merge for `<ring-status>`. */
export function describeConflict({ collection, kept, other }: Conflict): string | undefined {
  if (collection === 'cards') return `The card “${((kept ?? other) as Card).title}”`;
  if (collection === 'comments') return 'A comment';
  return collection === 'pictures' ? 'The picture of a card' : undefined;
}
