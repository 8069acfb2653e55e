import { useMemo, useState } from 'react';
import { collection } from 'tabring/collections';
import { useLive } from 'tabring/react';
import type { View } from 'tabring/views';
import 'tabring/views/elements'; // oxlint-disable-line import/no-unassigned-import
import { LISTS } from './data.ts';
import type { Card, Comment } from './rows.ts';

/** The board as the holder of a read-only link sees it. This page joins no ring. */
export function ReaderBoard({ signaling, secret }: { signaling: string; secret: string }) {
  const [view, setView] = useState<View | null>(null);
  return (
    <>
      <div className="toolbar">
        <h2>Tasks</h2>
      </div>
      <tab-view signaling={signaling} secret={secret} onviewchange={event => setView(event.view)}>
        {view && <Lists view={view} />}
      </tab-view>
    </>
  );
}

function Lists({ view }: { view: View }) {
  const cards = useMemo(() => collection<Card>(view, 'cards'), [view]);
  const comments = useMemo(() => collection<Comment>(view, 'comments'), [view]);
  const { value } = useLive(view, async tx => ({
    cards: await cards.in(tx).where({}).orderBy('place').all(),
    comments: await comments.in(tx).where({}).orderBy('at').all(),
  }));
  if (!value) return null;

  return (
    <div className="lists">
      {LISTS.map(list => {
        const own = value.cards.filter(card => card.list === list);
        return (
          <section key={list} aria-label={list}>
            <h3>{list}</h3>
            {own.length === 0 && <p className="hint">No cards yet.</p>}
            <ul>
              {own.map(({ id, title }) => (
                <li key={id} className="card fixed" aria-label={title}>
                  <b>{title}</b>
                  {value.comments.map(
                    comment => comment.card === id && <p key={comment.id}>{comment.text}</p>,
                  )}
                </li>
              ))}
            </ul>
          </section>
        );
      })}
    </div>
  );
}
