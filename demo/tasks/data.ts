import { generateKeyBetween } from 'fractional-indexing';
import type { Tabring } from 'tabring';
import { actions, collection, CollectionError, Presence, UndoManager } from 'tabring/collections';
import { history } from 'tabring/collections/history';
import { CARD, COMMENT, PICTURE, type Card, type Comment, type Picture } from './rows.ts';
import {
  checkContents,
  checkPicture,
  checkPosition,
  checksumOf,
  checkTitle,
  summarize,
  type Contents,
  type Position,
  type Summary,
} from './unseen.ts';

export const LISTS = ['To do', 'Doing', 'Done'];
const PICTURE_PIXELS = 1_000;
/** Reads what the user sees, with the changes that are not committed yet. */
const OPTIMISTIC = { optimistic: true };

export type Data = ReturnType<typeof openBoard>;

/** The title is in each action, so that the outbox can name the card. */
type Named = Pick<Card, 'id' | 'title'>;

/** What the author has seen: see `unseen.ts`. Stored: missing in the actions of 0.9.0, which commit unchecked. */
type Seen<Value> = { readonly seen?: Value };

export function openBoard(ring: Tabring, name: string) {
  const cards = collection(ring, 'cards', {
    row: CARD,
    indexes: { places: ['list', 'place'] },
    search: ['title'],
    offline: true,
  });
  const comments = collection(ring, 'comments', {
    row: COMMENT,
    indexes: { card: ['card', 'at'] },
    references: { card: cards },
    offline: true,
  });
  const pictures = collection(ring, 'pictures', {
    row: PICTURE,
    references: { id: cards },
    offline: true,
  });
  const edits = actions(ring, 'board', {
    addCard: (tx, card: Card) => cards.in(tx).insert(card),
    async renameCard(tx, { id, title, seen }: Named & { seen: string }) {
      const card = await cards.in(tx).get(id);
      if (card) checkTitle(card, [seen, title]);
      await cards.in(tx).update(id, { title }).catch(explain);
    },
    async moveCard(tx, { id, list, place, seen }: Card & Seen<Position>) {
      const card = await cards.in(tx).get(id);
      if (card && seen) checkPosition(card, [seen, { list, place }]);
      await cards.in(tx).update(id, { list, place }).catch(explain);
    },
    async deleteCard(tx, { id, seen }: Named & Seen<Summary>) {
      const card = await cards.in(tx).get(id);
      const own = await comments.in(tx).where({ card: id }).all();
      const picture = await pictures.in(tx).get(id);
      if (card && seen) checkContents({ card, comments: own, picture }, seen);

      for (const comment of own) await comments.in(tx).delete(comment.id);
      await pictures.in(tx).delete(id);
      await cards.in(tx).delete(id);
    },
    addComment: (tx, { id, card, at, text }: Comment & Pick<Card, 'title'>) =>
      comments.in(tx).insert({ id, card, at, text }).catch(explain),
    deleteComment: (tx, { id }: Pick<Comment, 'id' | 'text'> & Pick<Card, 'title'>) =>
      comments.in(tx).delete(id),
    async setPicture(tx, { id, bytes, seen }: Named & Picture & Seen<number | null>) {
      const picture = await pictures.in(tx).get(id);
      if (seen !== undefined) checkPicture(picture, [seen, checksumOf({ id, bytes }), null]);
      await pictures.in(tx).put({ id, bytes }).catch(explain);
    },
  });
  const presence = new Presence(ring, 'board', { name });
  const changes = history(ring, { of: [cards, comments, pictures], author: name });
  return { ring, cards, comments, pictures, edits, changes, undo: new UndoManager(ring), presence };
}

/** The outbox shows the message of a rejected action to the user. */
function explain(error: unknown): never {
  const isGone = error instanceof CollectionError && error.code === 'not-found';
  throw isGone ? new Error('The card has been deleted.') : error;
}

/** Not `crypto.randomUUID`, which pages on plain http lack. */
function newId(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join('-');
}

/** The sort key that puts a card at index `to` of a list; by default at its end. */
async function findPlace({ cards }: Data, list: string, id: string, to = Infinity) {
  const all = await cards.where({ list }).orderBy('place').all(OPTIMISTIC);
  const others = all.filter(card => card.id !== id);
  const index = Math.min(Math.max(to, 0), others.length);
  if (all[index]?.id === id) return all[index].place;
  const before = others[index - 1]?.place;
  // Cards that two people have added at once may have the same place.
  const after = others.slice(index).find(({ place }) => place !== before)?.place;
  return generateKeyBetween(before, after);
}

/** Settles when the last card that was added or moved is in the local rows. */
let lastPlacing: Promise<unknown> = Promise.resolve();

/**
 * Cards get their places in turn. Otherwise two that are added quickly would share one, and a move of a held key would take
 * the move before it for another person's.
 */
function inTurn(place: () => Promise<void>): Promise<void> {
  const placing = lastPlacing.then(place);
  lastPlacing = Promise.allSettled([placing]);
  return placing;
}

export function addCard(data: Data, list: string, title: string): Promise<void> {
  return inTurn(async () => {
    const id = newId();
    const place = await findPlace(data, list, id);
    await data.undo.action(data.edits.addCard({ id, list, place, title }));
  });
}

export async function renameCard({ edits, undo }: Data, id: string, title: string, seen: string) {
  if (title !== seen) await undo.action(edits.renameCard({ id, title, seen }));
}

export function moveCard(data: Data, id: string, list: string, to?: number): Promise<void> {
  return inTurn(async () => {
    const card = await data.cards.get(id, OPTIMISTIC);
    if (!card) return; // Something else was dropped on the list.

    const place = await findPlace(data, list, id, to);
    const seen = { list: card.list, place: card.place };
    await data.undo.action(data.edits.moveCard({ ...card, list, place, seen }));
  });
}

export async function deleteCard({ edits, undo }: Data, shown: Contents) {
  const { id, title } = shown.card;
  await undo.action(edits.deleteCard({ id, title, seen: summarize(shown) }));
}

export async function addComment({ edits, undo }: Data, { id: card, title }: Card, text: string) {
  await undo.action(
    edits.addComment({ id: newId(), card, title, at: new Date().toISOString(), text }),
  );
}

export async function deleteComment({ edits, undo }: Data, { title }: Card, { id, text }: Comment) {
  await undo.action(edits.deleteComment({ id, title, text }));
}

/** Scales the picture down, because a row is limited to 1 MiB. */
export async function setPicture({ edits, undo }: Data, shown: Contents, file: File) {
  const { id, title } = shown.card;
  const image = await createImageBitmap(file);
  const scale = Math.min(1, PICTURE_PIXELS / Math.max(image.width, image.height));
  const canvas = new OffscreenCanvas(image.width * scale, image.height * scale);
  canvas.getContext('2d')?.drawImage(image, 0, 0, canvas.width, canvas.height);
  const blob = await canvas.convertToBlob({ type: 'image/webp' });
  const bytes = new Uint8Array(await blob.arrayBuffer());
  await undo.action(edits.setPicture({ id, title, bytes, seen: checksumOf(shown.picture) }));
}
