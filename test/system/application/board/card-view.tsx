import { useRef, useState } from 'react';
import type { Card } from './tasks.ts';

interface CardViewProps {
  readonly card: Card;
  readonly titles: readonly string[];
  readonly onWrite: (card: Card) => Promise<void>;
  readonly onMove: (title: string | null) => void;
}

/** A card that is saved while one types: one write at a time, and the last one has the whole text. */
export function CardView({ card, titles, onWrite, onMove }: CardViewProps) {
  const [draft, setDraft] = useState<string | null>(null);
  const wanted = useRef<string | null>(null);
  const isSaving = useRef(false);

  const save = async (text: string) => {
    setDraft(text);
    wanted.current = text;
    if (isSaving.current) return;
    isSaving.current = true;
    while (wanted.current !== null) {
      const next = wanted.current;
      wanted.current = null;
      await onWrite({ id: card.id, text: next });
    }
    isSaving.current = false;
    setDraft(null);
  };

  return (
    <li>
      <input
        aria-label="Card"
        value={draft ?? card.text}
        onChange={event => void save(event.target.value)}
      />
      <select aria-label="Move to" value="" onChange={event => onMove(event.target.value)}>
        <option value="">Move to…</option>
        {titles.map(title => (
          <option key={title}>{title}</option>
        ))}
      </select>
      <button type="button" onClick={() => onMove(null)}>
        Delete
      </button>
    </li>
  );
}
