import { useEffect, useMemo, useState, type DragEvent } from 'react';
import type { Tabring } from 'tabring';
import { usePresence, useRows, useSearch, useUndo } from 'tabring/react';
import { BoardHistory } from './board-history.tsx';
import { CardView, TextForm, type BoardProps } from './card-view.tsx';
import { addCard, LISTS, moveCard, openBoard, type Card, type Data } from './data.ts';
import { OutboxView } from './outbox-view.tsx';
import { ReadLink } from './read-link.tsx';
import { addSampleCards } from './sample-cards.ts';

/** The board of one network. `name` is shown to the other users. */
export function Board({
  ring,
  name,
  hasSamples,
  hasReadLink,
}: {
  ring: Tabring;
  name: string;
  hasSamples?: boolean;
  /** Needs a vault. */
  hasReadLink?: boolean;
}) {
  const data = useMemo(() => openBoard(ring, name), [ring, name]);
  useEffect(() => {
    if (!hasSamples) return;
    addSampleCards(data).catch((error: unknown) =>
      console.warn('The sample cards were not added.', error),
    );
  }, [data, hasSamples]);
  return (
    <>
      <Lists data={data} />
      {hasReadLink && <ReadLink data={data} />}
      <BoardHistory history={data.changes} />
    </>
  );
}

function Lists({ data }: { data: Data }) {
  const { undo, presence } = data;
  const [text, setText] = useState('');
  const { rows: found } = useSearch(data.cards, text, { limit: 1_000 });
  const { canUndo, canRedo } = useUndo(undo);
  const [problem, setProblem] = useState('');
  const run = (change: Promise<unknown>) => {
    setProblem('');
    change.catch((error: unknown) => setProblem(`Not saved: ${messageOf(error)}`));
  };
  return (
    <div
      onPointerMove={({ pageX, pageY }) => presence.point({ x: pageX, y: pageY })}
      onPointerLeave={() => presence.point(null)}
    >
      <div className="toolbar">
        <h2>Tasks</h2>
        <Others data={data} />
        <input
          type="search"
          aria-label="Search"
          placeholder="Search"
          onChange={event => setText(event.target.value)}
        />
        <button disabled={!canUndo} onClick={() => run(undo.undo())}>
          Undo
        </button>
        <button disabled={!canRedo} onClick={() => run(undo.redo())}>
          Redo
        </button>
      </div>
      <OutboxView ring={data.ring} />
      {problem && <p role="alert">{problem}</p>}
      <div className="lists">
        {LISTS.map(list => (
          <List key={list} {...{ data, run, list }} found={text ? found : null} />
        ))}
      </div>
    </div>
  );
}

interface ListProps extends BoardProps {
  readonly list: string;
  /** The search results; null without a search. */
  readonly found: readonly Card[] | null;
}

function List({ data, run, list, found }: ListProps) {
  const query = data.cards.where({ list }).orderBy('place');
  const { rows, pending, isLoading, error } = useRows(query, { size: 1_000 });
  const onDrop = (event: DragEvent) => {
    if (event.defaultPrevented) return; // A card has handled the drop.
    event.preventDefault();
    run(moveCard(data, event.dataTransfer.getData('text'), list));
  };
  return (
    <section aria-label={list} onDragOver={event => event.preventDefault()} onDrop={onDrop}>
      <h3>{list}</h3>
      {error !== null && <p role="alert">This list may be out of date: {messageOf(error)}</p>}
      {rows.length === 0 && error === null && (
        <p className="hint">{isLoading ? 'Loading…' : 'No cards yet.'}</p>
      )}
      <ul>
        {rows.map((card, index) =>
          found?.every(({ id }) => id !== card.id) ? null : (
            <CardView
              key={card.id}
              isPending={pending.has(card.id)}
              {...{ data, run, card, index }}
            />
          ),
        )}
      </ul>
      <TextForm label="New card" onText={title => run(addCard(data, list, title))} />
    </section>
  );
}

function Others({ data }: { data: Data }) {
  const others = usePresence(data.presence);
  return (
    <ul className="others" aria-label="Also here">
      {others.map(({ peer, state, pointer }) => (
        <li key={peer}>
          {state.name}
          {pointer && <i style={{ left: pointer.x, top: pointer.y }}>{state.name}</i>}
        </li>
      ))}
    </ul>
  );
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
