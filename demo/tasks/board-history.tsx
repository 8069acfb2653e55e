import { useState } from 'react';
// oxlint-disable-next-line import/no-unassigned-import -- It defines the element.
import 'tabring/collections/elements/ring-history';
import type { History, HistoryEntry } from 'tabring/collections/history';
import type { Card } from './rows.ts';

/** Undefined leaves the entry to the element, which names a row by its title or text. */
function describe({ changes }: HistoryEntry): string | undefined {
  const change = changes.find(({ collection }) => collection === 'cards') ?? changes[0];
  if (!change) return undefined;
  const { collection, type, before, after, unchanged } = change;
  const verb = { insert: 'Added', update: 'Changed', delete: 'Deleted' }[type];
  if (collection === 'pictures') return `${verb} a picture`;
  if (collection !== 'cards') return undefined;
  const { title, list } = { ...unchanged, ...before, ...after } as Partial<Card>;
  const card = title === undefined ? 'a card' : `“${title}”`;
  const { title: former = title } = { ...before } as Partial<Card>;
  if (former !== title) return `Renamed “${former}” to ${card}`;
  return type === 'update' && list ? `Moved ${card} to ${list}` : `${verb} ${card}`;
}

/** Who has changed the board. The entries are read only while the list is open. */
export function BoardHistory({ history }: { readonly history: History }) {
  const [isShown, setShown] = useState(false);
  return (
    <details className="stored" onToggle={event => setShown(event.currentTarget.open)}>
      <summary>History</summary>
      {isShown && <ring-history history={history} describe={describe} />}
    </details>
  );
}
