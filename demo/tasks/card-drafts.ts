import { useLayoutEffect, type RefObject } from 'react';

/** What the user is doing in a card. It outlives the card's element, which a move to another list replaces. */
export interface CardDraft {
  comment: string;
  /** Set while the title is edited. `seen` is the title from which the edit began. */
  title: { text: string; readonly seen: string } | null;
  /** Set from the removal of an element that had the focus until the next element takes it. */
  focus: { readonly name: string; readonly selection?: Selection } | null;
}

type Selection = Parameters<HTMLInputElement['setSelectionRange']>;

/** The drafts of one board, by the ids of their cards. */
export type CardDrafts = Map<string, CardDraft>;

export function draftOf(drafts: CardDrafts, id: string): CardDraft {
  const draft = drafts.get(id) ?? { comment: '', title: null, focus: null };
  drafts.set(id, draft);
  return draft;
}

/** Passes the focus from a card's former element to the control of the same `name` in its next one, or else to the card. */
export function useKeptFocus(item: RefObject<HTMLElement | null>, draft: CardDraft): void {
  useLayoutEffect(() => {
    const card = item.current;
    if (!card) return undefined;

    if (draft.focus && document.activeElement === document.body) {
      const { name, selection } = draft.focus;
      const control = card.querySelector<HTMLElement>(`[name="${name}"]`) ?? card;
      control.focus();
      if (selection && control instanceof HTMLInputElement) control.setSelectionRange(...selection);
    }
    draft.focus = null;

    // React runs this before it removes the element.
    return () => {
      const control = document.activeElement;
      if (!control || !card.contains(control)) return;

      const name = control.getAttribute('name') ?? '';
      const isText = control instanceof HTMLInputElement && control.type === 'text';
      draft.focus = isText
        ? { name, selection: [control.selectionStart, control.selectionEnd] }
        : { name };
    };
  }, [item, draft]);
}
