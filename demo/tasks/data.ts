import { generateKeyBetween } from 'fractional-indexing';
import type { Tabring } from 'tabring';
import { collection, Presence, UndoManager } from 'tabring/collections';
import * as v from 'valibot';

export const LISTS = ['To do', 'Doing', 'Done'];
const PICTURE_PIXELS = 1_000;

const CARD = v.object({ id: v.string(), list: v.string(), place: v.string(), title: v.string() });
const COMMENT = v.object({ id: v.string(), card: v.string(), at: v.string(), text: v.string() });
const PICTURE = v.object({ id: v.string(), bytes: v.instance(Uint8Array) });
export type Card = v.InferOutput<typeof CARD>;
export type Data = ReturnType<typeof openBoard>;

export function openBoard(ring: Tabring, name: string) {
  return {
    cards: collection(ring, 'cards', {
      row: CARD,
      indexes: { places: ['list', 'place'] },
      search: ['title'],
    }),
    comments: collection(ring, 'comments', { row: COMMENT, indexes: { card: ['card', 'at'] } }),
    pictures: collection(ring, 'pictures', { row: PICTURE }),
    undo: new UndoManager(ring),
    presence: new Presence(ring, 'board', { name }),
  };
}

/** Not `crypto.randomUUID`, which pages on plain http lack. */
function newId(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join('-');
}

/** The sort key that puts a card at index `to` of a list; by default at its end. */
async function findPlace({ cards }: Data, list: string, id: string, to = Infinity) {
  const all = await cards.where({ list }).orderBy('place').all();
  const others = all.filter(card => card.id !== id);
  const index = Math.min(Math.max(to, 0), others.length);
  if (all[index]?.id === id) return all[index].place;
  const before = others[index - 1]?.place;
  // Cards that two people have added at once may have the same place.
  const after = others.slice(index).find(({ place }) => place !== before)?.place;
  return generateKeyBetween(before, after);
}

export async function addCard(data: Data, list: string, title: string) {
  const id = newId();
  const place = await findPlace(data, list, id);
  await data.undo.transaction(tx => data.cards.in(tx).insert({ id, list, place, title }));
}

export async function moveCard(data: Data, id: string, list: string, to?: number) {
  const place = await findPlace(data, list, id, to);
  await data.undo.transaction(tx => data.cards.in(tx).update(id, { list, place }));
}

export async function deleteCard({ cards, comments, pictures, undo }: Data, id: string) {
  const own = await comments.where({ card: id }).all();
  await undo.transaction(async tx => {
    for (const comment of own) await comments.in(tx).delete(comment.id);
    await pictures.in(tx).delete(id);
    await cards.in(tx).delete(id);
  });
}

export async function addComment({ comments, undo }: Data, card: string, text: string) {
  const comment = { id: newId(), card, at: new Date().toISOString(), text };
  await undo.transaction(tx => comments.in(tx).insert(comment));
}

/** Scales the picture down, because a row is limited to 1 MiB. */
export async function setPicture({ pictures, undo }: Data, id: string, file: File) {
  const image = await createImageBitmap(file);
  const scale = Math.min(1, PICTURE_PIXELS / Math.max(image.width, image.height));
  const canvas = new OffscreenCanvas(image.width * scale, image.height * scale);
  canvas.getContext('2d')?.drawImage(image, 0, 0, canvas.width, canvas.height);
  const blob = await canvas.convertToBlob({ type: 'image/webp' });
  const bytes = new Uint8Array(await blob.arrayBuffer());
  await undo.transaction(tx => pictures.in(tx).put({ id, bytes }));
}
