import type { Card, Comment, Picture } from './rows.ts';

/*
 * An action may commit days after it was made, and replaces what it finds then. So each one carries what its author has
 * seen, and these checks reject it if that has changed. Single offline writes do so by themselves, but have no undo.
 * `<ring-outbox>` shows the messages to the author.
 */

export type Position = Pick<Card, 'list' | 'place'>;

/** All that a deletion takes. */
export interface Contents {
  readonly card: Card;
  readonly comments: readonly Comment[];
  readonly picture: Picture | null | undefined;
}

/** The same without the bulk, for the outbox. A comment never changes, so its id stands for it. */
export interface Summary {
  readonly card: Card;
  readonly commentIds: readonly string[];
  readonly picture: number | null;
}

export function summarize({ card, comments, picture }: Contents): Summary {
  return { card, commentIds: comments.map(({ id }) => id), picture: checksumOf(picture) };
}

/** Null without a picture. Not `crypto.subtle`, which pages on plain http lack. */
export function checksumOf(picture: Contents['picture']): number | null {
  if (!picture) return null;
  return picture.bytes.reduce((sum, byte) => (Math.imul(sum, 31) + byte) | 0, 1);
}

/** `known` has the seen value, and the new one: two people who make the same change have no conflict. */
export function checkTitle({ title }: Card, known: readonly string[]): void {
  if (!known.includes(title)) throw unseen(`changed its title to “${title}”`);
}

export function checkPosition({ list, place }: Card, known: readonly Position[]): void {
  if (known.some(each => each.list === list && each.place === place)) return;
  throw unseen(`moved it ${known[0]?.list === list ? 'within' : 'to'} “${list}”`);
}

export function checkPicture(
  picture: Contents['picture'],
  known: readonly (number | null)[],
): void {
  if (!known.includes(checksumOf(picture))) throw unseen('changed its picture');
}

/** A comment or a picture that is gone meanwhile is no conflict: the deletion takes less. */
export function checkContents({ card, comments, picture }: Contents, seen: Summary): void {
  checkTitle(card, [seen.card.title]);
  checkPosition(card, [seen.card]);
  checkPicture(picture, [seen.picture, null]);

  const added = comments.find(({ id }) => !seen.commentIds.includes(id));
  if (added) throw unseen(`added the comment “${added.text}”`);
}

function unseen(change: string): Error {
  return new Error(
    `Somebody has ${change} meanwhile. Check the card, and repeat your change if it still applies.`,
  );
}
