import type { Tabring } from 'tabring';

export interface Card {
  id: string;
  text: string;
}

export interface List {
  title: string;
  cards: Card[];
}

const KEY = 'lists';

export const NO_LISTS: readonly List[] = ['To do', 'Doing', 'Done'].map(title => {
  return { title, cards: [] };
});

/** Calls back with all lists: now, and whenever anybody has changed them. */
export function observeLists(ring: Tabring, onChange: (lists: readonly List[]) => void) {
  return ring.observe<List[]>(KEY, lists => onChange(lists ?? NO_LISTS));
}

async function change(ring: Tabring, work: (lists: readonly List[]) => List[]): Promise<void> {
  await ring.transaction(async tx => {
    tx.put(KEY, work((await tx.get<List[]>(KEY)) ?? NO_LISTS));
  });
}

export function addCard(ring: Tabring, title: string, text: string): Promise<void> {
  const card = { id: crypto.randomUUID(), text };
  return change(ring, lists =>
    lists.map(list => (list.title === title ? { ...list, cards: [...list.cards, card] } : list)),
  );
}

export function writeCard(ring: Tabring, { id, text }: Card): Promise<void> {
  return change(ring, lists =>
    lists.map(list => {
      return { ...list, cards: list.cards.map(card => (card.id === id ? { id, text } : card)) };
    }),
  );
}

/** To another list, or to none. */
export function moveCard(ring: Tabring, id: string, title: string | null): Promise<void> {
  return change(ring, lists => {
    const moved = lists.flatMap(list => list.cards).filter(card => card.id === id);
    return lists.map(list => {
      const others = list.cards.filter(card => card.id !== id);
      return { ...list, cards: list.title === title ? [...others, ...moved] : others };
    });
  });
}
