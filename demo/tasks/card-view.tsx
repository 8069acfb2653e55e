import { useEffect, useRef, useState, type DragEvent, type KeyboardEvent } from 'react';
import { useRow, useRows } from 'tabring/react';
import * as board from './data.ts';

export interface BoardProps {
  readonly data: board.Data;
  /** Shows why a change has failed. */
  readonly run: (change: Promise<unknown>) => void;
}

/** With Shift, a key moves a card by this many lists and places. */
const STEPS: Partial<Record<string, readonly [number, number]>> = {
  ArrowLeft: [-1, 0],
  ArrowRight: [1, 0],
  ArrowUp: [0, -1],
  ArrowDown: [0, 1],
};
/** The card last moved by a key or a button, which keeps the focus in its new list. */
let focused = '';

export function CardView({
  data,
  run,
  card,
  index,
  isPending,
}: BoardProps & { card: board.Card; index: number; isPending: boolean }) {
  const { id, list, title } = card;
  const { rows: comments, pending } = useRows(data.comments.where({ card: id }).orderBy('at'));
  const { row: picture, isPending: isPicturePending } = useRow(data.pictures, id);
  const item = useRef<HTMLLIElement>(null);
  useEffect(() => {
    if (focused === id) item.current?.focus();
  }, [id]);

  const onKeyDown = (event: KeyboardEvent) => {
    const step = STEPS[event.key];
    const target = step && board.LISTS[board.LISTS.indexOf(list) + step[0]];
    if (!target || !event.shiftKey || event.target !== item.current) return;
    focused = id;
    run(board.moveCard(data, id, target, index + step[1]));
  };
  const onDrop = (event: DragEvent) => {
    event.preventDefault(); // Tells the list that the drop is handled.
    run(board.moveCard(data, event.dataTransfer.getData('text'), list, index));
  };
  // Touch screens have no arrow keys, and not all of them can drag.
  const moveButton = (step: number, arrow: string) => {
    const target = board.LISTS[board.LISTS.indexOf(list) + step];
    if (target === undefined) return null;
    const move = () => {
      focused = id;
      run(board.moveCard(data, id, target));
    };
    return (
      <button aria-label={`Move to ${target}`} onClick={move}>
        {arrow}
      </button>
    );
  };
  const onDragStart = (event: DragEvent) => event.dataTransfer.setData('text', id);
  return (
    <li
      ref={item}
      className={isPending || isPicturePending || pending.size > 0 ? 'card pending' : 'card'}
      aria-label={title}
      tabIndex={0}
      draggable
      {...{ onKeyDown, onDragStart, onDrop }}
    >
      <div className="title">
        <b>{title}</b>
        {moveButton(-1, '←')}
        {moveButton(1, '→')}
      </div>
      {picture && <Picture bytes={picture.bytes} />}
      {comments.map(comment => (
        <p key={comment.id}>{comment.text}</p>
      ))}
      <div className="tools">
        <TextForm label="Comment" onText={text => run(board.addComment(data, card, text))} />
        <label>
          Picture
          <input
            type="file"
            accept="image/*"
            onChange={({ target: { files } }) => {
              if (files?.[0]) run(board.setPicture(data, card, files[0]));
            }}
          />
        </label>
        <button onClick={() => run(board.deleteCard(data, card))}>Delete</button>
      </div>
    </li>
  );
}

function Picture({ bytes }: { bytes: Uint8Array<ArrayBuffer> }) {
  const [url, setUrl] = useState<string>();
  useEffect(() => {
    const made = URL.createObjectURL(new Blob([bytes]));
    setUrl(made);
    return () => URL.revokeObjectURL(made);
  }, [bytes]);
  return <img src={url} alt="Attached picture" draggable={false} />;
}

export function TextForm({ label, onText }: { label: string; onText: (text: string) => void }) {
  return (
    <form action={form => onText(form.get('text') as string)}>
      <input name="text" aria-label={label} placeholder={label} required autoComplete="off" />
    </form>
  );
}
