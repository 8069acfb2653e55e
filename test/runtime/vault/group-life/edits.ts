// The edits that people make during a visit.
import type { Photo } from './book.ts';
import type { Edit } from './ledger.ts';
import { editNote, type NoteParts } from './notes.ts';

/** The book has about this many expenses. */
export const LIVE_COUNT = 30;

export type EditorParts = NoteParts & {
  readonly hasNote: boolean;
  /** Zero for a book without photos. */
  readonly photoBytes: number;
  /** The debt that people want to settle at present. */
  readonly debt: string;
};

export function payIn({ ledger, random, tab, page }: EditorParts): Promise<Edit> {
  const cents = 1 + random.below(60_000);
  return ledger.save(
    tab,
    { kind: 'payIn', cents },
    ({ number }) => page.money.payIn({ cents, edit: number }).saved,
  );
}

/** Resolves to null if the page shows no expense. */
export async function deleteOne(parts: EditorParts): Promise<Edit | null> {
  const { ledger, tab, page } = parts;
  const { id } = await pickExpense(parts);
  return id === undefined
    ? null
    : ledger.save(tab, { kind: 'delete', id }, () => page.entries.delete(id));
}

export async function editOnce(parts: EditorParts): Promise<unknown> {
  const { ledger, random, tab, page, hasNote, photoBytes, debt } = parts;
  const [{ id, count }, roll] = [await pickExpense(parts), random.next()];
  const photoFor = async (edit: Edit): Promise<Photo> =>
    (edit.photo = await page.addPhoto(edit.number, photoBytes));
  if (roll < 0.2 && hasNote) return editNote(parts);
  if (roll < 0.25) {
    return ledger.save(
      tab,
      { kind: 'settle', id: debt },
      ({ number }) => page.money.settle({ pair: debt, edit: number }).saved,
    );
  }
  if (roll < 0.37 && id) {
    return ledger.save(tab, { kind: 'text', id }, edit => {
      edit.text = `text ${edit.number}`;
      return page.money.edit({ id, text: edit.text, edit: edit.number }).saved;
    });
  }
  if (roll < 0.47 && id && photoBytes > 0) {
    return ledger.save(tab, { kind: 'photo', id }, async edit => {
      const photo = random.next() < 0.7 ? await photoFor(edit) : null;
      return page.money.edit({ id, photo, edit: edit.number }).saved;
    });
  }
  if (count > LIVE_COUNT * random.between(0.8, 1.2)) return deleteOne(parts);
  const newId = `${random.below(2 ** 32).toString(16)}-${ledger.edits.length}`;
  return ledger.save(tab, { kind: 'insert', id: newId }, async edit =>
    page.add(newId, photoBytes > 0 && random.next() < 0.5 ? await photoFor(edit) : undefined),
  );
}

async function pickExpense({ page, random }: EditorParts): Promise<{ id?: string; count: number }> {
  const rows = (await page.entries.localRows()).filter(({ pair }) => !pair);
  return { count: rows.length, ...(rows[0] && { id: random.pick(rows).id }) };
}
