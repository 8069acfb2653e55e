import { useEffect, useMemo, useState, type DragEvent } from 'react';
import type { Tabring } from 'tabring';
import type { RowsState } from 'tabring/collections';
import { usePresence, useRows, useSearch, useUndo } from 'tabring/react';
import { BoardHistory } from './board-history.tsx';
import type { CardDrafts } from './card-drafts.ts';
import { CardView, type BoardProps } from './card-view.tsx';
import { addCard, LISTS, moveCard, openBoard, type Data } from './data.ts';
import type { Card } from './rows.ts';
import { OutboxView } from './outbox-view.tsx';
import { ReadLink } from './read-link.tsx';
import { addSampleCards } from './sample-cards.ts';
import { TextForm } from './text-form.tsx';

/** The board of one network. `name` is shown to the other users. */
export function Board({
  ring,
  name,
  hasSamples,
  vaultServer,
}: {
  ring: Tabring;
  name: string;
  hasSamples?: boolean;
  /** The signaling server, if it keeps the board in a vault. The board then offers a read link. */
  vaultServer?: string | undefined;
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
      {vaultServer && <ReadLink data={data} signaling={vaultServer} />}
      <BoardHistory history={data.changes} />
    </>
  );
}

function Lists({ data }: { data: Data }) {
  const { undo, presence } = data;
  // One query for all lists, so that a card leaves one and enters the next in the same render, and keeps the focus.
  const cards = useRows(data.cards.where({}).orderBy(['list', 'place']));
  const [drafts] = useState<CardDrafts>(() => new Map());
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
        <button data-repeats disabled={!canUndo} onClick={() => run(undo.undo())}>
          Undo
        </button>
        <button data-repeats disabled={!canRedo} onClick={() => run(undo.redo())}>
          Redo
        </button>
      </div>
      <OutboxView ring={data.ring} />
      {problem && <p role="alert">{problem}</p>}
      {cards.error !== null && (
        <p role="alert">The lists may be out of date: {messageOf(cards.error)}</p>
      )}
      <div className="lists">
        {LISTS.map(list => (
          <List key={list} {...{ data, drafts, run, list, cards }} found={text ? found : null} />
        ))}
      </div>
    </div>
  );
}

interface ListProps extends BoardProps {
  readonly list: string;
  /** The cards of all lists. */
  readonly cards: RowsState<Card>;
  /** The search results; null without a search. */
  readonly found: readonly Card[] | null;
}

function List({ data, drafts, run, list, cards, found }: ListProps) {
  const { pending, isLoading, error } = cards;
  const rows = cards.rows.filter(card => card.list === list);
  const onDrop = (event: DragEvent) => {
    if (event.defaultPrevented) return; // A card has handled the drop.
    event.preventDefault();
    run(moveCard(data, event.dataTransfer.getData('text'), list));
  };
  return (
    <section aria-label={list} onDragOver={event => event.preventDefault()} onDrop={onDrop}>
      <h3>{list}</h3>
      {rows.length === 0 && error === null && (
        <p className="hint">{isLoading ? 'Loading…' : 'No cards yet.'}</p>
      )}
      <ul>
        {rows.map((card, index) =>
          found?.every(({ id }) => id !== card.id) ? null : (
            <CardView
              key={card.id}
              isPending={pending.has(card.id)}
              {...{ data, drafts, run, card, index }}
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
