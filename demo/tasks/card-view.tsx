import { useEffect, useRef, useState, type DragEvent, type KeyboardEvent } from 'react';
import { flushSync } from 'react-dom';
import { useRow, useRows } from 'tabring/react';
import { draftOf, useKeptFocus, type CardDraft, type CardDrafts } from './card-drafts.ts';
import * as board from './data.ts';
import type { Card, Comment } from './rows.ts';
import { TextForm } from './text-form.tsx';

export interface BoardProps {
  readonly data: board.Data;
  readonly drafts: CardDrafts;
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

export function CardView({
  data,
  drafts,
  run,
  card,
  index,
  isPending,
}: BoardProps & { card: Card; index: number; isPending: boolean }) {
  const { id, list, title } = card;
  const { rows: comments, pending } = useRows(data.comments.where({ card: id }).orderBy('at'));
  const { row: picture, isPending: isPicturePending } = useRow(data.pictures, id);
  const item = useRef<HTMLLIElement>(null);
  const shown = { card, comments, picture };
  const draft = draftOf(drafts, id);
  const [titleDraft, setTitleDraft] = useState(draft.title);
  useKeptFocus(item, draft);

  const editTitle = (next: CardDraft['title']): void => {
    draft.title = next;
    flushSync(() => setTitleDraft(next));
    // The control that had the focus is gone.
    (item.current?.querySelector<HTMLElement>('[name=title]') ?? item.current)?.focus();
  };
  const removeComment = (comment: Comment): void => {
    item.current?.focus();
    run(board.deleteComment(data, card, comment));
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const step = STEPS[event.key];
    const target = step && board.LISTS[board.LISTS.indexOf(list) + step[0]];
    if (!target || !event.shiftKey || event.target !== item.current) return;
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
    const move = () => run(board.moveCard(data, id, target));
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
      draggable={!titleDraft}
      {...{ onKeyDown, onDragStart, onDrop }}
    >
      {titleDraft ? (
        <TitleForm
          draft={titleDraft}
          onText={text => run(board.renameCard(data, id, text, titleDraft.seen))}
          onEnd={() => editTitle(null)}
        />
      ) : (
        <div className="title">
          <b>{title}</b>
          <button onClick={() => editTitle({ text: title, seen: title })}>Edit</button>
          {moveButton(-1, '←')}
          {moveButton(1, '→')}
        </div>
      )}
      {picture && <Picture bytes={picture.bytes} />}
      {comments.map(comment => (
        <div key={comment.id} className="comment">
          <p>{comment.text}</p>
          <button aria-label={`Remove “${comment.text}”`} onClick={() => removeComment(comment)}>
            ×
          </button>
        </div>
      ))}
      <div className="tools">
        <TextForm
          label="Comment"
          name="comment"
          defaultValue={draft.comment}
          onDraft={text => (draft.comment = text)}
          onText={text => run(board.addComment(data, card, text))}
        />
        <label>
          Picture
          <input
            type="file"
            accept="image/*"
            onChange={({ target }) => {
              const file = target.files?.[0];
              target.value = ''; // The same file can then be chosen again, as after a rejection.
              if (file) run(board.setPicture(data, shown, file));
            }}
          />
        </label>
        <button onClick={() => run(board.deleteCard(data, shown))}>Delete</button>
      </div>
    </li>
  );
}

interface TitleFormProps {
  readonly draft: NonNullable<CardDraft['title']>;
  readonly onText: (text: string) => void;
  readonly onEnd: () => void;
}

function TitleForm({ draft, onText, onEnd }: TitleFormProps) {
  const save = (text: string): void => {
    onText(text);
    onEnd();
  };
  return (
    <div className="renaming" onKeyDown={({ key }) => key === 'Escape' && onEnd()}>
      <TextForm
        label="Title"
        name="title"
        defaultValue={draft.text}
        onDraft={text => (draft.text = text)}
        onText={save}
      >
        <button>Save</button>
        <button type="button" onClick={onEnd}>
          Cancel
        </button>
      </TextForm>
    </div>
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
